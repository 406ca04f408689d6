#include "harness/resilience/faultfs/fault_fs.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fuse_lowlevel.h>
#include <sys/mount.h>

#include <cerrno>
#include <sstream>
#include <thread>

#include "harness/resilience/faultfs/fault_fs_calls.h"

namespace walrus::harness {
namespace {

// A delayed or stalled call occupies a thread, and must not hold up the other nodes.
constexpr unsigned kMaxThreads = 1024;

Error bad_line(const std::string& line) {
    return {Errc::kInvalidArgument, fmt::format("unknown command \"{}\"", line)};
}

// The rest of a line as a path; "": everything.
std::string path_from(std::istringstream& words) {
    std::string path;
    std::getline(words >> std::ws, path);
    return path == "." ? "" : path;
}

Result<DiskOp> op_from(const std::string& name) {
    for (const DiskOp op : {DiskOp::kRead, DiskOp::kWrite, DiskOp::kSync}) {
        if (disk_op_name(op) == name) return op;
    }
    return Error{Errc::kInvalidArgument, fmt::format("no operation is called \"{}\"", name)};
}

Result<int> error_from(const std::string& name) {
    if (name == "eio") return EIO;
    if (name == "enospc") return ENOSPC;
    return Error{Errc::kInvalidArgument, fmt::format("no error is called \"{}\"", name)};
}

}  // namespace

FaultFs::FaultFs(std::string directory, std::shared_ptr<Inode> root)
    : directory_(std::move(directory)), root_(std::move(root)) {}

Result<std::unique_ptr<FaultFs>> FaultFs::mount(const std::string& directory) {
    // Before the mount hides it.
    const auto root = std::make_shared<Inode>();
    root->file = FileDescriptor(::open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    struct stat attributes {};
    if (!root->file.valid() || ::fstat(root->file.get(), &attributes) != 0) {
        return os_error("open", directory, errno);
    }
    root->id = inode_id(attributes);
    std::unique_ptr<FaultFs> fs(new FaultFs(directory, root));
    if (const int error = fs->directories_.add_file_system(*root)) {
        return os_error("create", directory + "/" + kTrashDirectory, error);
    }

    char program[] = "walrus-faultfs";
    char option[] = "-o";
    // A node may switch to another user.  The kernel then checks its permissions as usual.
    char name[] = "fsname=walrus-faultfs,subtype=walrus,allow_other,default_permissions";
    char* words[] = {program, option, name};
    fuse_args arguments = FUSE_ARGS_INIT(3, words);
    const fuse_lowlevel_ops calls = fault_fs_operations();
    fuse_session* session = fuse_session_new(&arguments, &calls, sizeof calls, fs.get());
    const bool mounted = session != nullptr && fuse_session_mount(session, directory.c_str()) == 0;
    fuse_opt_free_args(&arguments);
    if (!mounted) {
        return Error{Errc::kUnsupported,
                     directory +
                         ": FUSE cannot be mounted here (it needs /dev/fuse, and root or "
                         "a user namespace)"};
    }
    // Ends with the process.
    std::thread([session] {
        fuse_loop_config* config = fuse_loop_cfg_create();
        fuse_loop_cfg_set_max_threads(config, kMaxThreads);
        fuse_session_loop_mt(session, config);
        fuse_loop_cfg_destroy(config);
    }).detach();
    return fs;
}

void FaultFs::unmount() {
    // libfuse's own call takes the device from the threads that read it.
    ::umount2(directory_.c_str(), MNT_DETACH);
}

std::string FaultFs::cut_power(const PowerCut& plan, InodeId watched) {
    const Outage outage = outage_of(plan.below);
    const std::uint64_t off_ns =
        outage.power == Power::kOff ? outage.since_ns : kernel_clock().monotonic_ns();
    PowerCutReport report;
    SeededRandom random(plan.seed);
    undo_.cut(plan, random, report);
    directories_.cut(plan, random, report);
    outages_.erase(plan.below);
    power_changed_.notify_all();
    if (!report.problems.empty()) {
        return fmt::format("error {} problems, the first: {}", report.problems.size(),
                           report.problems.front());
    }
    const auto make_relative = [&](std::string& path) {
        if (path == plan.below) {
            path = ".";
        } else if (!plan.below.empty() && is_below(path, plan.below)) {
            path.erase(0, plan.below.size() + 1);
        }
    };
    PowerCutRecord record{.torn_bytes = plan.torn_bytes,
                          .surviving_bytes = report.kept,
                          .newest_file_sync = sync_times_.state_at(watched, plan.below, off_ns)};
    for (auto& [id, file] : report.files) {
        file.sync = sync_times_.state_at(id, file.path, off_ns);
        make_relative(file.path);
        record.files.push_back(std::move(file));
    }
    for (auto& [directory, at_ns, change] : report.changes) {
        change.ago_ns = off_ns - std::min(off_ns, at_ns);
        change.directory_sync = sync_times_.state_at(directory, change.directory, off_ns);
        make_relative(change.directory);
        make_relative(change.path);
        if (!change.new_path.empty()) make_relative(change.new_path);
        record.changes.push_back(std::move(change));
    }
    return "ok " + encode_power_cut(record);
}

std::string FaultFs::sync_tree(const std::string& below, bool can_fail) {
    for (const auto& [directory, outage] : outages_) {
        if (is_below(directory, below)) return fmt::format("ok {} 1", EAGAIN);
    }
    const FaultEffect effect = rules_.effect_on(DiskOp::kSync, below, can_fail);
    if (trace_) trace_->append({.kind = CallKind::kSyncAll});
    undo_.tree_synced(below, effect.error == 0);
    if (effect.error == 0) {
        directories_.tree_synced(below);
        sync_times_.tree_synced(below, kernel_clock().monotonic_ns());
    }
    return fmt::format("ok {} {}", effect.error, effect.delay_ms);
}

std::uint64_t FaultFs::written_below(const std::string& below) const {
    std::uint64_t total = 0;
    for (const auto& [directory, bytes] : written_bytes_) {
        if (is_below(directory, below)) total += bytes;
    }
    return total;
}

FaultFs::Outage FaultFs::outage_of(const std::string& path) const {
    for (const auto& [directory, outage] : outages_) {
        if (is_below(path, directory)) return outage;
    }
    return {};
}

Result<std::string> FaultFs::obey(const std::string& line) {
    std::istringstream words(line);
    std::string verb;
    words >> verb;
    if (verb == "trace" || verb == "arm" || verb == "end-fault") return control_trace(line);
    if (verb == "model") {
        const auto model = parse_disk_model(path_from(words));
        if (!model) return bad_line(line);
        model_ = *model;
        return std::string("ok");
    }
    if (verb == "power-loss") {
        PowerCut plan;
        plan.model = model_;
        plan.root = directory_;
        InodeId watched;
        words >> plan.seed >> plan.torn_bytes >> watched.first >> watched.second;
        if (!words) return bad_line(line);
        plan.below = path_from(words);
        return cut_power(plan, watched);
    }
    if (verb == "stall" || verb == "power-off") {
        outages_[path_from(words)] = {verb == "stall" ? Power::kStalled : Power::kOff,
                                      kernel_clock().monotonic_ns()};
        power_changed_.notify_all();
        return std::string("ok");
    }
    if (verb == "sync" || verb == "syncfs") return sync_tree(path_from(words), verb == "syncfs");
    if (verb == "written") return fmt::format("ok {}", written_below(path_from(words)));
    if (verb == "stats") {
        return fmt::format("ok {} {} {}", rules_.hits(), undo_.unsynced_bytes(), rules_.last_hit());
    }
    if (verb == "throttle") {
        std::string file;
        words >> file;
        const auto throttle = DiskThrottle::map(file);
        if (!throttle) return throttle.error();
        throttles_.emplace(path_from(words), *throttle);
        return std::string("ok");
    }
    if (verb == "clear") {
        rules_.clear(path_from(words));
        return std::string("ok");
    }
    return add_rule(line);
}

Result<std::string> FaultFs::control_trace(const std::string& line) {
    std::istringstream words(line);
    std::string verb;
    words >> verb;
    if (verb == "trace") {
        auto file = open_file(path_from(words), O_WRONLY | O_TRUNC);
        if (!file) return std::move(file).error();
        trace_.emplace(std::move(*file));
        return std::string("ok");
    }
    if (!trace_) return bad_line(line);
    if (verb == "end-fault") return fmt::format("ok {:d}", trace_->end_fault());
    int effect = 0;
    std::uint64_t skipped = 0;
    if (!(words >> effect >> skipped)) return bad_line(line);
    trace_->arm({static_cast<CallFault::Effect>(effect), path_from(words), skipped});
    return std::string("ok");
}

Result<std::string> FaultFs::add_rule(const std::string& line) {
    std::istringstream words(line);
    std::string verb;
    words >> verb;
    FaultRule rule;
    std::string op = "read";
    std::string error;
    if (verb == "fail") {
        words >> op >> error >> rule.times;
    } else if (verb == "delay") {
        words >> op >> rule.delay_ms;
    } else if (verb == "flip") {
        words >> rule.times;
        rule.flips = true;
    } else {
        return bad_line(line);
    }
    if (!words) return bad_line(line);
    const auto which = op_from(op);
    if (!which) return which.error();
    rule.op = *which;
    if (!error.empty()) {
        const auto number = error_from(error);
        if (!number) return number.error();
        rule.error = *number;
    }
    rule.below = path_from(words);
    rules_.add(std::move(rule));
    return std::string("ok");
}

std::string FaultFs::command(const std::string& line) {
    const std::lock_guard lock(mutex_);
    const auto answer = obey(line);
    return answer ? *answer : "error " + answer.error().message;
}

}  // namespace walrus::harness
