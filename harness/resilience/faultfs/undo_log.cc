#include "harness/resilience/faultfs/undo_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <iterator>

namespace walrus::harness {
namespace {

std::uint64_t size_of(int fd) {
    struct stat facts {};
    return ::fstat(fd, &facts) == 0 ? static_cast<std::uint64_t>(facts.st_size) : 0;
}

Status write_back(int fd, const std::byte* from, std::uint64_t size, std::uint64_t offset) {
    while (size > 0) {
        const ssize_t written = ::pwrite(fd, from, size, static_cast<off_t>(offset));
        if (written <= 0) return os_error("restore", "a block", errno);
        from += written;
        offset += static_cast<std::uint64_t>(written);
        size -= static_cast<std::uint64_t>(written);
    }
    return {};
}

bool has_content(int fd, Bytes expected, std::uint64_t offset) {
    std::vector<std::byte> present(expected.size());
    const ssize_t got = ::pread(fd, present.data(), present.size(), static_cast<off_t>(offset));
    return got == std::ssize(present) && std::ranges::equal(present, expected);
}

// Returns the parts of [begin, end) that are not holes.
std::vector<ByteRange> data_ranges(int fd, std::uint64_t begin, std::uint64_t end) {
    std::vector<ByteRange> ranges;
    while (begin < end) {
        const off_t data = ::lseek(fd, static_cast<off_t>(begin), SEEK_DATA);
        const off_t hole = data < 0 ? -1 : ::lseek(fd, data, SEEK_HOLE);
        if (hole < 0) break;
        begin = static_cast<std::uint64_t>(hole);
        ranges.push_back({static_cast<std::uint64_t>(data), begin});
    }
    return ranges;
}

// Sorts the ranges, and joins those that touch.
std::vector<ByteRange> joined_ranges(std::vector<ByteRange> ranges) {
    std::ranges::sort(ranges, {}, &ByteRange::begin);
    std::vector<ByteRange> joined;
    for (const ByteRange& range : ranges) {
        if (joined.empty() || range.begin > joined.back().end) joined.push_back(range);
        joined.back().end = std::max(joined.back().end, range.end);
    }
    return joined;
}

}  // namespace

std::string PowerCut::path_of(int fd, const std::string& known) const {
    std::error_code error;
    const std::string path =
        std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd), error);
    const bool is_removed = path.find(kTrashDirectory) != path.npos || path.ends_with(" (deleted)");
    if (error || is_removed || root.empty() || !is_below(path, root)) return known;
    return path.substr(std::min(path.size(), root.size() + 1));
}

bool is_below(const std::string& path, const std::string& below) {
    if (below.empty() || path == below) return true;
    return path.size() > below.size() && path.starts_with(below) && path[below.size()] == '/';
}

std::string parent_of(const std::string& path) {
    const auto slash = path.rfind('/');
    return slash == std::string::npos ? "" : path.substr(0, slash);
}

// --- content ---

Result<UndoLog::FileState*> UndoLog::state_of(int fd, const std::string& path) {
    struct stat facts {};
    if (::fstat(fd, &facts) != 0) return os_error("inspect", path, errno);
    const auto [at, is_new] = files_.try_emplace({facts.st_dev, facts.st_ino});
    FileState& state = at->second;
    state.path = path;
    if (is_new) {
        // A descriptor of its own: it is needed after the file was closed, renamed or removed.
        state.file = FileDescriptor(::fcntl(fd, F_DUPFD_CLOEXEC, 0));
        state.durable_size = static_cast<std::uint64_t>(facts.st_size);
    }
    return &state;
}

Status UndoLog::before_write(int fd, const std::string& path, std::uint64_t offset,
                             std::uint64_t size) {
    const auto state = state_of(fd, path);
    if (!state) return state.error();
    // A block whose sync failed is dirty again, so the next sync makes it durable.
    Blocks& doomed = (*state)->doomed;
    for (auto at = doomed.lower_bound(offset / kUndoBlock);
         size > 0 && at != doomed.end() && at->first * kUndoBlock < offset + size;) {
        auto block = doomed.extract(at++);
        if (block.key() * kUndoBlock >= (*state)->durable_size) continue;
        (*state)->blocks.insert(std::move(block));
    }
    // What is behind the durable end comes back as nothing.
    const std::uint64_t end = std::min(offset + size, (*state)->durable_size);
    for (std::uint64_t block = offset / kUndoBlock; block * kUndoBlock < end; ++block) {
        const auto [at, is_new] = (*state)->blocks.try_emplace(block);
        if (!is_new) continue;
        at->second.resize(std::min(kUndoBlock, (*state)->durable_size - block * kUndoBlock));
        const ssize_t got = ::pread(fd, at->second.data(), at->second.size(),
                                    static_cast<off_t>(block * kUndoBlock));
        if (got < 0) return os_error("read", path, errno);
    }
    return {};
}

