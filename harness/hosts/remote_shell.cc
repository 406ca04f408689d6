#include "harness/hosts/remote_shell.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>

#include "harness/driver/shell_word.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::harness {
namespace {

constexpr std::string_view kReportPrefix = "walrus-harness-report: ";
constexpr std::uint64_t kExitTimeoutMs = 2'000;

}  // namespace

std::string shell_literal(const std::string& word) {
    return word.empty() ? "''" : quoted_for_shell(word);
}

Result<RemoteShell> RemoteShell::open(const HostSpec& host, int log) {
    std::signal(SIGPIPE, SIG_IGN);  // A lost connection must cause an error, not a signal.
    RemoteShell shell;
    shell.program_ = host.connect.front();
    if (log < 0) {
        auto errors = make_memory_file();
        if (!errors) return std::move(errors).error();
        shell.errors_ = std::move(*errors);
        log = shell.errors_.get();
    }
    // The session must survive Ctrl-C until the harness ends it.  A lease must outlive even the
    // harness, and it is a descendant if the connect command is a local one such as nsenter.
    ProcessCommand command{.arguments = host.connect,
                           .directory = host.connect_directory,
                           .error = log,
                           .keep_descendants = true};
    command.arguments.emplace_back("sh");
    auto process = PipedProcess::start(std::move(command));
    if (!process) return std::move(process).error();
    shell.process_ = std::move(*process);
    return shell;
}

Status RemoteShell::send(std::string_view text) {
    return process_.send(text) ? Status() : closed_error();
}

Result<std::string> RemoteShell::await_report(std::uint64_t timeout_ms, std::string* output) {
    const auto now_ms = [] { return machine_clock().monotonic_ns() / 1'000'000; };
    const std::uint64_t deadline_ms = now_ms() + timeout_ms;
    for (;;) {
        const auto line =
            process_.read_line(static_cast<int>(deadline_ms - std::min(deadline_ms, now_ms())));
        if (line) {
            // A login script may have printed an unfinished line.
            const std::size_t at = line->find(kReportPrefix);
            if (output != nullptr) output->append(*line, 0, at);
            if (at != std::string::npos) return line->substr(at + kReportPrefix.size());
            if (output != nullptr) output->push_back('\n');
        } else if (line.error().code == Errc::kClosed) {
            return closed_error();
        } else if (now_ms() >= deadline_ms) {
            return Error{Errc::kTimeout,
                         fmt::format("it did not respond within {} s", timeout_ms / 1000)};
        }
    }
}

Error RemoteShell::closed_error() const {
    const auto ended = connection().wait(kExitTimeoutMs);
    const std::string printed = errors_.valid() ? output_excerpt(read_descriptor(errors_)) : "";
    return {Errc::kClosed,
            fmt::format("{} {}{}{}", program_, ended ? ended->text() : "closed its output",
                        printed.empty() ? "" : ": ", printed)};
}

}  // namespace walrus::harness
