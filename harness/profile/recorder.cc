#include "harness/profile/recorder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <linux/perf_event.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "harness/metrics/paced_clock.h"
#include "harness/profile/stale_mappings.h"

namespace walrus::harness {
namespace {

// The values of perf's --call-graph, which also name the files of each perf process.
constexpr std::array<const char*, 2> kUnwindings = {"dwarf", "fp"};
constexpr int kPerfTimeoutMs = 60'000;
constexpr std::uint64_t kPollMs = 10;
constexpr std::uint64_t kNsPerMs = 1'000'000;

// Returns a command line of perf that ignores the user's configuration and downloads no symbols.
std::vector<std::string> perf_command(std::initializer_list<std::string> arguments) {
    std::vector<std::string> command = {"/usr/bin/env", "PERF_CONFIG=/dev/null",
                                        "DEBUGINFOD_URLS=", "perf"};
    command.insert(command.end(), arguments);
    return command;
}

// Returns 0 if this process may sample itself, and otherwise the error number.
int sampling_error(bool with_kernel) {
    perf_event_attr event{};
    event.size = sizeof event;
    event.type = PERF_TYPE_SOFTWARE;
    event.config = PERF_COUNT_SW_CPU_CLOCK;
    event.disabled = 1;
    event.exclude_kernel = with_kernel ? 0 : 1;
    const FileDescriptor opened(
        static_cast<int>(::syscall(SYS_perf_event_open, &event, 0, -1, -1, PERF_FLAG_FD_CLOEXEC)));
    return opened.valid() ? 0 : errno;
}

// Sends a command to one perf process, and waits for the acknowledgement.  Fails with kClosed if
// that process is not running.
Status command_perf(const std::string& files, std::string_view command) {
    const auto acknowledgements = open_file(files + ".ack", O_RDONLY | O_NONBLOCK);
    if (!acknowledgements) return acknowledgements.error();
    const Error ended{Errc::kClosed,
                      "perf has ended early; free space in TMPDIR, or shorten the measurement"};
    const auto commands = open_file(files + ".control", O_WRONLY | O_NONBLOCK);
    // A second reader prevents SIGPIPE if perf ends now.
    const auto reader = open_file(files + ".control", O_RDONLY | O_NONBLOCK);
    if (!commands || !reader) return ended;
    std::array<char, 64> response{};
    // A child that was killed may have left an acknowledgement behind.
    while (::read(acknowledgements->get(), response.data(), response.size()) > 0) continue;
    WALRUS_RETURN_IF_ERROR(write_all(commands->get(), command));
    pollfd readable{.fd = acknowledgements->get(), .events = POLLIN, .revents = 0};
    int ready = 0;
    while ((ready = ::poll(&readable, 1, kPerfTimeoutMs)) < 0 && errno == EINTR) continue;
    if (ready <= 0) return Error{Errc::kTimeout, "perf did not respond within a minute"};
    if (::read(acknowledgements->get(), response.data(), response.size()) <= 0) return ended;
    return {};
}

Status set_sampling(const std::string& directory, bool is_on) {
    for (const char* unwinding : kUnwindings) {
        WALRUS_RETURN_IF_ERROR(command_perf(fmt::format("{}/{}", directory, unwinding),
                                            is_on ? "enable samples\n" : "disable samples\n"));
    }
    return {};
}

Result<SampleWindow> record_window(const std::string& directory, const WindowWork& work) {
    WALRUS_RETURN_IF_ERROR(set_sampling(directory, true));
    const std::uint64_t begin_ns = kernel_clock().monotonic_ns();
    auto window = work();
    const std::uint64_t end_ns = kernel_clock().monotonic_ns();
    const Status stopped = set_sampling(directory, false);
    if (!window) return window;
    if (!stopped) return stopped.error();
    window->begin_ns = std::clamp(window->begin_ns, begin_ns, end_ns);
    window->end_ns =
        window->end_ns == 0 ? end_ns : std::clamp(window->end_ns, window->begin_ns, end_ns);
    pid_t root = 0;
    std::ifstream(directory + "/pid") >> root;
    if (root > 0) write_java_perf_maps(root);
    return window;
}

Error with_perf_output(const std::string& what, const std::string& log) {
    const std::string output = read_whole_file(log).value_or("");
    // The first lines have the cause, and a long explanation or the usage may follow.
    return Error{Errc::kIo, fmt::format("{}: {}", what, output_excerpt(output.substr(0, 160)))};
}

std::string how_to_permit_perf() {
    int paranoid = 0;
    std::ifstream("/proc/sys/kernel/perf_event_paranoid") >> paranoid;
    const int error = sampling_error(false);
    if (error == 0) return "install perf 5.12 or later";
    if (error == ENOSYS) return "this kernel or sandbox has no perf events, so use another host";
    if (paranoid > 2) {
        return fmt::format(
            "kernel.perf_event_paranoid is {}, so run 'sudo sysctl kernel.perf_event_paranoid=2' "
            "on the host",
            paranoid);
    }
    return "a security policy denies perf_event_open; start a container with --cap-add PERFMON, "
           "or with a seccomp profile that allows that system call";
}

}  // namespace

Status check_perf() {
    if (const auto version = run_to_end({.arguments = {"perf", "version"}}, kPerfTimeoutMs);
        !version) {
        return Error{Errc::kUnsupported,
                     fmt::format("--profile needs perf: {}. Install linux-perf on Debian, "
                                 "linux-tools-$(uname -r) on Ubuntu, or perf on Fedora",
                                 version.error().message)};
    }
    const auto recorder = Recorder::start(sampling_period_ns(0));
    if (recorder) return {};
    if (recorder.error().code == Errc::kNoSpace) return recorder.error();
    return Error{Errc::kUnsupported, fmt::format("--profile cannot record: {} ({})",
                                                 how_to_permit_perf(), recorder.error().message)};
}

std::uint64_t sampling_period_ns(std::uint64_t recorded_ns) {
    // Each sample has a copy of 16 KiB of the stack, so a busy CPU writes about 50 MB.
    constexpr std::uint64_t kSamplesPerCpu = 3'000;
    // With a round period, the samples could run in step with a timer of the program.
    constexpr std::uint64_t kOffsetNs = 13'000;
    return std::clamp<std::uint64_t>(recorded_ns / kSamplesPerCpu / kNsPerMs, 1, 500) * kNsPerMs +
           kOffsetNs;
}

Recorder::Recorder(std::string directory, std::uint64_t period_ns)
    : directory_(std::move(directory)),
      period_ns_(period_ns),
      has_kernel_(sampling_error(true) == 0) {}

Recorder::~Recorder() {
    perfs_.clear();
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
}

Result<std::unique_ptr<Recorder>> Recorder::start(std::uint64_t period_ns) {
    std::error_code error;
    std::string directory = std::filesystem::absolute(std::filesystem::temp_directory_path(error) /
                                                      "walrus-perf-XXXXXX");
    if (error || ::mkdtemp(directory.data()) == nullptr) {
        return Error{Errc::kNoSpace,
                     "--profile cannot create a temporary directory for perf's recordings; set "
                     "TMPDIR to a writable directory"};
    }
    std::unique_ptr<Recorder> recorder(new Recorder(directory, period_ns));
    WALRUS_RETURN_IF_ERROR(write_whole_file(directory + "/pid", std::to_string(::getpid())));
    // A large buffer loses fewer samples, but a user may lock only a limited amount of memory.
    Status started;
    for (const char* buffer_size : {"4M", "1M", "256K"}) {
        started = recorder->start_perf(kUnwindings[0], buffer_size);
        if (started) break;
    }
    if (started) started = recorder->start_perf(kUnwindings[1], "128K");
    if (!started) return started.error();
    return recorder;
}

Status Recorder::start_perf(const std::string& unwinding, const std::string& buffer_size) {
    const std::string files = fmt::format("{}/{}", directory_, unwinding);
    for (const std::string& fifo : {files + ".control", files + ".ack"}) {
        if (::mkfifo(fifo.c_str(), 0600) != 0 && errno != EEXIST)
            return os_error("create", fifo, errno);
    }
    const auto log = open_file(files + ".log", O_WRONLY | O_CREAT | O_TRUNC);
    if (!log) return log.error();
    std::vector<std::string> command =
        perf_command({"record",
                      "--output",
                      unwinding + ".data",
                      "--pid",
                      std::to_string(::getpid()),
                      "--event=cpu-clock/name=samples/",
                      "--count",
                      std::to_string(period_ns_),
                      "--call-graph",
                      unwinding == "dwarf" ? "dwarf,16384" : unwinding,
                      "--clockid=CLOCK_MONOTONIC",
                      "--delay=-1",
                      "--control",
                      fmt::format("fifo:{0}.control,{0}.ack", unwinding),
                      "--mmap-pages",
                      buffer_size,
                      "--max-size=8G",
                      "--no-buildid",
                      "--no-buildid-cache",
                      "--no-bpf-event"});
    if (!has_kernel_) command.insert(command.end(), {"--all-user", "--user-callchains"});
    auto perf = SupervisedProcess::start({.arguments = std::move(command),
                                          .directory = directory_,
                                          .output = log->get(),
                                          .error = log->get()});
    if (!perf) return perf.error();
    for (std::uint64_t waited_ms = 0; waited_ms < kPerfTimeoutMs && !(*perf)->wait(kPollMs);
         waited_ms += kPollMs) {
        // This also enables the event that reports programs and mappings, which must stay on.
        Status ready = command_perf(files, "enable\n");
        if (!ready && ready.error().code == Errc::kClosed) continue;
        if (ready) ready = command_perf(files, "disable samples\n");
        if (ready) perfs_.push_back(std::move(*perf));
        return ready;
    }
    return with_perf_output("perf record did not start", files + ".log");
}

Status Recorder::record(std::size_t profile, const WindowWork& work) {
    auto window = record_window(directory_, work);
    if (!window) return window.error();
    window->profile = profile;
    windows_.push_back(std::move(*window));
    return {};
}

Status record_for_parent(const std::string& directory, const WindowWork& work) {
    const auto window = record_window(directory, work);
    if (!window) return window.error();
    return write_whole_file(directory + "/window",
                            fmt::format("{} {} {} {}", window->begin_ns, window->end_ns,
                                        window->work, fmt::join(window->brokers, " ")));
}

Status Recorder::take_child_window(std::size_t profile) {
    // A child that has crashed leaves the sampling on.
    WALRUS_RETURN_IF_ERROR(set_sampling(directory_, false));
    const std::string path = directory_ + "/window";
    std::istringstream text(read_whole_file(path).value_or(""));
    ::unlink(path.c_str());
    SampleWindow window{.profile = profile};
    if (!(text >> window.begin_ns >> window.end_ns >> window.work))
        return Error{Errc::kNotFound, "the profiled round did not reach its measurement window"};
    for (pid_t pid = 0; text >> pid;) window.brokers.push_back(pid);
    windows_.push_back(std::move(window));
    return {};
}

Result<FoldedRecording> Recorder::fold(std::size_t index, std::size_t profiles,
                                       const std::function<bool()>& is_interrupted) const {
    if (!perfs_[index]->wait(kPerfTimeoutMs))
        return Error{Errc::kTimeout, "perf record did not stop within a minute"};
    const std::string files = fmt::format("{}/{}", directory_, kUnwindings.at(index));
    WALRUS_RETURN_IF_ERROR(hide_stale_mappings(files + ".data"));
    const auto output = open_file(files + ".txt", O_WRONLY | O_CREAT | O_TRUNC);
    const auto log = open_file(files + ".log", O_WRONLY | O_CREAT | O_TRUNC);
    if (!output || !log) return output ? log.error() : output.error();
    const auto script = SupervisedProcess::start(
        {.arguments = perf_command({"script", "--input", files + ".data", "--no-inline", "--ns",
                                    "--show-task-events", "--show-lost-events", "--max-stack=256",
                                    "--fields=pid,tid,time,ip,sym,dso"}),
         .output = output->get(),
         .error = log->get()});
    if (!script) return script.error();
    std::optional<ProcessExit> ended;
    while (!(ended = (*script)->wait(kPollMs)))
        if (is_interrupted()) return Error{Errc::kFenced, "interrupted"};
    if (!ended->succeeded())
        return with_perf_output("perf script " + ended->text(), files + ".log");
    std::ifstream text(files + ".txt");
    // The second perf process is a descendant too.
    return fold_perf_script(text, windows_, profiles, {perfs_.back()->pid()});
}

void Recorder::finish(std::vector<Profile>& profiles, const std::function<bool()>& is_interrupted) {
    for (const auto& perf : perfs_)
        if (!perf->wait(0)) ::kill(perf->pid(), SIGINT);
    const auto by_pointers = fold(1, profiles.size(), is_interrupted);
    const auto by_dwarf = by_pointers ? fold(0, profiles.size(), is_interrupted) : by_pointers;
    if (by_pointers) std::ranges::for_each(by_pointers->processes, remove_java_files);
    for (const SampleWindow& window : windows_) {
        profiles.at(window.profile).work += window.work;
        profiles.at(window.profile).window_ns += window.end_ns - window.begin_ns;
    }
    for (std::size_t i = 0; i < profiles.size(); ++i) {
        Profile& profile = profiles[i];
        if (profile.error.empty() && is_interrupted()) profile.error = "interrupted";
        if (profile.error.empty() && !by_dwarf) profile.error = by_dwarf.error().message;
        if (!profile.error.empty()) continue;
        profile.period_ns = period_ns_;
        profile.has_kernel = has_kernel_;
        profile.stacks = deeper_stacks(by_dwarf->profiles[i], by_pointers->profiles[i]);
        if (const std::uint64_t lost = by_dwarf->lost_samples + by_pointers->lost_samples) {
            profile.notes.push_back(fmt::format(
                "perf lost {} samples of this recording, so CPU times may be too low; raise "
                "'ulimit -l' or use a less busy host",
                lost));
        }
    }
}

}  // namespace walrus::harness