Status UndoLog::before_resize(int fd, const std::string& path, std::uint64_t size) {
    const std::uint64_t before = size_of(fd);
    if (size < before) return before_write(fd, path, size, before - size);
    return before_write(fd, path, before, 0);
}

void UndoLog::synced(int fd) {
    struct stat facts {};
    if (::fstat(fd, &facts) != 0) return;
    const auto found = files_.find({facts.st_dev, facts.st_ino});
    if (found == files_.end()) return;
    FileState& state = found->second;
    state.blocks.clear();
    state.allocated_size = 0;
    state.durable_size = static_cast<std::uint64_t>(facts.st_size);
    if (state.doomed.empty()) files_.erase(found);
}

void UndoLog::sync_failed(int fd) {
    struct stat facts {};
    if (::fstat(fd, &facts) != 0) return;
    const auto found = files_.find({facts.st_dev, facts.st_ino});
    if (found == files_.end()) return;
    FileState& state = found->second;
    state.doomed.merge(state.blocks);  // An older content of the same block stays.
    state.blocks.clear();
    // What was appended is doomed, too: nothing is what it was.
    const std::uint64_t end = static_cast<std::uint64_t>(facts.st_size);
    for (std::uint64_t block = (state.durable_size + kUndoBlock - 1) / kUndoBlock;
         block * kUndoBlock < end; ++block) {
        const std::uint64_t size = std::min(kUndoBlock, end - block * kUndoBlock);
        state.doomed.try_emplace(block, std::vector<std::byte>(size));
    }
}

UndoLog::FileState* UndoLog::known_state(int fd) {
    struct stat facts {};
    if (::fstat(fd, &facts) != 0) return nullptr;
    const auto found = files_.find({facts.st_dev, facts.st_ino});
    return found == files_.end() ? nullptr : &found->second;
}

void UndoLog::allocated(int fd) {
    if (FileState* const state = known_state(fd)) state->allocated_size = size_of(fd);
}

void UndoLog::range_synced(int fd, std::uint64_t offset, std::uint64_t size) {
    FileState* const state = known_state(fd);
    if (state == nullptr) return;
    Blocks& blocks = state->blocks;
    blocks.erase(blocks.lower_bound(offset / kUndoBlock),
                 blocks.lower_bound((offset + size + kUndoBlock - 1) / kUndoBlock));
}

bool UndoLog::has_only_unsynced_content(int fd) {
    const FileState* const state = known_state(fd);
    return state != nullptr && !state->blocks.empty() && size_of(fd) == state->durable_size;
}

bool UndoLog::has_unsynced_size(int fd) {
    const FileState* const state = known_state(fd);
    return state != nullptr && size_of(fd) != state->durable_size;
}

void UndoLog::written_durably(int fd, std::uint64_t offset, std::uint64_t size) {
    FileState* state = known_state(fd);
    if (state == nullptr || size == 0) return;
    const std::uint64_t end = offset + size;
    if (end == size_of(fd)) state->allocated_size = 0;
    if (end > state->durable_size) {
        // What lies between the durable end and here is part of the file now, and nothing yet.
        for (std::uint64_t block = (state->durable_size + kUndoBlock - 1) / kUndoBlock;
             (block + 1) * kUndoBlock <= offset; ++block) {
            state->blocks.try_emplace(block, std::vector<std::byte>(kUndoBlock));
        }
        state->durable_size = end;
    } else if (end == size_of(fd)) {
        // An append makes the size durable, and with it an earlier truncation.
        state->blocks.erase(state->blocks.lower_bound(end / kUndoBlock), state->blocks.end());
        state->durable_size = end;
    }
    for (std::uint64_t block = offset / kUndoBlock; block * kUndoBlock < end; ++block) {
        state->blocks.erase(block);
        state->doomed.erase(block);
    }
    const bool whole = state->blocks.empty() && state->doomed.empty();
    if (whole && size_of(fd) == state->durable_size) synced(fd);
}

