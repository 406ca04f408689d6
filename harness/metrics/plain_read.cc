#include "harness/metrics/plain_read.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/parallel.h"
#include "walrus/base/aligned_buffer.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kReadBytes = 1 << 20;
constexpr std::uint32_t kDepth = 4;
constexpr std::uint64_t kLeastFileBytes = 4096;  // Smaller ones hold no records.

std::vector<std::string> record_files(const std::string& directory) {
    std::vector<std::string> paths;
    for (const auto& [path, size] : files_below(directory))
        if (size >= kLeastFileBytes) paths.push_back(path);
    return paths;
}

struct Piece {
    int fd;
    std::uint64_t position;
    std::size_t length;
    const std::string* path;
};

// Only what was written: space that was merely allocated reads as zeros without touching the disk,
// and would flatter the plain side.
void add_written_pieces(int fd, const std::string& path, std::vector<Piece>& pieces) {
    for (off_t end = 0;;) {
        const off_t begin = ::lseek(fd, end, SEEK_DATA);
        if (begin < 0) return;
        end = ::lseek(fd, begin, SEEK_HOLE);
        constexpr auto kRead = static_cast<off_t>(kReadBytes);
        for (off_t at = begin; at < end; at += kRead) {
            const auto length = static_cast<std::size_t>(std::min(kRead, end - at));
            pieces.push_back({fd, static_cast<std::uint64_t>(at), length, &path});
        }
    }
}

}  // namespace

Result<PlainRead> read_files_plainly(const std::string& directory, PacedClock& clock) {
    const std::vector<std::string> paths = record_files(directory);
    std::vector<FileDescriptor> files;
    std::vector<Piece> pieces;
    for (const std::string& path : paths) {
        auto fd = open_file(path, O_RDONLY | O_DIRECT);
        if (!fd) return std::move(fd).error();
        add_written_pieces(fd->get(), path, pieces);
        files.push_back(std::move(*fd));
    }
    std::atomic<std::uint64_t> bytes{0};
    const std::uint64_t begin_ns = clock.monotonic_ns();
    WALRUS_RETURN_IF_ERROR(run_in_parallel(pieces.size(), kDepth, [&](std::uint64_t at) -> Status {
        thread_local AlignedBuffer buffer(kReadBytes);
        const Piece& piece = pieces[at];
        const ssize_t got = ::pread(piece.fd, buffer.data(), align_up(piece.length, 4096),
                                    static_cast<off_t>(piece.position));
        if (got < 0) return os_error("read", *piece.path, errno);
        bytes += static_cast<std::uint64_t>(got);
        return {};
    }));
    return PlainRead{.bytes = bytes, .elapsed_ns = clock.monotonic_ns() - begin_ns};
}

void drop_open_files(std::span<const pid_t> processes, const std::string& directory) {
    std::vector<std::string> paths = record_files(directory);
    for (const pid_t pid : processes) {
        std::error_code error;
        for (std::filesystem::directory_iterator
                 entry("/proc/" + std::to_string(pid) + "/fd", error),
             end;
             entry != end; entry.increment(error)) {
            if (entry->is_regular_file(error)) paths.push_back(entry->path());
        }
    }
    for (const std::string& path : paths) {
        auto fd = open_file(path, O_RDONLY);
        if (!fd) continue;
        ::fdatasync(fd->get());
        ::posix_fadvise(fd->get(), 0, 0, POSIX_FADV_DONTNEED);
    }
}

std::string drop_cached_files(const std::string& directory) {
    drop_open_files({}, directory);
    auto control = open_file("/proc/sys/vm/drop_caches", O_WRONLY);
    if (control && ::write(control->get(), "3\n", 2) == 2) {
        return "all caches of the machine dropped";
    }
    return "the system's files dropped from the page cache (fadvise)";
}

}  // namespace walrus::harness
