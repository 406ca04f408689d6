#include "harness/hosts/remote_host.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netdb.h>

#include <array>
#include <chrono>
#include <condition_variable>
#include <filesystem>

#include "harness/driver/secrets.h"
#include "harness/hosts/host_scripts.h"
#include "walrus/base/random.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kResponseTimeoutMs = 30'000;
constexpr std::uint64_t kCopyTimeoutMs = 600'000;
constexpr std::uintmax_t kMaxConfigFileBytes = 1 << 20;

Result<std::string> resolve_ipv4(const std::string& name) {
    addrinfo hints{};
    hints.ai_family = AF_INET;
    addrinfo* found = nullptr;
    if (const int code = ::getaddrinfo(name.c_str(), nullptr, &hints, &found); code != 0) {
        return Error{Errc::kNotFound,
                     fmt::format("{} has no IPv4 address ({}); set address in the hosts file", name,
                                 ::gai_strerror(code))};
    }
    std::array<char, INET_ADDRSTRLEN> text{};
    ::inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(found->ai_addr)->sin_addr,
                text.data(), text.size());
    ::freeaddrinfo(found);
    return std::string(text.data());
}

// Returns a script that prints the checksum of a file, or of the files in a directory.
std::string checksum_script(const std::string& path) {
    return fmt::format(
        "export LC_ALL=C; if [ -d {0} ]; then cat {0}/*; else cat {0}; fi 2>/dev/null | cksum",
        shell_literal(path));
}

}  // namespace

RemoteHost::RemoteHost(HostSpec spec, std::string local_directory, RemoteShell lease,
                       RemoteShell control)
    : spec_(std::move(spec)),
      local_directory_(std::move(local_directory)),
      id_(fmt::format("{:016x}", SystemRandom().next())),
      directory_(fs::path(spec_.directory) / ("walrus-harness-" + id_)),
      control_(std::move(control)),
      lease_(std::move(lease)) {}

Result<std::shared_ptr<RemoteHost>> RemoteHost::connect(const HostSpec& spec,
                                                        const std::string& local_directory) {
    const auto failed = [&](const Error& cause) {
        return Error{cause.code, fmt::format("cannot use host {}: {}", spec.name, cause.message)};
    };
    const auto address = resolve_ipv4(spec.address);
    if (!address) return failed(address.error());
    auto lease = RemoteShell::open(spec);
    auto control = RemoteShell::open(spec);
    if (!lease || !control) return failed((lease ? control : lease).error());
    HostSpec resolved = spec;
    resolved.address = *address;
    auto host = std::make_shared<RemoteHost>(std::move(resolved), local_directory,
                                             std::move(*lease), std::move(*control));
    if (const Status leased = host->take_lease(); !leased) return failed(leased.error());
    return host;
}

Status RemoteHost::take_lease() {
    const std::string functions = fmt::format("id={} dir={}{}", id_, directory_, kHostFunctions);
    // The braces make the shell read the whole script first, so that it takes no heartbeat for one
    // of its commands.  The subshell survives if the connect command kills its shell.
    WALRUS_RETURN_IF_ERROR(
        lease_.send(fmt::format("{{ address={0}\n{1}\nmkdir -p {2} && mkdir -m 700 {3} || exit\n"
                                "printf %s {4} >{3}/functions.sh || {{ rm -rf {3}; exit 1; }}\n"
                                ". {3}/functions.sh; (hold_lease {5}); exit; }}\n",
                                spec_.address, kHostCheck, spec_.directory, directory_,
                                shell_literal(functions), kHostLeaseS)));
    WALRUS_RETURN_IF_ERROR(lease_.await_report(kResponseTimeoutMs));
    heartbeat_ = std::jthread([this](const std::stop_token& stop) {
        std::mutex mutex;
        std::unique_lock lock(mutex);
        std::condition_variable_any stopped;
        while (!stop.stop_requested() && lease_.send("\n"))
            stopped.wait_for(lock, stop, std::chrono::seconds(1), [] { return false; });
    });
    WALRUS_RETURN_IF_ERROR(control_.send(enter_job("report ready; exec sh")));
    WALRUS_RETURN_IF_ERROR(control_.await_report(kResponseTimeoutMs));
    return control_.send(fmt::format(". {}/functions.sh\n", directory_));
}

std::string RemoteHost::enter_job(const std::string& script) const {
    return fmt::format(
        "exec env WALRUS_HARNESS_PROCESS={}-session sh -c {}\n", id_,
        shell_literal(fmt::format(". {}/functions.sh || exit; {}", directory_, script)));
}

