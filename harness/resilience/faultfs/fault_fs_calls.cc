#include "harness/resilience/faultfs/fault_fs_calls.h"

#include <dirent.h>
#include <fcntl.h>
#include <fuse.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "harness/resilience/faultfs/fault_fs.h"

namespace walrus::harness {
namespace {

constexpr int kDropped = O_CREAT | O_EXCL | O_TRUNC | O_DIRECT | O_APPEND | O_ACCMODE;

// An open file: libfuse gives no paths to calls on one.
struct Handle {
    FileDescriptor file;
    std::string path;
};

Handle& handle_of(const fuse_file_info* info) {
    return *reinterpret_cast<Handle*>(info->fh);
}

// From the root, without the leading slash; "": the root.
std::string inside(const char* path) {
    return path + 1;
}

// As the *at() calls want it.
const char* at(const char* path) {
    return path[1] == '\0' ? "." : path + 1;
}

int result_of(int returned) {
    return returned == 0 ? 0 : -errno;
}

// Calls of UndoLog leave errno as the system call that failed did.
int result_of(const Status& status) {
    if (status) return 0;
    return errno == 0 ? -EIO : -errno;
}

void wait_for(std::uint64_t delay_ms) {
    if (delay_ms > 0) std::this_thread::sleep_for(std::chrono::milliseconds(delay_ms));
}

}  // namespace

struct FaultFsCalls {
    static FaultFs& fs() { return *static_cast<FaultFs*>(fuse_get_context()->private_data); }
    static int root() { return fs().root_.get(); }

    static void* init(fuse_conn_info*, fuse_config* config) {
        config->nullpath_ok = 1;
        config->hard_remove = 1;
        config->use_ino = 1;
        // What a power cut changes behind the kernel's back must not be remembered by it.
        config->entry_timeout = 0;
        config->attr_timeout = 0;
        config->negative_timeout = 0;
        return &fs();
    }

    // --- names ---

    static int getattr(const char* path, struct stat* facts, fuse_file_info* info) {
        if (info != nullptr) return result_of(::fstat(handle_of(info).file.get(), facts));
        return result_of(::fstatat(root(), at(path), facts, AT_SYMLINK_NOFOLLOW));
    }

    static int mkdir(const char* path, mode_t mode) {
        const std::lock_guard lock(fs().mutex_);
        if (::mkdirat(root(), at(path), mode) != 0) return -errno;
        fs().undo_.created(inside(path), true);
        return 0;
    }
    static int unlink(const char* path) {
        const std::lock_guard lock(fs().mutex_);
        return result_of(fs().undo_.remove_file(inside(path)));
    }
    static int rmdir(const char* path) {
        const std::lock_guard lock(fs().mutex_);
        return result_of(fs().undo_.remove_directory(inside(path)));
    }
    static int rename(const char* from, const char* to, unsigned flags) {
        if ((flags & ~unsigned{RENAME_NOREPLACE}) != 0) return -EINVAL;
        const std::lock_guard lock(fs().mutex_);
        struct stat facts {};
        if (flags != 0 && ::fstatat(root(), at(to), &facts, AT_SYMLINK_NOFOLLOW) == 0)
            return -EEXIST;
        return result_of(fs().undo_.rename(inside(from), inside(to)));
    }
    static int chmod(const char* path, mode_t mode, fuse_file_info* info) {
        if (info != nullptr) return result_of(::fchmod(handle_of(info).file.get(), mode));
        return result_of(::fchmodat(root(), at(path), mode, 0));
    }
    static int utimens(const char* path, const timespec times[2], fuse_file_info* info) {
        if (info != nullptr) return result_of(::futimens(handle_of(info).file.get(), times));
        return result_of(::utimensat(root(), at(path), times, AT_SYMLINK_NOFOLLOW));
    }
    static int statfs(const char*, struct statvfs* facts) {
        return result_of(::fstatvfs(root(), facts));
    }

    // --- directories ---

