#include "harness/resilience/faultfs/fault_fs_calls.h"

#include <dirent.h>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <string>
#include <thread>
#include <vector>

#include "harness/resilience/faultfs/fault_fs.h"
#include "harness/resilience/faultfs/sync_scope.h"

namespace walrus::harness {
namespace {

int errno_of(int returned) {
    return returned == 0 ? 0 : errno;
}

// UndoLog leaves errno as the failed system call set it.
int errno_of(const Status& status) {
    if (status) return 0;
    return errno == 0 ? EIO : errno;
}

int descriptor_of(const fuse_file_info* info) {
    return static_cast<int>(info->fh);
}

// A power cut changes names and sizes without the kernel's knowledge, so they are never cached.
// It does not change the permissions of a directory, which every path lookup needs.
double attribute_timeout_s(const struct stat& attributes) {
    return S_ISDIR(attributes.st_mode) ? 1 : 0;
}

// These two return 0 or an errno value.
int extend_file(int file, off_t size) {
    return ::lseek(file, 0, SEEK_END) >= size ? 0 : errno_of(::ftruncate(file, size));
}
int write_hole(int file, off_t offset, off_t size) {
    if (::fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, size) != 0)
        return errno;
    return extend_file(file, offset + size);
}

}  // namespace

// One request of the kernel.  It holds the file system's lock, except while a fault delays it.
// Each public method either sends a reply and returns kReplied, or returns 0 or an errno value.
class FaultFsCall {
public:
    static constexpr int kReplied = -1;

    // Adapts a method to a callback of libfuse.
    template <auto Method, class... Arguments>
    static void dispatch(fuse_req_t request, fuse_ino_t number, Arguments... arguments) {
        const int result = (FaultFsCall(request, number).*Method)(arguments...);
        if (result != kReplied) fuse_reply_err(request, result);
    }

    // --- names ---

    int lookup(const char* name) {
        fuse_entry_param found{};
        if (const int error = look_up(name, found)) return error;
        return reply(fuse_reply_entry, &found);
    }
    int forget(std::uint64_t count) {
        fs_.inodes_.forget(inode_, count);
        return reply(fuse_reply_none);
    }
    int mknod(const char* name, mode_t mode, dev_t device) {
        if (const int error = admit(creation(name, mode))) return error;
        return ::mknodat(fd(), name, mode, device) == 0 ? reply_created(name) : errno;
    }
    int mkdir(const char* name, mode_t mode) {
        if (const int error = admit(creation(name, S_IFDIR))) return error;
        return ::mkdirat(fd(), name, mode) == 0 ? reply_created(name) : errno;
    }
    int symlink(const char* name, const char* target) {
        if (const int error = admit(creation(name, S_IFLNK, target))) return error;
        return ::symlinkat(target, fd(), name) == 0 ? reply_created(name) : errno;
    }
    int link(const char* name, fuse_ino_t target) {
        // The descriptor's own name may be gone.  The kernel only requires that some link remains.
        const std::string source = inode_of(target).proc_path();
        if (const int error = admit(on_name(CallKind::kLink, name))) return error;
        if (::linkat(AT_FDCWD, source.c_str(), fd(), name, AT_SYMLINK_FOLLOW) != 0) return errno;
        fuse_entry_param found{};
        if (const int error = look_up(name, found)) return error;
        fs_.directories_.created(entry(name), found.attr);
        trace_with(found.attr);
        update_path(entry(name));
        return reply(fuse_reply_entry, &found);
    }
    int readlink() {
        std::array<char, PATH_MAX + 1> target{};
        if (::readlinkat(fd(), "", target.data(), PATH_MAX) < 0) return errno;
        return reply(fuse_reply_readlink, target.data());
    }
    int remove(const char* name) {
        if (const int error = admit(on_name(CallKind::kRemove, name))) return error;
        return trace(fs_.directories_.remove(entry(name)));
    }
    int rename(const char* name, fuse_ino_t new_parent, const char* new_name, unsigned flags) {
        const DirectoryEntry to{inode_of(new_parent).shared_from_this(), new_name};
        DiskCall call =
            on_name(flags == RENAME_EXCHANGE ? CallKind::kExchange : CallKind::kRename, name);
        call.new_path = to.path();
        call.new_directory = to.directory->id.second;
        if (const int error = admit(std::move(call))) return error;
        const bool replaces = ::faccessat(to.directory_fd(), new_name, F_OK, 0) == 0;
        if (const int error = fs_.directories_.rename(entry(name), to, flags)) return error;
        // Before a rename that replaces another file, ext4 allocates the file's blocks
        // (auto_da_alloc).  It does not wait for their data (dioread_nolock).
        if (replaces && flags != RENAME_EXCHANGE && fs_.model_ == DiskModel::kExt4) {
            const FileDescriptor file(
                ::openat(to.directory_fd(), new_name, O_PATH | O_NOFOLLOW | O_CLOEXEC));
            fs_.undo_.allocated(file.get());
        }
        update_path(entry(name));
        update_path(to);
        return trace();
    }

