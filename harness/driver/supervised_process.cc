#include "harness/driver/supervised_process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstring>

namespace walrus::harness {
namespace {

constexpr int kResultDescriptor = 3;
constexpr int kReportDescriptor = 4;
constexpr int kSupervisorFailed = 127;

// The supervisor writes a StartReport and then a ProcessExit to its pipe.
struct StartReport {
    pid_t pid = 0;
    int error_number = 0;
};

// Everything that the supervisor needs, prepared before the fork.
struct Launch {
    const ProcessCommand& command;
    char* const* arguments;
    int reports;
    pid_t harness;
};

template <class Report>
bool read_report(int descriptor, Report& report) {
    ssize_t got = 0;
    while ((got = ::read(descriptor, &report, sizeof report)) < 0 && errno == EINTR) continue;
    return got == sizeof report;
}

// The functions from here to supervise() run after a fork of a process with several threads.  They
// make only system calls, and allocate nothing.
template <class Report>
void write_report(int descriptor, const Report& report) {
    while (::write(descriptor, &report, sizeof report) < 0 && errno == EINTR) continue;
}

// Only this process and its descendants see the mount.
bool replace_boot_id(const char* file) {
    return ::unshare(CLONE_NEWNS) == 0 &&
           ::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) == 0 &&
           ::mount(file, kBootIdPath, nullptr, MS_BIND, nullptr) == 0;
}

[[noreturn, gnu::noinline]] void execute_program(const Launch& launch, int failure_pipe) {
    ::close(kReportDescriptor);
    if (launch.command.results >= 0) {
        ::setpgid(0, 0);
    } else if (launch.command.keep_descendants) {
        ::close(kResultDescriptor);
        ::setsid();
    } else {
        ::close(kResultDescriptor);
    }
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (const int number : {SIGINT, SIGTERM, SIGPIPE}) ::signal(number, SIG_DFL);
    sigset_t none;
    ::sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    const std::string& directory = launch.command.directory;
    const std::string& boot_id_file = launch.command.boot_id_file;
    if ((boot_id_file.empty() || replace_boot_id(boot_id_file.c_str())) &&
        (directory.empty() || ::chdir(directory.c_str()) == 0)) {
        ::execvp(launch.arguments[0], launch.arguments);
    }
    const int error_number = errno;
    write_report(failure_pipe, error_number);
    ::_exit(kSupervisorFailed);
}

// Starts the program, and returns its process id or -1.  vfork saves a second copy of the harness's
// page tables.  The supervisor has one thread, and must wait for the exec anyway.
[[gnu::noinline]] pid_t spawn_program(const Launch& launch, int failure_pipe) {
    // NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork)
    const pid_t pid = ::vfork();
    if (pid == 0) execute_program(launch, failure_pipe);
    // NOLINTEND(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork)
    return pid;
}

// Kills the children of this process until it has none.  Their children become its own in turn.
void kill_adopted_processes() {
    for (;;) {
        std::array<char, 4096> list{};
        const int file = ::open("/proc/thread-self/children", O_RDONLY);
        if (file < 0) return;
        const ssize_t size = ::read(file, list.data(), list.size());
        ::close(file);
        pid_t pid = 0;
        for (const char c : std::string_view(list.data(), std::max<ssize_t>(size, 0))) {
            if (c == ' ' && pid > 0) ::kill(pid, SIGKILL);
            pid = c == ' ' ? 0 : pid * 10 + (c - '0');
        }
        if (::waitpid(-1, nullptr, size > 0 ? 0 : WNOHANG) < 0 && errno == ECHILD) return;
    }
}

// Waits for the program to end.  SIGTERM is the request to kill it.
ProcessExit await_program(pid_t program) {
    sigset_t wanted;
    ::sigemptyset(&wanted);
    ::sigaddset(&wanted, SIGCHLD);
    ::sigaddset(&wanted, SIGTERM);
    const auto in_ns = [](const timeval& time) {
        return static_cast<std::uint64_t>(time.tv_sec * 1'000'000 + time.tv_usec) * 1000;
    };
    for (;;) {
        if (::sigwaitinfo(&wanted, nullptr) == SIGTERM) ::kill(program, SIGKILL);
        int status = 0;
        rusage usage{};
        for (pid_t ended = 0; (ended = ::wait4(-1, &status, WNOHANG, &usage)) > 0;) {
            if (ended != program) continue;
            return {.wait_status = status,
                    .cpu_ns = in_ns(usage.ru_utime) + in_ns(usage.ru_stime),
                    .peak_memory_bytes = static_cast<std::uint64_t>(usage.ru_maxrss) * 1024};
        }
    }
}

// All signals are blocked when this is called.
[[noreturn]] void supervise(const Launch& launch) {
    // A benchmark kills its clients and servers at the same instant, through the harness's group.
    // The supervisor must survive that.
    const bool shares_group = launch.command.results < 0 && !launch.command.keep_descendants;
    if (!shares_group) ::setpgid(0, 0);
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    ::prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (::getppid() != launch.harness) ::_exit(kSupervisorFailed);
    const int nothing = ::open("/dev/null", O_RDWR);
    std::array streams = {launch.command.input, launch.command.output, launch.command.error,
                          launch.command.results, launch.reports};
    // A source may have the number of another target, so all are first moved out of the way.
    for (int& source : streams)
        source = ::fcntl(source < 0 ? nothing : source, F_DUPFD, kReportDescriptor + 1);
    for (int i = 0; i <= kReportDescriptor; ++i) ::dup2(streams[i], i);
    ::close_range(kReportDescriptor + 1, ~0U, 0);
    std::array<int, 2> failure_pipe{};
    if (::pipe2(failure_pipe.data(), O_CLOEXEC) != 0) ::_exit(kSupervisorFailed);
    StartReport started{.pid = spawn_program(launch, failure_pipe[1])};
    if (started.pid < 0) ::_exit(kSupervisorFailed);
    // With a parent in the same session, the program's exit could orphan that group.  The kernel
    // would then send SIGHUP and SIGCONT to the group if one of its processes is stopped.
    if (shares_group) ::setsid();
    ::close(failure_pipe[1]);
    ::close_range(STDIN_FILENO, kResultDescriptor, 0);
    if (!read_report(failure_pipe[0], started.error_number)) started.error_number = 0;
    write_report(kReportDescriptor, started);
    const ProcessExit ended = await_program(started.pid);
    if (launch.command.results >= 0) {
        ::kill(-started.pid, SIGKILL);
    } else if (!launch.command.keep_descendants) {
        kill_adopted_processes();
    }
    write_report(kReportDescriptor, ended);
    ::_exit(0);
}

}  // namespace