Result<std::string> RemoteHost::run(const std::string& script) {
    const std::lock_guard lock(control_mutex_);
    if (const std::lock_guard lost_lock(lost_mutex_); lost_) return *lost_;
    const Status sent = control_.send(fmt::format("( {}\n) </dev/null 2>&1; report $?\n", script));
    std::string output;
    const auto status = sent ? control_.await_report(kResponseTimeoutMs, &output) : sent.error();
    if (!status) return note_lost(status.error());
    if (*status == "0") return output;
    return Error{Errc::kIo, fmt::format("a command on host {} exited with code {}: {}", name(),
                                        *status, output_excerpt(output))};
}

std::string RemoteHost::mirrored(std::string text) const {
    const std::string mirror = directory_ + "/job";
    for (std::size_t at = 0; (at = text.find(local_directory_, at)) != std::string::npos;
         at += mirror.size()) {
        text.replace(at, local_directory_.size(), mirror);
    }
    return text;
}

Status RemoteHost::copy_files(const std::string& directory) {
    std::error_code error;
    for (const fs::directory_entry& entry : fs::directory_iterator(directory, error)) {
        if (entry.path().extension() == ".log" || !entry.is_regular_file(error) ||
            entry.file_size(error) > kMaxConfigFileBytes) {
            continue;
        }
        const auto content = read_whole_file(entry.path());
        if (!content) return content.error();
        // A node may have rewritten its copy, which must then stay as it is.
        const auto written = written_.find(entry.path());
        if (written != written_.end() && written->second == *content) continue;
        WALRUS_RETURN_IF_ERROR(run(fmt::format(
            "umask 077; mkdir -p {} && printf %s {} >{}", shell_literal(mirrored(directory)),
            shell_literal(mirrored(*content)), shell_literal(mirrored(entry.path())))));
        written_[entry.path()] = *content;
    }
    return {};
}

Status RemoteHost::upload(const std::string& from, const std::string& entry,
                          const std::string& to) {
    const auto archive = make_memory_file();
    if (!archive) return archive.error();
    WALRUS_RETURN_IF_ERROR(harness::run_to_end(
        {.arguments = {"tar", "-chf", shared_path(*archive), "-C", from, "./" + entry}},
        kCopyTimeoutMs));
    auto shell = RemoteShell::open(spec_);
    if (!shell) return std::move(shell).error();
    WALRUS_RETURN_IF_ERROR(shell->send(enter_job(fmt::format(
        "mkdir {0} && report ready && tar -xof - -C {0} && report copied", shell_literal(to)))));
    WALRUS_RETURN_IF_ERROR(shell->await_report(kResponseTimeoutMs));
    WALRUS_RETURN_IF_ERROR(shell->send(read_descriptor(*archive)));
    shell->close_input();
    WALRUS_RETURN_IF_ERROR(shell->await_report(kCopyTimeoutMs));
    return {};
}

Result<std::string> RemoteHost::provide_program(const std::string& path) {
    if (const auto known = programs_.find(path); known != programs_.end()) return known->second;
    const std::string script = checksum_script(path);
    const auto here = harness::run_to_end({.arguments = {"sh", "-c", script}}, kCopyTimeoutMs);
    const auto there = run(script);
    if (!here || !there) return (here ? there : here).error();
    if (split_words(*here) == split_words(*there)) return programs_[path] = path;
    std::error_code ignored;
    const fs::path entry = fs::is_directory(path, ignored) ? "" : fs::path(path).filename();
    const fs::path from = entry.empty() ? fs::path(path) : fs::path(path).parent_path();
    const std::string to = fmt::format("{}/program-{}", directory_, programs_.size());
    if (const Status copied = upload(from, entry, to); !copied) {
        return Error{Errc::kIo, fmt::format("cannot copy {} to host {}: {}", path, name(),
                                            copied.error().message)};
    }
    return programs_[path] = entry.empty() ? to : fmt::format("{}/{}", to, entry.string());
}

