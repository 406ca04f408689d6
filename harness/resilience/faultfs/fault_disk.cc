#include "harness/resilience/faultfs/fault_disk.h"

#include <build_paths.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <sstream>
#include <thread>
#include <utility>

#include "harness/driver/process_tree.h"
#include "harness/driver/shipped_files.h"
#include "harness/resilience/faultfs/private_mounts.h"
#include "harness/resilience/faultfs/sync_interceptor.h"
#include "harness/resilience/faultfs/undo_log.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr int kAnswerMs = 60'000;

// What was written through a mapping may still be with the kernel, which would write it after the
// power cut.  Not a sync: nothing becomes durable.
void flush_mappings(const std::string& directory) {
    std::error_code error;
    // A running node may remove entries meanwhile, so an error skips only that entry.
    for (std::filesystem::directory_iterator entry(directory, error), end; entry != end;
         entry.increment(error)) {
        if (entry->is_symlink(error)) continue;
        if (entry->is_directory(error)) flush_mappings(entry->path());
        if (!entry->is_regular_file(error)) continue;
        const auto file = open_file(entry->path(), O_RDWR);
        if (!file) continue;
        ::sync_file_range(
            file->get(), 0, 0,
            SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
    }
}

}  // namespace

std::string faultfs_program() {
    return find_shipped_program("walrus-faultfs", WALRUS_FAULTFS_PATH, "");
}

FaultDisk::FaultDisk(std::string directory, PipedProcess server)
    : directory_(std::move(directory)), server_(std::move(server)) {}

Status FaultDisk::check_present() {
    const std::string program = faultfs_program();
    if (program.empty())
        return Error{Errc::kUnsupported, "disk faults: built without libfuse3 (libfuse3-dev)"};
    if (::access(program.c_str(), X_OK) != 0)
        return Error{Errc::kUnsupported,
                     "disk faults: " + program + ": not found; build the target walrus-faultfs"};
    if (::access("/dev/fuse", R_OK | W_OK) == 0) return {};
    return Error{Errc::kUnsupported,
                 "disk faults: " + os_error("open", "/dev/fuse", errno).message +
                     " (modprobe fuse, and run as root or give this user access to the device; in "
                     "a container: --device /dev/fuse --privileged)"};
}

Result<std::unique_ptr<FaultDisk>> FaultDisk::mount(const std::string& directory) {
    std::error_code error;
    std::string where = std::filesystem::canonical(directory, error);
    if (error) return os_error("find", directory, error.value());
    WALRUS_RETURN_IF_ERROR(check_present());
    WALRUS_RETURN_IF_ERROR(enter_private_mounts());
    auto backing = open_file(where, O_PATH | O_DIRECTORY);
    if (!backing) return std::move(backing).error();
    auto server =
        PipedProcess::start({.arguments = {faultfs_program(), where}, .error = STDERR_FILENO});
    if (!server) return std::move(server).error();
    std::unique_ptr<FaultDisk> disk(new FaultDisk(where, std::move(*server)));
    disk->backing_ = std::move(*backing);
    const auto line = disk->read_line();
    if (!line) return line.error();
    if (*line != "ready") return Error{Errc::kUnsupported, line->substr(line->find(' ') + 1)};
    auto interceptor =
        SyncInterceptor::install(std::bind_front(&FaultDisk::handle_sync, disk.get()));
    if (!interceptor) return std::move(interceptor).error();
    disk->interceptor_ = std::move(*interceptor);
    return disk;
}

FaultDisk::~FaultDisk() {
    interceptor_.reset();
    server_.close_input();
    // It unmounts and ends; a mount in use is let go.
    server_.process()->wait(kAnswerMs);
}

Result<std::string> FaultDisk::read_line() {
    auto line = server_.read_line(kAnswerMs);
    if (line) return line;
    return Error{line.error().code, "walrus-faultfs " + line.error().message};
}

Result<std::string> FaultDisk::ask(const std::string& line) {
    const std::lock_guard lock(mutex_);
    if (!server_.send(line + "\n")) return Error{Errc::kClosed, "walrus-faultfs has ended"};
    auto answer = read_line();
    if (!answer) return answer;
    if (*answer == "ok") return std::string();
    if (answer->starts_with("ok ")) return answer->substr(3);
    return Error{Errc::kIo, "walrus-faultfs: " + *answer};
}

Status FaultDisk::tell(const std::string& line) {
    const auto answer = ask(line);
    return answer ? Status() : answer.error();
}

// As the file system names it; "." for its root.
std::string FaultDisk::inside(const std::string& path) {
    std::error_code error;
    // Resolving a path inside the mount would wait for a stalled sync of one of its directories.
    {
        const std::lock_guard lock(mutex_);
        if (const auto known = resolved_.find(path); known != resolved_.end()) return known->second;
    }
    std::string relative = std::filesystem::relative(path, directory_, error);
    const std::lock_guard lock(mutex_);
    return resolved_[path] = std::move(relative);
}

Status FaultDisk::set_model(DiskModel model) {
    return tell(fmt::format("model {}", disk_model_name(model)));
}

void FaultDisk::set_node_process(std::uint32_t node, pid_t pid) {
    const std::lock_guard lock(mutex_);
    nodes_[node].pid = pid;
}