std::string ProcessExit::text() const {
    if (!WIFSIGNALED(wait_status)) {
        return fmt::format("exited with code {}", WEXITSTATUS(wait_status));
    }
    const char* name = ::sigdescr_np(WTERMSIG(wait_status));
    return fmt::format("was killed by signal {} ({})", WTERMSIG(wait_status),
                       name == nullptr ? "unknown" : name);
}

Result<std::unique_ptr<SupervisedProcess>> SupervisedProcess::start(const ProcessCommand& command) {
    if (command.arguments.empty()) return Error{Errc::kInvalidArgument, "the command is empty"};
    const std::string& program = command.arguments.front();
    std::vector<std::string> words = command.arguments;
    std::vector<char*> arguments(words.size() + 1, nullptr);
    std::ranges::transform(words, arguments.begin(), [](std::string& word) { return word.data(); });
    auto reports = make_pipe();
    if (!reports) return std::move(reports).error();
    const Launch launch{.command = command,
                        .arguments = arguments.data(),
                        .reports = reports->write_end.get(),
                        .harness = ::getpid()};
    sigset_t all;
    sigset_t before;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);
    const pid_t supervisor = ::fork();
    if (supervisor == 0) supervise(launch);
    const int fork_error = errno;
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (supervisor < 0) return os_error("start", program, fork_error);
    reports->write_end.reset();
    std::unique_ptr<SupervisedProcess> process(
        new SupervisedProcess(supervisor, std::move(reports->read_end)));
    StartReport started;
    if (!read_report(process->reports_.get(), started)) return os_error("start", program, EAGAIN);
    if (started.error_number != 0) return os_error("start", program, started.error_number);
    process->pid_ = started.pid;
    return process;
}