    // --- attributes ---

    int getattr(fuse_file_info*) {
        struct stat attributes {};
        if (::fstat(fd(), &attributes) != 0) return errno;
        fs_.directories_.hide_removed_links(attributes);
        return reply(fuse_reply_attr, &attributes, attribute_timeout_s(attributes));
    }
    int setattr(struct stat* wanted, int fields, fuse_file_info* info) {
        const auto has = [&](int field) { return (fields & field) != 0; };
        const std::string path = inode_.proc_path();
        if (has(FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID)) {
            const uid_t user = has(FUSE_SET_ATTR_UID) ? wanted->st_uid : ~uid_t{0};
            const gid_t group = has(FUSE_SET_ATTR_GID) ? wanted->st_gid : ~gid_t{0};
            if (::fchownat(fd(), "", user, group, AT_EMPTY_PATH) != 0) return errno;
        }
        if (has(FUSE_SET_ATTR_MODE) && ::chmod(path.c_str(), wanted->st_mode) != 0) return errno;
        struct stat attributes {};
        if (has(FUSE_SET_ATTR_MODE | FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID) &&
            ::fstat(fd(), &attributes) == 0) {
            call_ = on_file(CallKind::kSetPermissions);
            trace_with(attributes);
        }
        if (has(FUSE_SET_ATTR_SIZE)) {
            if (const int error = resize(wanted->st_size)) return error;
        }
        constexpr timespec kUnchanged{.tv_sec = 0, .tv_nsec = UTIME_OMIT};
        const std::array times = {has(FUSE_SET_ATTR_ATIME) ? wanted->st_atim : kUnchanged,
                                  has(FUSE_SET_ATTR_MTIME) ? wanted->st_mtim : kUnchanged};
        if (::utimensat(AT_FDCWD, path.c_str(), times.data(), 0) != 0) return errno;
        return getattr(info);
    }
    int statfs() {
        struct statvfs space {};
        return ::fstatvfs(fd(), &space) == 0 ? reply(fuse_reply_statfs, &space) : errno;
    }

    // --- directories ---

    int opendir(fuse_file_info* info) {
        DIR* directory = ::opendir(inode_.proc_path().c_str());
        if (directory == nullptr) return errno;
        info->fh = reinterpret_cast<std::uint64_t>(directory);
        return reply(fuse_reply_open, info);
    }
    int readdir(size_t size, off_t offset, fuse_file_info* info) {
        DIR* directory = reinterpret_cast<DIR*>(info->fh);
        ::seekdir(directory, offset);
        std::vector<char> buffer(size);
        size_t used = 0;
        while (const dirent* next = ::readdir(directory)) {
            if (std::strcmp(next->d_name, kTrashDirectory) == 0) continue;
            struct stat attributes {};
            attributes.st_ino = next->d_ino;
            attributes.st_mode = DTTOIF(next->d_type);
            const size_t needed = fuse_add_direntry(request_, buffer.data() + used, size - used,
                                                    next->d_name, &attributes, next->d_off);
            if (needed > size - used) break;
            used += needed;
        }
        return reply(fuse_reply_buf, buffer.data(), used);
    }
    int releasedir(fuse_file_info* info) {
        return errno_of(::closedir(reinterpret_cast<DIR*>(info->fh)));
    }
    int fsyncdir(int, fuse_file_info*) {
        const int error = apply_rules(DiskOp::kSync).error;
        if (!await_power()) return EIO;
        if (error != 0) return error;
        if (fs_.trace_) return trace(admit(on_file(CallKind::kSyncDirectory)));
        fs_.directories_.journal_committed(inode_.path);
        fs_.directories_.directory_synced(inode_.id);
        fs_.sync_times_.synced(inode_.id, kernel_clock().monotonic_ns());
        return 0;
    }