    static int readdir(const char*, void* buffer, fuse_fill_dir_t fill, off_t, fuse_file_info* info,
                       fuse_readdir_flags) {
        const std::string& path = handle_of(info).path;
        const int fd =
            ::openat(root(), path.empty() ? "." : path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        DIR* directory = fd < 0 ? nullptr : ::fdopendir(fd);
        if (directory == nullptr) return -errno;
        while (const dirent* entry = ::readdir(directory)) {
            if (std::strcmp(entry->d_name, kRemovedFiles) == 0) continue;
            if (fill(buffer, entry->d_name, nullptr, 0, fuse_fill_dir_flags{}) != 0) break;
        }
        ::closedir(directory);
        return 0;
    }
    static int opendir(const char* path, fuse_file_info* info) {
        info->fh = reinterpret_cast<std::uint64_t>(new Handle{FileDescriptor(), inside(path)});
        return 0;
    }
    static int releasedir(const char*, fuse_file_info* info) {
        delete &handle_of(info);
        return 0;
    }
    static int fsyncdir(const char*, int, fuse_file_info* info) {
        const std::string& path = handle_of(info).path;
        const FaultEffect effect = fs().rules_.effect_on(DiskOp::kSync, path);
        wait_for(effect.delay_ms);
        if (effect.error != 0) return -effect.error;
        const std::lock_guard lock(fs().mutex_);
        fs().undo_.directory_synced(path);
        return 0;
    }

    // --- files ---

    // The backing is always readable: what is overwritten must be known.
    static int open_handle(const char* path, int flags, mode_t mode, fuse_file_info* info) {
        FileDescriptor file(::openat(root(), at(path), flags | O_CLOEXEC, mode));
        if (!file.valid() && errno == EACCES && (flags & O_ACCMODE) == O_RDWR)
            file = FileDescriptor(
                ::openat(root(), at(path), (flags & ~O_ACCMODE) | O_RDONLY | O_CLOEXEC, mode));
        if (!file.valid()) return -errno;
        info->fh = reinterpret_cast<std::uint64_t>(new Handle{std::move(file), inside(path)});
        return 0;
    }
    static int create(const char* path, mode_t mode, fuse_file_info* info) {
        const std::lock_guard lock(fs().mutex_);
        const int flags = (info->flags & ~kDropped) | O_RDWR | O_CREAT;
        struct stat facts {};
        const bool is_new = ::fstatat(root(), at(path), &facts, AT_SYMLINK_NOFOLLOW) != 0;
        if (!is_new && (info->flags & O_EXCL) != 0) return -EEXIST;
        const int opened = open_handle(path, flags, mode, info);
        if (opened == 0 && is_new) fs().undo_.created(inside(path), false);
        return opened;
    }
    static int open(const char* path, fuse_file_info* info) {
        const std::lock_guard lock(fs().mutex_);
        const int opened = open_handle(path, (info->flags & ~kDropped) | O_RDWR, 0, info);
        if (opened != 0 || (info->flags & O_TRUNC) == 0) return opened;
        return resize(handle_of(info), 0);
    }
    static int release(const char*, fuse_file_info* info) {
        delete &handle_of(info);
        return 0;
    }

    static int resize(const Handle& handle, off_t size) {
        const int fd = handle.file.get();
        const Status kept =
            fs().undo_.before_resize(fd, handle.path, static_cast<std::uint64_t>(size));
        if (!kept) return result_of(kept);
        return result_of(::ftruncate(fd, size));
    }
    static int truncate(const char* path, off_t size, fuse_file_info* info) {
        const std::lock_guard lock(fs().mutex_);
        if (info != nullptr) return resize(handle_of(info), size);
        const Handle own{FileDescriptor(::openat(root(), at(path), O_RDWR | O_CLOEXEC)),
                         inside(path)};
        return own.file.valid() ? resize(own, size) : -errno;
    }
    static int fallocate(const char*, int mode, off_t offset, off_t size, fuse_file_info* info) {
        const Handle& handle = handle_of(info);
        const FaultEffect effect = fs().rules_.effect_on(DiskOp::kWrite, handle.path);
        wait_for(effect.delay_ms);
        if (effect.error != 0) return -effect.error;
        const std::lock_guard lock(fs().mutex_);
        const Status kept = fs().undo_.before_write(handle.file.get(), handle.path,
                                                    static_cast<std::uint64_t>(offset),
                                                    static_cast<std::uint64_t>(size));
        if (!kept) return result_of(kept);
        return result_of(::fallocate(handle.file.get(), mode, offset, size));
    }

    static int read(const char*, char* buffer, size_t size, off_t offset, fuse_file_info* info) {
        const Handle& handle = handle_of(info);
        const FaultEffect effect = fs().rules_.effect_on(DiskOp::kRead, handle.path);
        wait_for(effect.delay_ms);
        if (effect.error != 0) return -effect.error;
        const ssize_t got = ::pread(handle.file.get(), buffer, size, offset);
        if (got < 0) return -errno;
        if (effect.flips && got > 0) buffer[got / 2] = static_cast<char>(buffer[got / 2] ^ 0x10);
        return static_cast<int>(got);
    }

    static int write(const char*, const char* data, size_t size, off_t offset,
                     fuse_file_info* info) {
        const Handle& handle = handle_of(info);
        const int fd = handle.file.get();
        FaultEffect effect = fs().rules_.effect_on(DiskOp::kWrite, handle.path);
        wait_for(effect.delay_ms);
        if (effect.error != 0) return -effect.error;
        // The kernel says so also of one write with RWF_DSYNC, and may not ask for a sync then.
        const bool durable = (info->flags & O_DSYNC) != 0;
        if (durable) effect = fs().rules_.effect_on(DiskOp::kSync, handle.path);
        if (durable) wait_for(effect.delay_ms);
        const std::lock_guard lock(fs().mutex_);
        const auto at = static_cast<std::uint64_t>(offset);
        const Status kept = fs().undo_.before_write(fd, handle.path, at, size);
        if (!kept) return result_of(kept);
        const ssize_t written = ::pwrite(fd, data, size, offset);
        if (written < 0) return -errno;
        if (effect.error != 0) {
            fs().undo_.sync_failed(fd);
            return -effect.error;
        }
        if (durable) fs().undo_.written_durably(fd, at, static_cast<std::uint64_t>(written));
        return static_cast<int>(written);
    }

    // After fsync and fdatasync, and after most writes with O_DSYNC or RWF_DSYNC, too.
    static int fsync(const char*, int, fuse_file_info* info) {
        const Handle& handle = handle_of(info);
        const FaultEffect effect = fs().rules_.effect_on(DiskOp::kSync, handle.path);
        wait_for(effect.delay_ms);
        const std::lock_guard lock(fs().mutex_);
        if (effect.error != 0) {
            fs().undo_.sync_failed(handle.file.get());
            return -effect.error;
        }
        fs().undo_.synced(handle.file.get());
        return 0;
    }
};

const fuse_operations& fault_fs_operations() {
    static const fuse_operations operations = [] {
        fuse_operations calls{};
        calls.init = FaultFsCalls::init;
        calls.getattr = FaultFsCalls::getattr;
        calls.mkdir = FaultFsCalls::mkdir;
        calls.unlink = FaultFsCalls::unlink;
        calls.rmdir = FaultFsCalls::rmdir;
        calls.rename = FaultFsCalls::rename;
        calls.chmod = FaultFsCalls::chmod;
        calls.utimens = FaultFsCalls::utimens;
        calls.statfs = FaultFsCalls::statfs;
        calls.readdir = FaultFsCalls::readdir;
        calls.opendir = FaultFsCalls::opendir;
        calls.releasedir = FaultFsCalls::releasedir;
        calls.fsyncdir = FaultFsCalls::fsyncdir;
        calls.create = FaultFsCalls::create;
        calls.open = FaultFsCalls::open;
        calls.release = FaultFsCalls::release;
        calls.truncate = FaultFsCalls::truncate;
        calls.fallocate = FaultFsCalls::fallocate;
        calls.read = FaultFsCalls::read;
        calls.write = FaultFsCalls::write;
        calls.fsync = FaultFsCalls::fsync;
        return calls;
    }();
    return operations;
}

}  // namespace walrus::harness