Result<std::vector<std::string>> RemoteHost::prepare(const RemoteCommand& command) {
    WALRUS_RETURN_IF_ERROR(
        copy_files(fmt::format("{}/{}", local_directory_, kCredentialsDirectory)));
    WALRUS_RETURN_IF_ERROR(copy_files(command.directory));
    std::vector<std::string> arguments = command.arguments;
    for (const std::string& path : command.programs) {
        const auto provided = provide_program(path);
        if (!provided) return provided.error();
        for (std::string& word : arguments) {
            if (word == path || word.starts_with(path + "/"))
                word.replace(0, path.size(), *provided);
        }
    }
    for (std::string& word : arguments) word = mirrored(std::move(word));
    const auto missing =
        run(fmt::format("mkdir -p {} {} && {{ [ -x {} ] || echo missing; }}",
                        shell_literal(mirrored(command.directory)),
                        command.data.empty() ? "" : shell_literal(mirrored(command.data)),
                        shell_literal(arguments.front())));
    if (!missing) return missing.error();
    // The host may have installed the program elsewhere on its PATH.
    if (!missing->empty()) arguments.front() = fs::path(arguments.front()).filename();
    std::vector<std::string> words;
    if (!command.environment.empty()) words.emplace_back("env");
    for (const std::string& variable : command.environment) words.push_back(mirrored(variable));
    words.insert(words.end(), arguments.begin(), arguments.end());
    return words;
}

Result<std::shared_ptr<RemoteProcess>> RemoteHost::start(const RemoteCommand& command, int log) {
    const std::lock_guard lock(start_mutex_);
    auto shell = RemoteShell::open(spec_, log);
    if (!shell) return std::move(shell).error();
    const auto words = prepare(command);
    if (!words) return words.error();
    std::string text;
    for (const std::string& word : *words) text += " " + shell_literal(word);
    // The environment may hold secrets, so it must not stay on the supervisor's command line.
    const std::string script =
        fmt::format("cd {} && exec{}", shell_literal(mirrored(command.directory)), text);
    WALRUS_RETURN_IF_ERROR(
        run(fmt::format("printf %s {} >\"$dir/{}.sh\"", shell_literal(script), ++started_)));
    const Status sent = shell->send(enter_job(fmt::format("supervise {}", started_)));
    const auto report = sent ? shell->await_report(kResponseTimeoutMs) : sent.error();
    if (!report) return note_lost(report.error());
    auto process = std::make_shared<RemoteProcess>(
        shared_from_this(), std::move(*shell),
        RemoteProcess::Identity{.number = started_, .pid = *report, .command = text});
    std::erase_if(processes_, [](const auto& each) { return each.expired(); });
    processes_.push_back(process);
    return process;
}

Result<std::string> RemoteHost::run_to_end(const RemoteCommand& command, std::uint64_t timeout_ms) {
    const auto file = make_memory_file();
    if (!file) return file.error();
    const auto process = start(command, file->get());
    if (!process) return process.error();
    const auto ended = (*process)->wait(timeout_ms);
    (*process)->kill();
    std::string output = read_descriptor(*file);
    if (ended && ended->succeeded()) return output;
    return Error{
        ended ? Errc::kIo : Errc::kTimeout,
        fmt::format("{} on host {} {}; its last output: {}", command.arguments.front(), name(),
                    ended ? ended->text() : "did not finish in time", output_excerpt(output))};
}

bool RemoteHost::has_files(const std::string& path) {
    return run(fmt::format("[ -n \"$(ls -A {} 2>/dev/null)\" ]", shell_literal(mirrored(path))))
        .has_value();
}

Result<std::uint64_t> RemoteHost::empty_directory(const std::string& path) {
    if (!path.starts_with(local_directory_ + "/")) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("cannot empty {}: it is outside the run's directory", path)};
    }
    const auto count =
        run(fmt::format("cd {} && find . -type f | wc -l && find . -mindepth 1 -delete",
                        shell_literal(mirrored(path))));
    if (!count) return count.error();
    return leading_number(*count);
}

Error RemoteHost::note_lost(const Error& cause) {
    const std::lock_guard lock(lost_mutex_);
    if (!lost_) {
        lost_ = Error{Errc::kClosed,
                      fmt::format("lost the connection to host {}: {}; check the host and the "
                                  "network, and run again",
                                  name(), cause.message)};
    }
    return *lost_;
}

Status RemoteHost::check_intact() {
    {
        const std::lock_guard lock(start_mutex_);
        for (const auto& each : processes_) {
            if (const auto process = each.lock()) process->wait(0);
        }
    }
    if (run("[ -e \"$dir/functions.sh\" ]")) return {};
    return note_lost({Errc::kClosed, fmt::format("it heard no heartbeat for {} s", kHostLeaseS)});
}

Status RemoteHost::release() {
    heartbeat_ = {};
    lease_.close_input();
    const auto report = lease_.await_report(kResponseTimeoutMs);
    if (report && *report == "released") return {};
    return Error{Errc::kIo, report
                                ? fmt::format("cannot clean up host {}; remove by hand{}", name(),
                                              ":" + report->substr(report->find(',') + 1))
                                : fmt::format("host {} did not confirm the removal of {}: {}",
                                              name(), directory_, report.error().message)};
}

}  // namespace walrus::harness