Status FaultDisk::set_node_directory(std::uint32_t node, const std::string& directory) {
    flush_mappings(directory);
    const auto written = written_below(directory);
    if (!written) return written.error();
    const std::lock_guard lock(mutex_);
    nodes_[node].directory = directory;
    nodes_[node].initial_bytes = *written;
    return {};
}

std::map<std::uint32_t, FaultDisk::Node> FaultDisk::nodes() const {
    const std::lock_guard lock(mutex_);
    return nodes_;
}

Result<std::uint64_t> FaultDisk::written_below(const std::string& directory) {
    const auto answer = ask("written " + inside(directory));
    if (!answer) return answer.error();
    return leading_number(*answer);
}

Result<std::uint64_t> FaultDisk::written_bytes() {
    std::uint64_t total = 0;
    for (const auto& [index, node] : nodes()) {
        if (node.directory.empty()) continue;
        const auto written = written_below(node.directory);
        if (!written) return written.error();
        total += *written - node.initial_bytes;
    }
    return total;
}

void FaultDisk::write_back_mappings(const std::string& directory) const {
    flush_mappings(directory.empty() ? directory_ : directory);
}

std::string FaultDisk::backing_path(const std::string& directory) {
    return shared_path(backing_) + "/" + inside(directory);
}

std::string FaultDisk::directory_of(pid_t thread) const {
    for (const auto& [index, node] : nodes()) {
        if (node.directory.empty()) continue;
        for (const pid_t process : process_tree(node.pid)) {
            const std::string task = fmt::format("/proc/{}/task/{}", process, thread);
            if (::access(task.c_str(), F_OK) == 0) return node.directory;
        }
    }
    return directory_;
}

std::optional<int> FaultDisk::handle_sync(const SyncCall& call) {
    if (call.descriptor) {
        std::error_code error;
        const std::string file = std::filesystem::read_symlink(
            fmt::format("/proc/{}/fd/{}", call.thread, *call.descriptor), error);
        // If the caller hides its descriptors, assume that it means this file system.
        if (error != std::errc::permission_denied && !is_below(file, directory_))
            return std::nullopt;
    }
    const std::string directory = directory_of(call.thread);
    flush_mappings(directory);
    int error = EAGAIN;
    while (error == EAGAIN && call.is_pending()) {
        const auto answer = ask((call.descriptor ? "syncfs " : "sync ") + inside(directory));
        if (!answer) return EIO;
        std::uint64_t delay_ms = 0;
        std::istringstream(*answer) >> error >> delay_ms;
        std::this_thread::sleep_for(std::chrono::milliseconds(delay_ms));
    }
    return error;
}

Status FaultDisk::stall_syncs(const std::string& directory) {
    return tell("stall " + inside(directory));
}

Status FaultDisk::power_off(const std::string& directory) {
    return tell("power-off " + inside(directory));
}

Result<PowerCutRecord> FaultDisk::cut_power(const PowerLoss& loss) {
    flush_mappings(loss.directory);
    struct stat watched {};
    ::stat((backing_path(loss.directory) + "/" + loss.watched_file).c_str(), &watched);
    const auto answer = ask(fmt::format("power-loss {} {} {} {} {}", loss.seed, loss.torn_bytes,
                                        watched.st_dev, watched.st_ino, inside(loss.directory)));
    if (!answer) return answer.error();
    auto cut = decode_power_cut(*answer);
    if (!cut) return Error{Errc::kIo, "walrus-faultfs is of another version than walrus-harness"};
    cut->newest_file = loss.watched_file;
    return std::move(*cut);
}

Status FaultDisk::fail_syncs(const std::string& directory, std::uint64_t times) {
    return tell(fmt::format("fail sync eio {} {}", times, inside(directory)));
}

Status FaultDisk::slow_down(const std::string& directory, std::uint64_t delay_ms) {
    for (const char* op : {"write", "sync"}) {
        WALRUS_RETURN_IF_ERROR(
            tell(fmt::format("delay {} {} {}", op, delay_ms, inside(directory))));
    }
    return {};
}

Status FaultDisk::throttle(const std::string& directory, const std::string& throttle_path) {
    return tell(fmt::format("throttle {} {}", throttle_path, inside(directory)));
}

Status FaultDisk::heal(const std::string& directory) {
    return tell("clear " + inside(directory));
}

Status FaultDisk::start_trace(const FileDescriptor& file, const std::optional<CallFault>& fault) {
    WALRUS_RETURN_IF_ERROR(tell("trace " + shared_path(file)));
    if (!fault) return {};
    return tell(fmt::format("arm {} {} {}", static_cast<int>(fault->effect), fault->skipped,
                            fault->signature));
}

Result<bool> FaultDisk::end_call_fault() {
    const auto answer = ask("end-fault");
    if (!answer) return answer.error();
    return *answer == "1";
}

Result<DiskFacts> FaultDisk::facts() {
    const auto answer = ask("stats");
    if (!answer) return answer.error();
    DiskFacts facts;
    std::istringstream words(*answer);
    words >> facts.hits >> facts.unsynced_bytes;
    std::getline(words >> std::ws, facts.last_hit);
    return facts;
}

}  // namespace walrus::harness
