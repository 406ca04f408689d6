#include "harness/resilience/faultfs/undo_log.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <iterator>
#include <ranges>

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

}  // namespace

bool is_below(const std::string& path, const std::string& below) {
    if (below.empty() || path == below) return true;
    return path.size() > below.size() && path.starts_with(below) && path[below.size()] == '/';
}

std::string parent_of(const std::string& path) {
    const auto slash = path.rfind('/');
    return slash == std::string::npos ? "" : path.substr(0, slash);
}

Status UndoLog::open() {
    if (::mkdirat(root_, kRemovedFiles, 0700) == 0 || errno == EEXIST) return {};
    return os_error("make", kRemovedFiles, errno);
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
    // Written again since, and durable now.
    for (const auto& [block, content] : state.blocks) state.doomed.erase(block);
    state.blocks.clear();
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

void UndoLog::written_durably(int fd, std::uint64_t offset, std::uint64_t size) {
    FileState* state = known_state(fd);
    if (state == nullptr || size == 0) return;
    const std::uint64_t end = offset + size;
    if (end > state->durable_size) {
        // What lies between the durable end and here is part of the file now, and nothing yet.
        for (std::uint64_t block = (state->durable_size + kUndoBlock - 1) / kUndoBlock;
             (block + 1) * kUndoBlock <= offset; ++block) {
            state->blocks.try_emplace(block, std::vector<std::byte>(kUndoBlock));
        }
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

// --- names ---

void UndoLog::created(const std::string& path, bool directory) {
    entries_.push_back({directory ? Entry::Kind::kMade : Entry::Kind::kCreated, path, "", ""});
}

Result<std::string> UndoLog::set_aside(const std::string& path) {
    std::string aside = fmt::format("{}/{}", kRemovedFiles, next_aside_++);
    if (::renameat(root_, path.c_str(), root_, aside.c_str()) == 0) return aside;
    return os_error("remove", path, errno);
}

Status UndoLog::remove_file(const std::string& path) {
    auto kept = set_aside(path);
    if (!kept) return std::move(kept).error();
    entries_.push_back({Entry::Kind::kRemoved, path, "", std::move(*kept)});
    return {};
}

Status UndoLog::remove_directory(const std::string& path) {
    if (::unlinkat(root_, path.c_str(), AT_REMOVEDIR) != 0) return os_error("remove", path, errno);
    entries_.push_back({Entry::Kind::kUnmade, path, "", ""});
    return {};
}

Status UndoLog::rename(const std::string& from, const std::string& to) {
    std::string kept;
    struct stat facts {};
    const bool replaces = ::fstatat(root_, to.c_str(), &facts, AT_SYMLINK_NOFOLLOW) == 0;
    if (replaces && !S_ISDIR(facts.st_mode)) {
        auto aside = set_aside(to);
        if (!aside) return std::move(aside).error();
        kept = std::move(*aside);
    }
    if (::renameat(root_, from.c_str(), root_, to.c_str()) != 0) {
        const int cause = errno;
        if (!kept.empty()) ::renameat(root_, kept.c_str(), root_, to.c_str());
        return os_error("rename", from, cause);
    }
    entries_.push_back({Entry::Kind::kRenamed, from, to, std::move(kept)});
    return {};
}

void UndoLog::forget(const Entry& entry) {
    if (entry.kept.empty()) return;
    struct stat facts {};
    if (::fstatat(root_, entry.kept.c_str(), &facts, 0) == 0 && facts.st_nlink == 1)
        files_.erase({facts.st_dev, facts.st_ino});
    ::unlinkat(root_, entry.kept.c_str(), 0);
}

void UndoLog::directory_synced(const std::string& path) {
    // A name that is durable must have a durable history.  The entries are visited from the newest
    // to the oldest, and `sources` maps the earlier names of durable files to their present ones.
    std::map<std::string, std::string> sources;
    std::vector<Entry> remaining;
    for (Entry& entry : std::views::reverse(entries_)) {
        const bool is_rename = entry.kind == Entry::Kind::kRenamed;
        // A rename across directories is durable when the new name is.
        const std::string& name = is_rename ? entry.to : entry.path;
        const auto source = sources.extract(name);
        if (source || parent_of(name) == path) {
            if (is_rename) sources[entry.path] = source ? source.mapped() : entry.to;
            forget(entry);
            continue;
        }
        // The entry may lie in a directory whose rename has become durable.
        for (const auto& [before, now] : sources) {
            if (is_below(entry.path, before)) entry.path.replace(0, before.size(), now);
            if (is_below(entry.to, before)) entry.to.replace(0, before.size(), now);
        }
        remaining.push_back(std::move(entry));
    }
    entries_.assign(std::make_move_iterator(remaining.rbegin()),
                    std::make_move_iterator(remaining.rend()));
}

// --- the power cut ---

void UndoLog::put_back(const Entry& entry, PowerCutReport& report) {
    int failed = 0;
    switch (entry.kind) {
        case Entry::Kind::kCreated: failed = ::unlinkat(root_, entry.path.c_str(), 0); break;
        case Entry::Kind::kMade:
            failed = ::unlinkat(root_, entry.path.c_str(), AT_REMOVEDIR);
            // A name inside it is durable, so file systems keep the directory too.
            if (failed != 0 && errno == ENOTEMPTY) return;
            break;
        case Entry::Kind::kRemoved:
            failed = ::renameat(root_, entry.kept.c_str(), root_, entry.path.c_str());
            break;
        case Entry::Kind::kUnmade: failed = ::mkdirat(root_, entry.path.c_str(), 0755); break;
        case Entry::Kind::kRenamed:
            failed = ::renameat(root_, entry.to.c_str(), root_, entry.path.c_str());
            if (failed == 0 && !entry.kept.empty())
                failed = ::renameat(root_, entry.kept.c_str(), root_, entry.to.c_str());
            break;
    }
    if (failed != 0) report.problems.push_back(os_error("restore", entry.path, errno).message);
    ++report.entries;
}

void UndoLog::cut_entries(const PowerCut& plan, Random& random, PowerCutReport& report) {
    std::vector<Entry> ours;
    std::erase_if(entries_, [&](Entry& entry) {
        // The directory itself is its parent's: a node's own directory stays.
        if (entry.path == plan.below || !is_below(entry.path, plan.below)) return false;
        ours.push_back(std::move(entry));
        return true;
    });
    // File systems make names durable in order: some first part of them may have been.
    const std::uint64_t survive = plan.torn_bytes == 0 ? 0 : random.below(ours.size() + 1);
    for (std::size_t i = ours.size(); i-- > survive;) put_back(ours[i], report);
    for (std::size_t i = 0; i < survive; ++i) forget(ours[i]);
}

void UndoLog::cut_file(FileState& state, const PowerCut& plan, Random& random,
                       PowerCutReport& report) {
    const int fd = state.file.get();
    const std::uint64_t now = size_of(fd);
    const std::uint64_t lost_before = report.bytes;
    std::uint64_t end = state.durable_size;
    const auto note = [&](const Status& status) {
        if (!status) report.problems.push_back(state.path + ": " + status.error().message);
    };
    const auto survives = [&] { return plan.torn_bytes > 0 && random.below(2) == 0; };
    const std::uint64_t sector = plan.torn_bytes == 0 ? kUndoBlock : plan.torn_bytes;
    if (plan.torn_bytes > 0 && now > end) {
        // The size is one of those that it had on the way; behind it some sectors never came.
        const std::uint64_t sectors = (now - end) / sector;
        end += random.below(sectors + 1) * sector;
        const std::vector<std::byte> nothing(sector);
        for (std::uint64_t at = state.durable_size; at < end; at += sector) {
            if (survives()) {
                report.kept += sector;
            } else {
                note(write_back(fd, nothing.data(), std::min(sector, end - at), at));
            }
        }
    }
    report.bytes += now > end ? now - end : 0;
    if (now != end && ::ftruncate(fd, static_cast<off_t>(end)) != 0)
        note(os_error("resize", state.path, errno));
    for (const auto& [block, content] : state.blocks) {
        for (std::uint64_t at = 0; at < content.size(); at += sector) {
            const std::uint64_t size = std::min(sector, content.size() - at);
            if (survives()) {
                report.kept += size;
                continue;
            }
            note(write_back(fd, content.data() + at, size, block * kUndoBlock + at));
            report.bytes += size;
        }
    }
    for (const auto& [block, content] : state.doomed) {
        const std::uint64_t at = block * kUndoBlock;
        if (at >= end) continue;
        note(write_back(fd, content.data(), std::min<std::uint64_t>(content.size(), end - at), at));
        report.bytes += content.size();
    }
    if (report.bytes != lost_before) ++report.files;
}

PowerCutReport UndoLog::cut(const PowerCut& plan) {
    PowerCutReport report;
    SeededRandom random(plan.seed);
    // Content first: a file that was renamed or removed is known by its descriptor.
    for (auto at = files_.begin(); at != files_.end();) {
        const bool ours = is_below(at->second.path, plan.below);
        if (ours) cut_file(at->second, plan, random, report);
        at = ours ? files_.erase(at) : std::next(at);
    }
    cut_entries(plan, random, report);
    return report;
}

}  // namespace walrus::harness
