#include "walrus/node/config/file_watcher.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <system_error>
#include <utility>

namespace walrus::node {
namespace {

// The kernel denies a read lease while a writer has the file open.  It gives this answer only to
// the file's owner.  Network file systems deny leases for other reasons too.
bool is_open_for_writing(int descriptor) {
    constexpr std::array<std::uint32_t, 3> kNfsAndSmb = {0x6969, 0xFF53'4D42, 0xFE53'4D42};
    struct statfs volume {};
    if (::fstatfs(descriptor, &volume) != 0 ||
        std::ranges::count(kNfsAndSmb, static_cast<std::uint32_t>(volume.f_type)) > 0)
        return false;
    ::fcntl(descriptor, F_SETSIG, SIGURG);  // By default, this signal is ignored.
    if (::fcntl(descriptor, F_SETLEASE, F_RDLCK) != 0) return errno == EAGAIN;
    ::fcntl(descriptor, F_SETLEASE, F_UNLCK);
    return false;
}

// A new file can reuse the inode number of a deleted one, so the identity has the time of creation
// too.  It has no device number, which can change with a reboot.
std::string identity_of(int descriptor) {
    struct statx status {};
    if (::statx(descriptor, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &status) != 0) return "";
    if ((status.stx_mask & STATX_BTIME) == 0) status.stx_btime = {};
    return fmt::format("inode {} created {}.{:09}", std::uint64_t{status.stx_ino},
                       std::int64_t{status.stx_btime.tv_sec},
                       std::uint32_t{status.stx_btime.tv_nsec});
}

}  // namespace

WatchedFile read_watched_file(const std::string& path) {
    const auto unreadable = [] {
        return "cannot be read: " + std::generic_category().message(errno);
    };
    struct stat status {};
    if (::stat(path.c_str(), &status) != 0) return {.problem = unreadable()};
    if (S_ISCHR(status.st_mode)) return {};  // Such as /dev/null.
    if (!S_ISREG(status.st_mode)) return {.problem = "is not a regular file"};
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (descriptor < 0) return {.problem = unreadable()};
    WatchedFile file{.identity = identity_of(descriptor)};
    if (is_open_for_writing(descriptor)) file.problem = "is still open for writing";
    std::array<char, 16 << 10> buffer{};
    ssize_t size = 0;
    while ((size = ::read(descriptor, buffer.data(), buffer.size())) > 0)
        file.content.append(buffer.data(), static_cast<std::size_t>(size));
    if (size < 0) file.problem = unreadable();
    ::close(descriptor);
    return file;
}

WatchedFiles read_watched_files(const std::vector<std::string>& paths) {
    WatchedFiles files;
    for (const std::string& path : paths)
        if (!path.empty() && !files.contains(path)) files[path] = read_watched_file(path);
    return files;
}

FileWatcher::FileWatcher(Parts parts)
    : parts_(std::move(parts)), loaded_(read_watched_files(parts_.paths())) {
    if (parts_.interval_ms != 0) poll_later();
}

FileWatcher::~FileWatcher() {
    *is_alive_ = false;
    parts_.loop.cancel(timer_);
}

Status FileWatcher::reload_now() {
    WatchedFiles files = read_watched_files(parts_.paths());
    Status status = parts_.load();
    if (status)
        set_loaded(std::move(files));
    else
        problem_ = status.error().message;
    return status;
}

void FileWatcher::set_loaded(WatchedFiles files) {
    loaded_ = std::move(files);
    previous_.clear();
    problem_.clear();
}

void FileWatcher::poll_later() {
    timer_ = parts_.loop.after_ms(parts_.interval_ms, [this] {
        timer_ = 0;
        if (loaded_.empty()) return poll_later();
        parts_.run_elsewhere(
            [this, is_alive = is_alive_, &loop = parts_.loop, paths = parts_.paths()] {
                loop.post([this, is_alive, files = read_watched_files(paths)]() mutable {
                    if (!*is_alive) return;
                    compare(std::move(files));
                    poll_later();
                });
            });
    });
}

void FileWatcher::compare(WatchedFiles files) {
    if (files != previous_) {
        previous_ = std::move(files);
        return;
    }
    if (files == loaded_ && problem_.empty()) return;
    const Status status = files == loaded_ ? Status() : parts_.load();
    if (status) loaded_ = std::move(files);
    const std::string problem = status ? "" : status.error().message;
    if (std::exchange(problem_, problem) != problem || status) parts_.on_result(status);
}

}  // namespace walrus::node