    // --- files ---

    // Backing files are always opened for reading too, because UndoLog saves the old content.
    int create(const char* name, mode_t mode, fuse_file_info* info) {
        if (const int error = admit(creation(name, mode))) return error;
        FileDescriptor file(::openat(fd(), name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode));
        if (!file.valid()) return errno;
        fuse_entry_param found{};
        if (const int error = record_creation(name, found)) return error;
        info->fh = static_cast<std::uint64_t>(file.release());
        return reply(fuse_reply_create, &found, info);
    }
    int open(fuse_file_info* info) {
        const int access = (info->flags & O_ACCMODE) == O_RDONLY ? O_RDONLY : O_RDWR;
        FileDescriptor file(::open(inode_.proc_path().c_str(), access | O_CLOEXEC));
        if (!file.valid()) return errno;
        if ((info->flags & O_TRUNC) != 0) {
            if (const int error = resize(0)) return error;
        }
        info->fh = static_cast<std::uint64_t>(file.release());
        return reply(fuse_reply_open, info);
    }
    int release(fuse_file_info* info) { return errno_of(::close(descriptor_of(info))); }

    int fallocate(int mode, off_t offset, off_t size, fuse_file_info* info) {
        const int file = descriptor_of(info);
        if (const int error = apply_rules(DiskOp::kWrite).error) return error;
        if (fs_.trace_) return traced_fallocate(file, mode, offset, size);
        if (const int error = save_range(file, offset, static_cast<size_t>(size))) return error;
        if (may_be_sparse() && mode == 0) return extend_file(file, offset + size);
        if (may_be_sparse() && mode == FALLOC_FL_KEEP_SIZE) return 0;
        return errno_of(with_space([&] { return ::fallocate(file, mode, offset, size); }));
    }
    int read(size_t size, off_t offset, fuse_file_info* info) {
        const FaultEffect effect = apply_rules(DiskOp::kRead, size);
        if (effect.error != 0) return effect.error;
        if (const int error = trace(admit(on_file(CallKind::kRead)))) return error;
        lock_.unlock();
        std::vector<char> buffer(size);
        const ssize_t got = ::pread(descriptor_of(info), buffer.data(), size, offset);
        if (got < 0) return errno;
        buffer.resize(static_cast<size_t>(got));
        if (effect.flips && got > 0) buffer[buffer.size() / 2] ^= 0x10;
        return reply(fuse_reply_buf, buffer.data(), buffer.size());
    }
    int write(const char* data, size_t size, off_t offset, fuse_file_info* info) {
        const int file = descriptor_of(info);
        if (const int error = apply_rules(DiskOp::kWrite, size).error) return error;
        if (fs_.trace_) return traced_write({data, size}, offset, info);
        if (const int error = save_range(file, offset, size)) return error;
        const bool is_hole = size >= kUndoBlock && is_all_zeros({data, size}) && may_be_sparse() &&
                             write_hole(file, offset, static_cast<off_t>(size)) == 0;
        const ssize_t result =
            is_hole ? static_cast<ssize_t>(size) : write_with_space(file, {data, size}, offset);
        if (result < 0) return errno;
        const auto written = static_cast<size_t>(result);
        fs_.written_bytes_[parent_of(inode_.path)] += written;
        // The kernel also sets this flag for O_SYNC and RWF_DSYNC, and may send no fsync then.
        if ((info->flags & O_DSYNC) != 0) {
            if (const int error = attempt_sync(file, (info->flags & O_SYNC) != O_SYNC))
                return error;
            fs_.undo_.written_durably(file, static_cast<std::uint64_t>(offset), written);
        }
        return reply(fuse_reply_write, written);
    }
    // Serves fsync(), fdatasync(), msync() and the end of a write with O_DSYNC.
    int fsync(int only_data, fuse_file_info* info) {
        const int file = descriptor_of(info);
        if (fs_.trace_) return traced_sync(only_data != 0);
        if (const int error = attempt_sync(file, only_data != 0)) return error;
        // Real file systems make a new size durable with any range, and programs rely on that.
        const auto ranges = fs_.undo_.has_only_unsynced_content(file)
                                ? ranges_being_synced(fuse_req_ctx(request_)->pid, inode_.id.second)
                                : std::nullopt;
        if (!ranges) fs_.undo_.synced(file);
        for (const SyncedRange& range : ranges.value_or(std::vector<SyncedRange>()))
            fs_.undo_.range_synced(file, range.offset, range.size);
        return 0;
    }

private:
    FaultFsCall(fuse_req_t request, fuse_ino_t number)
        : request_(request),
          fs_(*static_cast<FaultFs*>(fuse_req_userdata(request))),
          lock_(fs_.mutex_),
          inode_(inode_of(number)) {}

