#include "harness/resilience/faultfs/fault_fs.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fuse.h>
#include <sys/mount.h>

#include <cerrno>
#include <sstream>
#include <thread>

#include "harness/resilience/faultfs/fault_fs_calls.h"

namespace walrus::harness {
namespace {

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

FaultFs::FaultFs(std::string directory, FileDescriptor root)
    : directory_(std::move(directory)), root_(std::move(root)), undo_(root_.get()) {}

Result<std::unique_ptr<FaultFs>> FaultFs::mount(const std::string& directory) {
    // Before the mount hides it.
    auto root = open_file(directory, O_RDONLY | O_DIRECTORY);
    if (!root) return std::move(root).error();
    std::unique_ptr<FaultFs> fs(new FaultFs(directory, std::move(*root)));
    WALRUS_RETURN_IF_ERROR(fs->undo_.open());

    char program[] = "walrus-faultfs";
    char option[] = "-o";
    char name[] = "fsname=walrus-faultfs,subtype=walrus";
    char* words[] = {program, option, name};
    fuse_args arguments = FUSE_ARGS_INIT(3, words);
    fs->fuse_ = fuse_new(&arguments, &fault_fs_operations(), sizeof(fuse_operations), fs.get());
    const bool mounted = fs->fuse_ != nullptr && fuse_mount(fs->fuse_, directory.c_str()) == 0;
    fuse_opt_free_args(&arguments);
    if (!mounted) {
        return Error{Errc::kUnsupported,
                     directory +
                         ": FUSE cannot be mounted here (it needs /dev/fuse, and root or "
                         "a user namespace)"};
    }
    // Ends with the process.
    std::thread([fuse = fs->fuse_] {
        fuse_loop_config* config = fuse_loop_cfg_create();
        fuse_loop_mt(fuse, config);
        fuse_loop_cfg_destroy(config);
    }).detach();
    return fs;
}

void FaultFs::unmount() {
    // libfuse's own call takes the device from the threads that read it.
    ::umount2(directory_.c_str(), MNT_DETACH);
}

std::string FaultFs::cut_power(const PowerCut& plan) {
    const std::lock_guard lock(mutex_);
    const PowerCutReport report = undo_.cut(plan);
    if (!report.problems.empty()) {
        return fmt::format("error {} problems, the first: {}", report.problems.size(),
                           report.problems.front());
    }
    return fmt::format("ok {} {} {} {}", report.files, report.bytes, report.kept, report.entries);
}

Result<std::string> FaultFs::obey(const std::string& line) {
    std::istringstream words(line);
    std::string verb;
    words >> verb;
    if (verb == "power-loss") {
        PowerCut plan;
        words >> plan.seed >> plan.torn_bytes;
        if (!words) return bad_line(line);
        plan.below = path_from(words);
        return cut_power(plan);
    }
    if (verb == "stats") {
        const std::lock_guard lock(mutex_);
        return fmt::format("ok {} {} {}", rules_.hits(), undo_.unsynced_bytes(), rules_.last_hit());
    }
    if (verb == "clear") {
        rules_.clear(path_from(words));
        return std::string("ok");
    }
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
    const auto answer = obey(line);
    return answer ? *answer : "error " + answer.error().message;
}

}  // namespace walrus::harness
