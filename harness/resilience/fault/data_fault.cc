#include "harness/resilience/fault/data_fault.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <optional>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"
#include "harness/resilience/faultfs/private_mounts.h"
#include "harness/workload/payload.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kPieceBytes = 1 << 20;
constexpr std::uint64_t kLargestDisk = std::uint64_t{8} << 30;
// The bit that is flipped: in the middle of the body's first bytes.
constexpr std::size_t kFlippedAt = kPayloadHeaderBytes + 3;

// Calls `visit` with the position and the sequence number of each record in the file that has the
// run and the writer of `record`.
template <class Visit>
void find_records(int file, const RecordBytes& record, const Visit& visit) {
    // A header starts with these bytes in all records of the run and the writer.
    constexpr std::size_t kCommonBytes = 12;
    std::array<std::byte, kPayloadHeaderBytes> sample{};
    seal_payload(sample, {.writer = record.writer, .run_id = record.run_id});
    std::vector<std::byte> piece(kPieceBytes + kFlippedAt);
    for (std::uint64_t position = 0;; position += kPieceBytes) {
        const ssize_t got = ::pread(file, piece.data(), piece.size(), static_cast<off_t>(position));
        if (got <= static_cast<ssize_t>(kFlippedAt)) return;
        const std::size_t starts = static_cast<std::size_t>(got) - kFlippedAt;
        for (std::size_t at = 0; at < starts; ++at) {
            // Several times as fast as std::search, and a node has hundreds of megabytes.
            const void* found =
                ::memmem(&piece[at], starts - at - 1 + kCommonBytes, sample.data(), kCommonBytes);
            if (found == nullptr) break;
            at = static_cast<std::size_t>(static_cast<const std::byte*>(found) - piece.data());
            RecordIdentity identity;
            identify_payload(Bytes(piece).subspan(at), identity);
            visit(position + at, identity.sequence);
        }
    }
}

// Flips the bit in one file; returns where, one position per copy.
Result<std::vector<std::uint64_t>> flip_in_file(const std::string& path,
                                                const RecordBytes& record) {
    std::vector<std::uint64_t> places;
    auto file = open_file(path, O_RDONLY);
    if (!file && file.error().code == Errc::kNotFound) return places;
    if (!file) return file.error();
    find_records(file->get(), record, [&](std::uint64_t position, std::uint64_t sequence) {
        if (sequence == record.sequence) places.push_back(position + kFlippedAt);
    });
    if (places.empty()) return places;
    const auto output = open_file(path, O_WRONLY | O_DSYNC);
    if (!output) return output.error();
    for (const std::uint64_t place : places) {
        const auto read_byte = [&](std::byte& value) {
            return ::pread(file->get(), &value, 1, static_cast<off_t>(place)) == 1;
        };
        std::byte flipped{};
        if (!read_byte(flipped)) return os_error("read", path, errno);
        flipped ^= std::byte{0x10};
        WALRUS_RETURN_IF_ERROR(write_all_at(output->get(), Bytes(&flipped, 1), place, path));
        if (std::byte stored{}; !read_byte(stored) || stored != flipped) {
            return Error{Errc::kIo,
                         fmt::format("{}: the bit at {} did not stay flipped", path, place)};
        }
    }
    return places;
}

// Removes the entries of `directory`, or with `keeps_entries` only their contents.
Status empty_directory(const fs::path& directory, bool keeps_entries) {
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(directory, error)) {
        if (keeps_entries) {
            WALRUS_RETURN_IF_ERROR(empty_directory(entry.path(), false));
            continue;
        }
        fs::remove_all(entry.path(), error);
        if (error) return os_error("remove", entry.path(), error.value());
    }
    if (keeps_entries || fs::is_empty(directory, error)) return {};
    return os_error("empty", directory, error.value());
}

}  // namespace

Result<std::string> wipe_directory(const std::string& directory, bool holds_disks) {
    const std::size_t files = files_below(directory).size();
    const std::uint64_t bytes = stored_bytes(directory);
    if (files == 0) return Error{Errc::kNotFound, directory + ": the directory is empty"};
    WALRUS_RETURN_IF_ERROR(empty_directory(directory, holds_disks));
    return fmt::format("deleted {} files with {}", files, format_bytes(bytes));
}