    Inode& inode_of(fuse_ino_t number) const {
        return number == FUSE_ROOT_ID ? *fs_.root_ : *reinterpret_cast<Inode*>(number);
    }
    int fd() const { return inode_.file.get(); }
    DirectoryEntry entry(const char* name) const { return {inode_.shared_from_this(), name}; }

    // Releases the lock, and sends the reply with one of libfuse's functions.
    template <class Function, class... Arguments>
    int reply(Function send, Arguments... arguments) {
        if (lock_.owns_lock()) lock_.unlock();
        send(request_, arguments...);
        return kReplied;
    }

    // Finds a name in this directory, and adds a reference to its inode for the kernel.
    int look_up(const char* name, fuse_entry_param& found) {
        const Inode* child = fs_.inodes_.look_up(entry(name), found.attr);
        if (child == nullptr) return errno;
        fs_.directories_.hide_removed_links(found.attr);
        found.ino = reinterpret_cast<fuse_ino_t>(child);
        found.attr_timeout = attribute_timeout_s(found.attr);
        return S_ISDIR(found.attr.st_mode) ? fs_.directories_.add_file_system(*child) : 0;
    }
    // Records the new path of the inode that `moved` names, if there is one.
    void update_path(const DirectoryEntry& moved) {
        struct stat attributes {};
        Inode* inode = fs_.inodes_.look_up(moved, attributes);
        if (inode == nullptr) return;
        fs_.undo_.moved(inode->id, inode->path);
        fs_.inodes_.forget(*inode, 1);
    }
    // Makes the calling user the owner of a new inode, and records its name as not durable.
    int record_creation(const char* name, fuse_entry_param& found) {
        const fuse_ctx& caller = *fuse_req_ctx(request_);
        struct stat parent {};
        if (::fstat(fd(), &parent) != 0) return errno;
        const gid_t group = (parent.st_mode & S_ISGID) != 0 ? ~gid_t{0} : caller.gid;
        if (::fchownat(fd(), name, caller.uid, group, AT_SYMLINK_NOFOLLOW) != 0) return errno;
        if (const int error = look_up(name, found)) return error;
        fs_.directories_.created(entry(name), found.attr);
        trace_with(found.attr);
        if (!fs_.trace_)
            fs_.sync_times_.created(inode_id(found.attr), kernel_clock().monotonic_ns());
        return 0;
    }
    int reply_created(const char* name) {
        fuse_entry_param found{};
        if (const int error = record_creation(name, found)) return error;
        return reply(fuse_reply_entry, &found);
    }

    // Returns true if preallocation may leave holes, which keep the archives of a power cut small.
    // A disk of a limited size is another file system than the root, and must really fill up.
    bool may_be_sparse() const { return inode_.id.first == fs_.root_->id.first; }
    // Repeats a call that found the disk full, if removed files still take space.  ext4 likewise
    // commits its journal before it fails with ENOSPC.
    template <class Call>
    auto with_space(const Call& call) -> decltype(call()) {
        const auto result = call();
        if (result >= 0 || errno != ENOSPC) return result;
        if (fs_.directories_.reclaim_space(inode_.id.first)) return call();
        errno = ENOSPC;
        return result;
    }
    // Calls pwrite(), and continues a short write with the space of removed files.
    ssize_t write_with_space(int file, std::string_view data, off_t offset) {
        const auto write = [&] { return ::pwrite(file, data.data(), data.size(), offset); };
        const ssize_t written = with_space(write);
        const bool is_short = written >= 0 && written < std::ssize(data);
        return is_short && fs_.directories_.reclaim_space(inode_.id.first) ? write() : written;
    }
    // Saves the durable content of a range that is about to change.
    int save_range(int file, off_t offset, size_t size) {
        return errno_of(
            fs_.undo_.before_write(file, inode_.path, static_cast<std::uint64_t>(offset), size));
    }
    int resize(off_t size) {
        const FileDescriptor file(::open(inode_.proc_path().c_str(), O_RDWR | O_CLOEXEC));
        if (!file.valid()) return errno;
        if (fs_.trace_) {
            if (const int error = admit(on_file(CallKind::kTruncate, 0, size))) return error;
            return trace(errno_of(::ftruncate(file.get(), size)));
        }
        const Status saved =
            fs_.undo_.before_resize(file.get(), inode_.path, static_cast<std::uint64_t>(size));
        return saved ? errno_of(::ftruncate(file.get(), size)) : errno_of(saved);
    }