SupervisedProcess::~SupervisedProcess() {
    kill();
}

std::optional<ProcessExit> SupervisedProcess::wait(std::uint64_t timeout_ms) {
    pollfd wanted{.fd = reports_.get(), .events = POLLIN, .revents = 0};
    const int timeout = static_cast<int>(std::min<std::uint64_t>(timeout_ms, INT_MAX));
    if (!exit_ && ::poll(&wanted, 1, timeout) > 0) collect();
    return exit_;
}

void SupervisedProcess::kill() {
    if (exit_) return;
    ::kill(supervisor_, SIGTERM);
    collect();
}

void SupervisedProcess::collect() {
    ProcessExit ended;
    // If the supervisor itself was killed, the kernel has killed the program.
    if (!read_report(reports_.get(), ended)) ended = {.wait_status = SIGKILL};
    while (::waitpid(supervisor_, nullptr, 0) < 0 && errno == EINTR) continue;
    exit_ = ended;
}

Result<PipedProcess> PipedProcess::start(ProcessCommand command, int ProcessCommand::*responses) {
    auto input = make_pipe();
    auto output = make_pipe();
    if (!input || !output) return (input ? output : input).error();
    command.input = input->read_end.get();
    command.*responses = output->write_end.get();
    auto process = SupervisedProcess::start(command);
    if (!process) return std::move(process).error();
    PipedProcess piped;
    piped.process_ = std::move(*process);
    piped.input_ = std::move(input->write_end);
    piped.output_ = std::move(output->read_end);
    return piped;
}

Result<std::string> PipedProcess::read_line(int timeout_ms) {
    while (received_.find('\n') == std::string::npos) {
        pollfd wanted{.fd = output_.get(), .events = POLLIN, .revents = 0};
        if (::poll(&wanted, 1, timeout_ms) <= 0) return Error{Errc::kTimeout, "does not respond"};
        std::array<char, 65536> piece;
        const ssize_t got = ::read(output_.get(), piece.data(), piece.size());
        if (got < 0 && errno == EINTR) continue;
        if (got <= 0) return Error{Errc::kClosed, "has ended"};
        received_.append(piece.data(), static_cast<std::size_t>(got));
    }
    std::string line = received_.substr(0, received_.find('\n'));
    received_.erase(0, line.size() + 1);
    return line;
}

Result<std::string> run_to_end(ProcessCommand command, std::uint64_t timeout_ms,
                               std::string* whole_output) {
    const auto file = make_memory_file();
    if (!file) return file.error();
    command.output = command.error = file->get();
    const auto process = SupervisedProcess::start(command);
    if (!process) return process.error();
    const auto ended = (*process)->wait(timeout_ms);
    (*process)->kill();
    std::string output = read_descriptor(*file);
    if (whole_output != nullptr) *whole_output = output;
    if (ended && ended->succeeded()) return output;
    const std::string quoted = output.empty() ? "" : "; its last output: " + output_excerpt(output);
    const std::string& program = command.arguments.front();
    if (ended) return Error{Errc::kIo, fmt::format("{} {}{}", program, ended->text(), quoted)};
    return Error{Errc::kTimeout,
                 fmt::format("{} did not finish within {} ms{}", program, timeout_ms, quoted)};
}

std::string output_excerpt(std::string_view output) {
    constexpr std::size_t kLines = 3;
    constexpr std::size_t kLineBytes = 400;
    std::vector<std::string> lines;
    while (lines.size() < kLines) {
        output = output.substr(0, output.find_last_not_of(" \t\r\n") + 1);
        if (output.empty()) break;
        const std::size_t begin = output.rfind('\n') + 1;
        std::string line(output.substr(output.find_first_not_of(" \t", begin), kLineBytes));
        std::ranges::replace_if(
            line, [](char c) { return c < ' ' || c > '~'; }, '?');
        lines.insert(lines.begin(), std::move(line));
        output = output.substr(0, begin);
    }
    return fmt::format("{}", fmt::join(lines, " | "));
}

}  // namespace walrus::harness