std::uint64_t stored_bytes(const std::string& directory) {
    std::uint64_t bytes = 0;
    for (const auto& [path, size] : files_below(directory)) bytes += size;
    return bytes;
}

RecordBytes nearest_stored_record(const std::string& directory, RecordBytes record) {
    std::optional<std::uint64_t> nearest;
    for (const auto& [path, size] : files_below(directory)) {
        const auto file = open_file(path, O_RDONLY);
        if (!file) continue;
        find_records(file->get(), record, [&](std::uint64_t, std::uint64_t sequence) {
            if (sequence <= record.sequence) nearest = std::max(nearest.value_or(0), sequence);
        });
        if (nearest == record.sequence) break;
    }
    record.sequence = nearest.value_or(record.sequence);
    return record;
}

Result<std::string> flip_bit_of_record(const std::string& directory, const RecordBytes& record) {
    std::vector<std::string> where;
    for (const auto& [path, size] : files_below(directory)) {
        const auto places = flip_in_file(path, record);
        if (!places) return places.error();
        for (const std::uint64_t place : *places) {
            where.push_back(
                fmt::format("{}:{}", fs::path(path).lexically_relative(directory).string(), place));
        }
    }
    const std::string name = fmt::format("writer {} record {}", record.writer, record.sequence);
    if (where.empty()) {
        return Error{Errc::kNotFound, fmt::format("{}: no file holds {}", directory, name)};
    }
    return fmt::format("flipped one bit of {} at {}", name, fmt::join(where, ", "));
}

Result<Ballast> Ballast::fill(const std::string& directory) {
    struct statvfs before {};
    if (::statvfs(directory.c_str(), &before) != 0) return os_error("inspect", directory, errno);
    if (before.f_blocks * before.f_frsize > kLargestDisk) {
        return Error{Errc::kUnsupported, directory +
                                             ": is on a large disk, which the harness will not "
                                             "fill; set disk = ... in the scenario"};
    }
    const std::string path = directory + "/walrus-harness-ballast";
    auto file = open_file(path, O_WRONLY | O_CREAT | O_TRUNC);
    if (!file) return std::move(file).error();
    Ballast ballast(path);
    const std::vector<std::byte> piece(kPieceBytes, std::byte{0x5a});
    std::uint64_t size = 0;
    for (std::size_t bytes = piece.size(); bytes >= 1024;) {
        const Status written = write_all_at(file->get(), Bytes(piece).first(bytes), size, path);
        if (written) {
            size += bytes;
        } else if (written.error().code == Errc::kNoSpace) {
            bytes /= 4;  // The last corner, too.
        } else {
            return written.error();
        }
    }
    struct statvfs after {};
    if (::statvfs(directory.c_str(), &after) != 0) return os_error("inspect", directory, errno);
    ballast.what_ = fmt::format("wrote {} of filler, {} left", format_bytes(size),
                                format_bytes(after.f_bavail * after.f_frsize));
    return ballast;
}

Result<std::string> Ballast::release() {
    if (path_.empty()) return std::string("it was released before");
    const std::string path = std::exchange(path_, "");
    if (::unlink(path.c_str()) != 0) return os_error("remove", path, errno);
    struct statvfs now {};
    const std::string directory = fs::path(path).parent_path();
    if (::statvfs(directory.c_str(), &now) != 0) return os_error("inspect", directory, errno);
    return fmt::format("{} are free again", format_bytes(now.f_bavail * now.f_frsize));
}

Status mount_private_disk(const std::string& directory, std::uint64_t size_bytes) {
    WALRUS_RETURN_IF_ERROR(enter_private_mounts());
    const std::string options = fmt::format("size={},mode=0700", size_bytes);
    if (::mount("walrus-harness", directory.c_str(), "tmpfs", MS_NOSUID | MS_NODEV,
                options.c_str()) == 0) {
        return {};
    }
    return Error{Errc::kUnsupported,
                 "cannot create a private disk: " + os_error("mount", directory, errno).message};
}

}  // namespace walrus::harness