    // Returns the effect of the fault rules on this call, after waiting for their delay.
    FaultEffect apply_rules(DiskOp op, size_t size = 0) {
        for (const auto& [directory, throttle] : fs_.throttles_) {
            if (!is_below(inode_.path, directory)) continue;
            lock_.unlock();
            throttle->admit(size, kernel_clock());
            lock_.lock();
        }
        const FaultEffect effect = fs_.rules_.effect_on(op, inode_.path);
        if (effect.delay_ms == 0) return effect;
        lock_.unlock();
        std::this_thread::sleep_for(std::chrono::milliseconds(effect.delay_ms));
        lock_.lock();
        return effect;
    }
    // Waits while this inode's disk is stalled.  Returns false if the disk has lost its power.
    bool await_power() {
        using enum FaultFs::Power;
        fs_.power_changed_.wait(lock_,
                                [&] { return fs_.outage_of(inode_.path).power != kStalled; });
        const FaultFs::Outage outage = fs_.outage_of(inode_.path);
        if (outage.power == kOff) fs_.sync_times_.interrupted(inode_.id, outage.since_ns);
        return outage.power == kOn;
    }
    // Applies the faults to a sync of a file.  Returns 0 if the sync succeeds.
    int attempt_sync(int file, bool only_data) {
        const int error = apply_rules(DiskOp::kSync).error;
        if (!await_power()) return EIO;
        if (error != 0) {
            fs_.undo_.sync_failed(file);
            return error;
        }
        fs_.sync_times_.synced(inode_.id, kernel_clock().monotonic_ns());
        // ext4 commits its journal only if the sync needs a change of the inode.
        if (fs_.undo_.has_unsynced_size(file) || fs_.directories_.has_uncommitted_name(inode_) ||
            (!only_data && fs_.undo_.has_only_unsynced_content(file)))
            fs_.directories_.journal_committed(parent_of(inode_.path));
        return 0;
    }

    // --- tracing ---

