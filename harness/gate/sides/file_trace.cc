#include "harness/gate/sides/file_trace.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <memory>
#include <string_view>

#include "harness/driver/supervised_process.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

// $1: the directory for the trace, or "" for standard error.  With -DD, strace is a
// daemon in its own process group, so the command ends without waiting for its background
// processes.  LeakSanitizer fails in a traced process, and strace cannot see the files that Node
// opens through io_uring.
constexpr const char* kTraceScript = R"(
output=$1
shift
export LSAN_OPTIONS="${LSAN_OPTIONS:+$LSAN_OPTIONS:}detect_leaks=0" UV_USE_IO_URING=0
files='?open,openat,?openat2,execve,execveat,chdir,fchdir'
exec strace -DD -f -q -y -s 0 --seccomp-bpf -e signal=none ${output:+-o "$output/$$"} \
    -e trace="$files,clone,?clone3,?fork,?vfork,connect,listen" /bin/sh -c 'exec "$@"' sh "$@"
)";

bool has_part(std::string_view text, std::string_view part) {
    return text.find(part) != text.npos;
}

// Returns the text between the first `open` and the next `close`, without its C escapes.
std::string enclosed(std::string_view text, char open, char close) {
    constexpr std::string_view kLetters = "nrtvf";
    constexpr std::string_view kControls = "\n\r\t\v\f";
    const auto is_octal = [&](std::size_t at) {
        return at < text.size() && text[at] >= '0' && text[at] <= '7';
    };
    std::string value;
    std::size_t at = text.find(open);
    if (at == text.npos) return value;
    while (++at < text.size() && text[at] != close) {
        if (text[at] != '\\' || at + 1 == text.size()) {
            value += text[at];
        } else if (is_octal(at + 1)) {
            int code = 0;
            for (int digits = 0; digits < 3 && is_octal(at + 1); ++digits)
                code = code * 8 + (text[++at] - '0');
            value += static_cast<char>(code);
        } else {
            const std::size_t letter = kLetters.find(text[++at]);
            value += letter == kLetters.npos ? text[at] : kControls[letter];
        }
    }
    return value;
}

// Returns the address in a call of connect() if a user's server on this host can have it, or "".
std::string local_server(std::string_view call) {
    if (has_part(call, "AF_UNIX")) {
        const std::string path = enclosed(call, '"', '"');
        constexpr std::array kOfTheSystem = {"/nscd/", "/systemd/", "/dbus/", "/sss/", "/dev/log"};
        const auto is_in_path = [&](const char* part) { return has_part(path, part); };
        return std::ranges::any_of(kOfTheSystem, is_in_path) ? "" : path;
    }
    const std::size_t at = call.find("port=htons");
    if (at == call.npos) return "";
    const std::string port = enclosed(call.substr(at), '(', ')');
    const std::string host = enclosed(call.substr(at), '"', '"');
    const bool is_local =
        host.starts_with("127.") || host.starts_with("::ffff:127.") || host == "::1";
    // The resolver asks port 53, and connects to port 0 or 65535 to sort its addresses.
    return is_local && port != "53" && port != "0" && port != "65535" ? "localhost:" + port : "";
}

class TraceParser {
public:
    explicit TraceParser(FileTrace& trace) : trace_(trace) {}

    void parse(std::istream& lines, const std::string& working_directory) {
        bool is_first = true;
        for (std::string line; std::getline(lines, line); is_first = false) {
            const std::size_t begin = line.find_first_not_of("0123456789 ");
            if (begin == line.npos) continue;
            const long id = std::strtol(line.c_str(), nullptr, 10);
            if (is_first) threads_[id].directory = std::make_shared<fs::path>(working_directory);
            add_line(id, line.substr(begin));
        }
        // The parent of these threads was killed before strace printed its call.
        while (!early_lines_.empty())
            start_thread(early_lines_.begin()->first,
                         {.directory = std::make_shared<fs::path>(working_directory)});
    }

private:
    struct Thread {
        std::shared_ptr<fs::path> directory;  // The threads of a process share it.
        bool is_git = false;
        std::string unfinished = {};  // The first half of a call that strace prints in two lines.
    };

    // Joins the halves of a call, and keeps the lines of a thread whose parent is not yet known.
    void add_line(long id, const std::string& line) {
        const auto found = threads_.find(id);
        if (found == threads_.end()) return early_lines_[id].push_back(line);
        Thread& thread = found->second;
        if (line.starts_with("+++ exited") || line.starts_with("+++ killed")) {
            threads_.erase(found);
        } else if (line.starts_with("execve") && line.ends_with("...>")) {
            // If the caller is not its process's first thread, the result has another thread id.
            add_call(thread, line + " = 0");
            thread.unfinished.clear();
        } else if (line.ends_with(" <unfinished ...>")) {
            thread.unfinished = line.substr(0, line.rfind(" <"));
        } else if (line.starts_with("<... ")) {
            add_call(thread, thread.unfinished + line.substr(line.find('>') + 1));
        } else {
            add_call(thread, line);
        }
    }

