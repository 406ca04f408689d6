#include "harness/gate/sides/file_use.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <chrono>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <thread>

#include "harness/driver/file_descriptor.h"
#include "harness/gate/sides/file_trace.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::int64_t kSecondNs = 1'000'000'000;

std::int64_t in_ns(const timespec& time) {
    return time.tv_sec * kSecondNs + time.tv_nsec;
}

// Returns the time with which the kernel stamps a new file.  It can lag by a few milliseconds.
std::optional<std::int64_t> new_file_time_ns() {
    const auto file = make_memory_file();
    struct stat status {};
    if (!file || ::fstat(file->get(), &status) != 0) return std::nullopt;
    return in_ns(status.st_ctim);
}

// Returns the source of a Python bytecode file, or else `path`.  Python does not open a source
// whose bytecode is cached, either in __pycache__ or below PYTHONPYCACHEPREFIX.
std::string source_of(const fs::path& path) {
    if (path.extension() != ".pyc") return path;
    const std::string file = path.filename();
    const std::string name = fmt::format("/{}.py", file.substr(0, file.find('.')));
    if (path.parent_path().filename() == "__pycache__")
        return path.parent_path().parent_path().string() + name;
    const std::string mirrored = path.parent_path().string() + name;
    for (std::size_t at = 0; at != mirrored.npos; at = mirrored.find('/', at + 1)) {
        if (state_of(mirrored.substr(at))) return mirrored.substr(at);
    }
    return path;
}

// Returns true for the files that change with the host's activity.  Each Java process opens the
// statistics of all other Java processes, to delete the abandoned ones.
bool belongs_to_host(const std::string& path) {
    return path.starts_with("/proc/") || path.starts_with("/sys/") || path.starts_with("/etc/") ||
           path.starts_with("/tmp/hsperfdata_");
}

}  // namespace

std::optional<FileState> state_of(const std::string& path) {
    struct stat status {};
    if (::stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return std::nullopt;
    return FileState{.size_bytes = status.st_size,
                     .modified_ns = in_ns(status.st_mtim),
                     .changed_ns = in_ns(status.st_ctim)};
}

std::int64_t file_time_ns() {
    const std::int64_t now_ns =
        (static_cast<std::int64_t>(machine_clock().wall_ms()) + 1) * 1'000'000;
    while (new_file_time_ns().value_or(INT64_MAX) <= now_ns)
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
    return now_ns;
}

bool Period::changed(const FileState& file) const {
    return file.changed_ns > begin_ns && file.changed_ns <= end_ns;
}

bool Period::produced(const FileState& file) const {
    // Some installers round the modification time down to whole seconds.
    return changed(file) && file.modified_ns >= begin_ns - 2 * kSecondNs;
}

Result<FileObserver> FileObserver::start(const std::string& directory) {
    WALRUS_RETURN_IF_ERROR(check_tracing());
    std::error_code ignored;
    fs::remove_all(directory, ignored);
    WALRUS_RETURN_IF_ERROR(make_directories(directory));
    return FileObserver(directory);
}

std::vector<std::string> FileObserver::prefix() const {
    return tracer_words(directory_);
}

Result<FileUse> FileObserver::finish() const {
    FileUse use{.period = {begin_ns_, file_time_ns()}, .files = {}, .executed = {}};
    FileTrace trace;
    std::error_code error;
    for (const auto& [path, size] : files_below(directory_)) {
        std::ifstream lines(fs::path(directory_) / path);
        parse_trace(lines, fs::current_path(error), trace);
    }
    fs::remove_all(directory_, error);
    if (trace.executed.empty()) return Error{Errc::kIo, "strace recorded no program"};
    for (const std::string& path : trace.read) {
        if (belongs_to_host(path)) continue;
        const std::string source = source_of(path);
        if (const auto state = state_of(source)) use.files.emplace(source, *state);
    }
    use.executed = std::move(trace.executed);
    use.named = std::move(trace.named);
    if (!trace.listens) use.outside_server = trace.server;
    return use;
}

// The format is the period, and then for each file four numbers, the path and a zero byte.
Status save_file_use(const FileUse& use, const std::string& path) {
    std::string text = fmt::format("{} {}\n", use.period.begin_ns, use.period.end_ns);
    for (const auto& [file, state] : use.files) {
        text += fmt::format("{} {} {} {:d} {}", state.size_bytes, state.modified_ns,
                            state.changed_ns, use.executed.contains(file), file);
        text += '\0';
    }
    return write_whole_file(path, text);
}

Result<FileUse> load_file_use(const std::string& path) {
    std::ifstream text(path);
    FileUse use;
    if (!(text >> use.period.begin_ns >> use.period.end_ns))
        return Error{Errc::kNotFound, fmt::format("{} is missing", path)};
    FileState state;
    bool was_executed = false;
    std::string file;
    while (text >> state.size_bytes >> state.modified_ns >> state.changed_ns >> was_executed &&
           std::getline(text >> std::ws, file, '\0')) {
        use.files.emplace(file, state);
        if (was_executed) use.executed.insert(file);
    }
    return use;
}

Status remember_period(const std::string& cache, const Period& period) {
    WALRUS_RETURN_IF_ERROR(make_directories(cache));
    const auto file = open_file(cache + "/periods", O_WRONLY | O_CREAT | O_APPEND);
    if (!file) return file.error();
    return write_all(file->get(), fmt::format("{} {}\n", period.begin_ns, period.end_ns));
}

std::vector<Period> remembered_periods(const std::string& cache) {
    std::vector<Period> periods;
    std::ifstream text(cache + "/periods");
    for (Period period; text >> period.begin_ns >> period.end_ns;) periods.push_back(period);
    return periods;
}

}  // namespace walrus::harness
