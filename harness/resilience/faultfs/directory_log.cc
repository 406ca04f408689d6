#include "harness/resilience/faultfs/directory_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <utility>

namespace walrus::harness {
namespace {

int rename_entry(const DirectoryEntry& from, const DirectoryEntry& to, unsigned flags) {
    const int result = ::renameat2(from.directory_fd(), from.name.c_str(), to.directory_fd(),
                                   to.name.c_str(), flags);
    return result == 0 ? 0 : errno;
}

int unlink_entry(const DirectoryEntry& entry, int flags) {
    return ::unlinkat(entry.directory_fd(), entry.name.c_str(), flags) == 0 ? 0 : errno;
}

}  // namespace

bool DirectoryLog::Change::is_inside(const std::string& below) const {
    return is_below(from.directory->path, below) || is_below(to.directory->path, below);
}

PowerCutReport::Change DirectoryLog::Change::describe(const PowerCut& plan) const {
    static const std::map<Kind, const char*> kOperations = {{Kind::kCreate, "create"},
                                                            {Kind::kMakeDirectory, "mkdir"},
                                                            {Kind::kRemove, "remove"},
                                                            {Kind::kRename, "rename"},
                                                            {Kind::kExchange, "exchange"}};
    const auto directory_of = [&](const DirectoryEntry& entry) {
        return std::filesystem::path(plan.path_of(entry.directory_fd(), entry.directory->path));
    };
    const bool has_two_names = kind == Kind::kRename || kind == Kind::kExchange;
    return {.directory = to.directory->id,
            .at_ns = at_ns,
            .change = {.operation = kOperations.at(kind),
                       .path = directory_of(from) / from.name,
                       .new_path = has_two_names ? (directory_of(to) / to.name).string() : "",
                       .directory = directory_of(to)}};
}

void DirectoryLog::record(Change change) {
    change.at_ns = clock_.monotonic_ns();
    changes_.push_back(std::move(change));
}

int DirectoryLog::add_file_system(const Inode& top) {
    if (trash_.contains(top.id.first)) return 0;
    if (::mkdirat(top.file.get(), kTrashDirectory, 0700) != 0 && errno != EEXIST) return errno;
    FileDescriptor trash(::openat(top.file.get(), kTrashDirectory, O_PATH | O_CLOEXEC));
    if (!trash.valid()) return errno;
    trash_.emplace(top.id.first, std::move(trash));
    return 0;
}

void DirectoryLog::created(const DirectoryEntry& entry, const struct stat& attributes) {
    using enum Change::Kind;
    record({.kind = S_ISDIR(attributes.st_mode) ? kMakeDirectory : kCreate,
            .from = entry,
            .to = entry,
            .created = inode_id(attributes)});
}

int DirectoryLog::remove(const DirectoryEntry& entry) {
    Change change{.kind = Change::Kind::kRemove, .from = entry, .to = entry};
    if (const int error = move_to_trash(change)) return error;
    record(std::move(change));
    return 0;
}

int DirectoryLog::rename(const DirectoryEntry& from, const DirectoryEntry& to, unsigned flags) {
    using enum Change::Kind;
    if ((flags & ~unsigned{RENAME_NOREPLACE | RENAME_EXCHANGE}) != 0) return EINVAL;
    Change change{.kind = flags == RENAME_EXCHANGE ? kExchange : kRename, .from = from, .to = to};
    if (flags == 0) {
        const int error = move_to_trash(change);
        if (error != 0 && error != ENOENT) return error;
    }
    if (const int error = rename_entry(from, to, flags)) {
        restore_from_trash(change);
        return error;
    }
    record(std::move(change));
    return 0;
}

void DirectoryLog::hide_removed_links(struct stat& attributes) const {
    const nlink_t removed = removed_links_.count(inode_id(attributes));
    if (removed == 0) return;
    attributes.st_nlink = S_ISDIR(attributes.st_mode) ? 0 : attributes.st_nlink - removed;
}

int DirectoryLog::move_to_trash(Change& change) {
    const Inode& directory = *change.to.directory;
    const std::string path = directory.proc_path() + "/" + change.to.name;
    struct stat attributes {};
    if (::lstat(path.c_str(), &attributes) != 0) return errno;
    std::error_code error;
    if (S_ISDIR(attributes.st_mode) && !std::filesystem::is_empty(path, error)) {
        return error ? error.value() : ENOTEMPTY;
    }
    Removed removed{.id = inode_id(attributes), .name = std::to_string(next_trash_name_++)};
    const int trash = trash_[directory.id.first].get();
    if (::renameat(AT_FDCWD, path.c_str(), trash, removed.name.c_str()) != 0) return errno;
    removed_links_.insert(removed.id);
    change.removed = std::move(removed);
    return 0;
}

int DirectoryLog::restore_from_trash(const Change& change) {
    if (!change.removed) return 0;
    removed_links_.extract(change.removed->id);
    const int trash = trash_[change.to.directory->id.first].get();
    const int result = ::renameat(trash, change.removed->name.c_str(), change.to.directory_fd(),
                                  change.to.name.c_str());
    return result == 0 ? 0 : errno;
}

void DirectoryLog::purge(const Change& change) {
    if (!change.removed) return;
    removed_links_.extract(change.removed->id);
    const int trash = trash_[change.to.directory->id.first].get();
    const char* name = change.removed->name.c_str();
    struct stat attributes {};
    if (::fstatat(trash, name, &attributes, AT_SYMLINK_NOFOLLOW) != 0) return;
    if (attributes.st_nlink == 1) contents_.deleted(change.removed->id);
    ::unlinkat(trash, name, S_ISDIR(attributes.st_mode) ? AT_REMOVEDIR : 0);
}

bool DirectoryLog::has_uncommitted_name(const Inode& inode) const {
    const auto last = committed_ns_.find(parent_of(inode.path));
    const std::uint64_t since_ns = last == committed_ns_.end() ? 0 : last->second;
    for (auto at = changes_.rbegin(); at != changes_.rend() && at->at_ns > since_ns; ++at) {
        if (at->created == inode.id || at->to.path() == inode.path) return true;
    }
    return false;
}

void DirectoryLog::journal_committed(const std::string& directory) {
    committed_ns_[directory] = clock_.monotonic_ns();
}

void DirectoryLog::directory_synced(InodeId directory) {
    // A rename is atomic, so a sync of either directory makes all of it durable.
    commit([&](const Change& change) {
        return change.from.directory->id == directory || change.to.directory->id == directory;
    });
}

void DirectoryLog::tree_synced(const std::string& below) {
    commit([&](const Change& change) { return change.is_inside(below); });
}

bool DirectoryLog::reclaim_space(dev_t device) {
    const std::size_t before = changes_.size();
    commit([&](const Change& change) {
        return change.removed && change.to.directory->id.first == device;
    });
    return changes_.size() < before;
}

void DirectoryLog::commit(const std::function<bool(const Change&)>& is_selected) {
    // A change depends on earlier changes to its names, and on the creation of its directories.
    // The removal of a directory also depends on the changes that emptied it.
    std::map<InodeId, std::set<std::string>> durable_names;
    std::set<InodeId> removed;
    const auto is_needed = [&](const DirectoryEntry& entry) {
        const auto names = durable_names.find(entry.directory->id);
        return removed.contains(entry.directory->id) ||
               (names != durable_names.end() && names->second.contains(entry.name));
    };
    std::vector<Change> remaining;
    for (std::size_t i = changes_.size(); i-- > 0;) {
        Change& change = changes_[i];
        const bool created_parent =
            change.kind == Change::Kind::kMakeDirectory && durable_names.contains(change.created);
        if (!is_selected(change) && !created_parent && !is_needed(change.from) &&
            !is_needed(change.to)) {
            remaining.push_back(std::move(change));
            continue;
        }
        durable_names[change.from.directory->id].insert(change.from.name);
        durable_names[change.to.directory->id].insert(change.to.name);
        if (change.removed) removed.insert(change.removed->id);
        purge(change);
    }
    std::ranges::reverse(remaining);
    changes_ = std::move(remaining);
}

int DirectoryLog::revert(const Change& change) {
    switch (change.kind) {
        case Change::Kind::kCreate: return unlink_entry(change.to, 0);
        case Change::Kind::kMakeDirectory: return unlink_entry(change.to, AT_REMOVEDIR);
        case Change::Kind::kExchange: return rename_entry(change.to, change.from, RENAME_EXCHANGE);
        case Change::Kind::kRename:
            if (const int error = rename_entry(change.to, change.from, 0)) return error;
            break;
        case Change::Kind::kRemove: break;
    }
    return restore_from_trash(change);
}

void DirectoryLog::cut(const PowerCut& plan, Random& random, PowerCutReport& report) {
    std::uint64_t journal_ns = 0;
    for (const auto& [directory, at_ns] : committed_ns_) {
        if (is_below(directory, plan.below)) journal_ns = std::max(journal_ns, at_ns);
    }
    const auto is_in_journal = [&](const Change& change) {
        return change.is_inside(plan.below) && change.at_ns <= journal_ns;
    };
    if (plan.model == DiskModel::kExt4) commit(is_in_journal);
    std::vector<Change> lost;
    for (Change& change : std::exchange(changes_, {})) {
        (change.is_inside(plan.below) ? lost : changes_).push_back(std::move(change));
    }
    // A journal commits changes in order, so a prefix of them may survive.
    const std::uint64_t survivors = plan.torn_bytes == 0 ? 0 : random.below(lost.size() + 1);
    for (std::size_t i = survivors; i < lost.size(); ++i) {
        report.changes.push_back(lost[i].describe(plan));
        report.changes.back().change.is_kept_by_ext4 = is_in_journal(lost[i]);
    }
    for (std::size_t i = lost.size(); i-- > survivors;) {
        if (const int error = revert(lost[i])) {
            report.problems.push_back(os_error("restore", lost[i].from.path(), error).message);
        }
    }
    for (std::size_t i = 0; i < survivors; ++i) purge(lost[i]);
}

}  // namespace walrus::harness