    DiskCall on_file(CallKind kind, off_t offset = 0, off_t size = 0) const {
        return {.kind = kind,
                .path = inode_.path,
                .file = inode_.id.second,
                .offset = static_cast<std::uint64_t>(offset),
                .size = static_cast<std::uint64_t>(size)};
    }
    DiskCall on_name(CallKind kind, const char* name) const {
        return {.kind = kind, .path = entry(name).path(), .directory = inode_.id.second};
    }
    DiskCall creation(const char* name, mode_t mode, const char* target = "") const {
        DiskCall call = on_name(CallKind::kCreate, name);
        call.permissions.mode = mode;
        call.data = target;
        return call;
    }
    // Makes `call` the current call, and returns the error that the trace injects into it, or 0.
    int admit(DiskCall call) {
        call_ = std::move(call);
        return fs_.trace_ ? fs_.trace_->admit(call_, fuse_req_ctx(request_)->pid) : 0;
    }
    // Appends the current call to the trace unless it failed.  Returns `error`.
    int trace(int error = 0) {
        if (error != 0 || !fs_.trace_) return error;
        fs_.trace_->append(call_);
        fs_.directories_.tree_synced("");  // No power cut will need the removed files.
        return 0;
    }
    void trace_with(const struct stat& attributes) {
        call_.file = attributes.st_ino;
        call_.permissions = {attributes.st_mode, attributes.st_uid, attributes.st_gid};
        trace();
    }
    int traced_fallocate(int file, int mode, off_t offset, off_t size) {
        constexpr int kZeroing = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE;
        if ((mode & ~(kZeroing | FALLOC_FL_KEEP_SIZE)) != 0) return EOPNOTSUPP;
        off_t end = offset + size;
        if ((mode & FALLOC_FL_KEEP_SIZE) != 0) end = std::min(end, ::lseek(file, 0, SEEK_END));
        const bool zeroes = (mode & kZeroing) != 0 && end > offset;
        if (const int error = admit(zeroes ? on_file(CallKind::kWrite, offset, end - offset)
                                           : on_file(CallKind::kAllocate, 0, end)))
            return error;
        if (!zeroes) return trace(extend_file(file, end));
        const int error = trace(write_hole(file, offset, static_cast<off_t>(call_.size)));
        return call_.is_short ? ENOSPC : error;
    }
    // Zeros become a hole and are left out of the trace, so that preallocation takes no memory.
    int traced_write(std::string_view data, off_t offset, fuse_file_info* info) {
        const bool is_mapped = info->writepage != 0;
        DiskCall call = on_file(is_mapped ? CallKind::kMappedWrite : CallKind::kWrite, offset,
                                std::ssize(data));
        if (!is_all_zeros(data)) call.data = data;
        if (const int error = admit(std::move(call))) return error;
        const int file = descriptor_of(info);
        const auto size = static_cast<off_t>(call_.size);
        int error = trace(call_.data.empty() ? write_hole(file, offset, size)
                                             : errno_of(write_all_at(file, as_bytes(call_.data),
                                                                     call_.offset, call_.path)));
        if (error == 0 && !is_mapped && (info->flags & O_DSYNC) != 0)
            error = trace(admit(on_file(CallKind::kSyncRange, offset, size)));
        return error != 0 ? error : reply(fuse_reply_write, static_cast<size_t>(size));
    }
    int traced_sync(bool only_data) {
        const auto ranges = ranges_being_synced(fuse_req_ctx(request_)->pid, inode_.id.second);
        apply_rules(DiskOp::kSync);
        if (!ranges)
            return trace(admit(on_file(only_data ? CallKind::kFdatasync : CallKind::kFsync)));
        for (const auto& [offset, size] : *ranges) {
            DiskCall call =
                on_file(CallKind::kSyncRange, static_cast<off_t>(offset), static_cast<off_t>(size));
            if (const int error = trace(admit(std::move(call)))) return error;
        }
        return 0;
    }

    DiskCall call_;
    fuse_req_t request_;
    FaultFs& fs_;
    std::unique_lock<std::mutex> lock_;
    Inode& inode_;  // The file of the request, or the directory if the request has a name.
};

// The kernel itself implements file locks, sockets and FIFOs.
fuse_lowlevel_ops fault_fs_operations() {
    using Call = FaultFsCall;
    fuse_lowlevel_ops calls{};
    calls.lookup = Call::dispatch<&Call::lookup>;
    calls.forget = Call::dispatch<&Call::forget>;
    calls.mknod = Call::dispatch<&Call::mknod>;
    calls.mkdir = Call::dispatch<&Call::mkdir>;
    calls.symlink = [](fuse_req_t request, const char* target, fuse_ino_t parent,
                       const char* name) {
        Call::dispatch<&Call::symlink>(request, parent, name, target);
    };
    calls.link = [](fuse_req_t request, fuse_ino_t target, fuse_ino_t parent, const char* name) {
        Call::dispatch<&Call::link>(request, parent, name, target);
    };
    calls.readlink = Call::dispatch<&Call::readlink>;
    calls.unlink = Call::dispatch<&Call::remove>;
    calls.rmdir = Call::dispatch<&Call::remove>;
    calls.rename = Call::dispatch<&Call::rename>;
    calls.getattr = Call::dispatch<&Call::getattr>;
    calls.setattr = Call::dispatch<&Call::setattr>;
    calls.statfs = Call::dispatch<&Call::statfs>;
    calls.opendir = Call::dispatch<&Call::opendir>;
    calls.readdir = Call::dispatch<&Call::readdir>;
    calls.releasedir = Call::dispatch<&Call::releasedir>;
    calls.fsyncdir = Call::dispatch<&Call::fsyncdir>;
    calls.create = Call::dispatch<&Call::create>;
    calls.open = Call::dispatch<&Call::open>;
    calls.release = Call::dispatch<&Call::release>;
    calls.fallocate = Call::dispatch<&Call::fallocate>;
    calls.read = Call::dispatch<&Call::read>;
    calls.write = Call::dispatch<&Call::write>;
    calls.fsync = Call::dispatch<&Call::fsync>;
    return calls;
}

}  // namespace walrus::harness