std::uint64_t UndoLog::unsynced_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, state] : files_) {
        bytes += (state.blocks.size() + state.doomed.size()) * kUndoBlock;
        const std::uint64_t now = size_of(state.file.get());
        bytes += now > state.durable_size ? now - state.durable_size : 0;
    }
    return bytes;
}

void UndoLog::tree_synced(const std::string& below, bool succeeded) {
    for (auto at = files_.begin(); at != files_.end();) {
        const FileState& state = (at++)->second;  // synced() may erase this element.
        if (!is_below(state.path, below)) continue;
        if (succeeded) {
            synced(state.file.get());
        } else {
            sync_failed(state.file.get());
        }
    }
}

void UndoLog::moved(InodeId id, const std::string& path) {
    if (const auto found = files_.find(id); found != files_.end()) found->second.path = path;
}

// --- the power cut ---

void UndoLog::cut_file(InodeId id, FileState& state, const PowerCut& plan, Random& random,
                       PowerCutReport& report) {
    const int fd = state.file.get();
    const std::uint64_t now = size_of(fd);
    std::vector<ByteRange> discarded;
    // Bytes past the present end were truncated, and come back instead of being lost.
    const auto discard = [&](std::uint64_t at, std::uint64_t size) {
        if (at < now) discarded.push_back({at, std::min(now, at + size)});
    };
    std::uint64_t end = state.durable_size;
    const auto note = [&](const Status& status) {
        if (!status) report.problems.push_back(state.path + ": " + status.error().message);
    };
    const auto survives = [&] { return plan.torn_bytes > 0 && random.below(2) == 0; };
    const std::uint64_t sector = plan.torn_bytes == 0 ? kUndoBlock : plan.torn_bytes;
    if (plan.torn_bytes > 0 && now > end) {
        // The size is one of those that it had on the way; behind it some sectors never came.
        // ext4 extends a file by whole blocks, each of which has its data or reads as zeros.
        const std::uint64_t unit = plan.model == DiskModel::kExt4 ? kUndoBlock : sector;
        const std::uint64_t first = end / unit;
        end = std::max(end, (first + random.below(now / unit - first + 1)) * unit);
        const std::vector<std::byte> nothing(unit);
        for (std::uint64_t at = state.durable_size; at < end; at += unit - at % unit) {
            const std::uint64_t size = unit - at % unit;
            if (survives()) {
                report.kept += size;
            } else {
                note(write_back(fd, nothing.data(), size, at));
                discard(at, size);
            }
        }
    }
    for (const ByteRange& range : data_ranges(fd, end, now)) discarded.push_back(range);
    if (now != end && ::ftruncate(fd, static_cast<off_t>(end)) != 0)
        note(os_error("resize", state.path, errno));
    for (const auto& [block, content] : state.blocks) {
        for (std::uint64_t at = 0; at < content.size(); at += sector) {
            const std::uint64_t size = std::min(sector, content.size() - at);
            if (has_content(fd, Bytes(content).subspan(at, size), block * kUndoBlock + at))
                continue;
            if (survives()) {
                report.kept += size;
                continue;
            }
            note(write_back(fd, content.data() + at, size, block * kUndoBlock + at));
            discard(block * kUndoBlock + at, size);
        }
    }
    for (const auto& [block, content] : state.doomed) {
        const std::uint64_t at = block * kUndoBlock;
        if (at >= end) continue;
        note(write_back(fd, content.data(), std::min<std::uint64_t>(content.size(), end - at), at));
        discard(at, content.size());
    }
    if (state.allocated_size > end) {
        end = state.allocated_size;
        if (::ftruncate(fd, static_cast<off_t>(end)) != 0)
            note(os_error("resize", state.path, errno));
    }
    if (discarded.empty() && now == end) return;
    report.files.push_back({id,
                            {.path = plan.path_of(fd, state.path),
                             .size_before = now,
                             .size_after = end,
                             .discarded = joined_ranges(std::move(discarded)),
                             .had_failed_sync = !state.doomed.empty(),
                             .was_removed = !plan.root.empty() && plan.path_of(fd, "").empty()}});
}

void UndoLog::cut(const PowerCut& plan, Random& random, PowerCutReport& report) {
    for (auto at = files_.begin(); at != files_.end();) {
        const bool ours = is_below(at->second.path, plan.below);
        if (ours) cut_file(at->first, at->second, plan, random, report);
        at = ours ? files_.erase(at) : std::next(at);
    }
}

}  // namespace walrus::harness