    // Registers a new thread, and adds the lines that it printed before its parent did.
    void start_thread(long id, Thread thread) {
        threads_[id] = std::move(thread);
        const auto early = early_lines_.extract(id);
        if (early.empty()) return;
        for (const std::string& line : early.mapped()) add_line(id, line);
    }

    // Adds one complete call, such as `chdir("src") = 0`.
    void add_call(Thread& thread, std::string_view call) {
        // strace escapes '<' in the path of a descriptor, so the last one starts such a path.
        const std::size_t equals =
            call.rfind(" = ", call.ends_with('>') ? call.rfind('<') : call.npos);
        if (equals == call.npos) return;
        const std::string_view name = call.substr(0, call.find('('));
        const std::string result(call.substr(equals + 3));
        const bool has_failed = result.starts_with('-') || result.starts_with('?');
        if (name == "connect" && (!has_failed || has_part(result, "EINPROGRESS"))) {
            if (trace_.server.empty()) trace_.server = local_server(call);
        } else if (has_failed) {
            return;
        } else if (name == "listen") {
            trace_.listens = true;
        } else if (name.starts_with("open")) {
            add_opened(thread, call.substr(0, equals), enclosed(result, '<', '>'));
        } else if (name.starts_with("execve")) {
            add_executed(thread, path_in(thread, call));
        } else if (name == "chdir") {
            *thread.directory = path_in(thread, call);
        } else if (name == "fchdir") {
            *thread.directory = enclosed(call, '<', '>');
        } else if (name.starts_with("clone") || name.ends_with("fork")) {
            start_thread(std::strtol(result.c_str(), nullptr, 10),
                         {.directory = has_part(call, "CLONE_FS")
                                           ? thread.directory
                                           : std::make_shared<fs::path>(*thread.directory),
                          .is_git = thread.is_git});
        }
    }

    // Returns the absolute path in a call, which is relative to a descriptor or to the directory.
    static fs::path path_in(const Thread& thread, std::string_view call) {
        const std::size_t descriptor_end = call.find(">, \"");
        if (descriptor_end == call.npos || call.find('"') < call.find('<'))
            return *thread.directory / enclosed(call, '"', '"');
        const fs::path descriptor = enclosed(call, '<', '>');
        const std::string path = enclosed(call.substr(descriptor_end), '"', '"');
        return path.empty() ? descriptor : descriptor / path;
    }

    void add_opened(const Thread& thread, std::string_view call, const std::string& real_path) {
        const std::string_view flags = call.substr(call.rfind('"') + 1);
        if (thread.is_git || has_part(flags, "O_WRONLY") || has_part(flags, "O_PATH")) return;
        trace_.named.insert(path_in(thread, call).lexically_normal());
        if (real_path.starts_with('/')) trace_.read.insert(real_path);
    }

    void add_executed(Thread& thread, const fs::path& path) {
        std::error_code error;
        const fs::path real_path = fs::canonical(path, error);
        if (error) return;
        thread.is_git = path.filename() == "git";
        trace_.named.insert(path.lexically_normal());
        trace_.read.insert(real_path);
        trace_.executed.insert(real_path);
    }

    FileTrace& trace_;
    std::map<long, Thread> threads_;
    std::map<long, std::vector<std::string>> early_lines_;
};

Status try_tracing() {
    constexpr std::uint64_t kTimeoutMs = 60'000;
    std::string output;
    const auto ran = run_to_end({.arguments = {"/bin/sh", "-c", kTraceScript, "sh", "", "true"}},
                                kTimeoutMs, &output);
    if (ran && has_part(output, "execve(")) return {};
    return Error{Errc::kUnsupported,
                 fmt::format("tracing a test process failed ({})", output_excerpt(output))};
}

}  // namespace

Status check_tracing() {
    static const Status kStatus = try_tracing();
    return kStatus;
}

std::vector<std::string> tracer_words(const std::string& directory) {
    return {"/bin/sh", "-c", kTraceScript, "sh", directory};
}

void parse_trace(std::istream& lines, const std::string& working_directory, FileTrace& trace) {
    TraceParser(trace).parse(lines, working_directory);
}

}  // namespace walrus::harness
