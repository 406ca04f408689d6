// Records the changes to directories that are not durable yet, and reverts them at a power cut.
//
// A change becomes durable when its directory is synced.  In the disk model ext4, it also becomes
// durable with the next commit of the journal.  Until then, a removed file or directory waits in a
// hidden trash directory.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "harness/resilience/faultfs/inode_table.h"
#include "harness/resilience/faultfs/undo_log.h"
#include "walrus/base/clock.h"

namespace walrus::harness {

// Not thread-safe.  A method that returns int returns 0 or an errno value.
class DirectoryLog {
public:
    // `contents` is notified when a file is deleted permanently, and must outlive this object.
    // So must `clock`.
    DirectoryLog(UndoLog& contents, Clock& clock) : contents_(contents), clock_(clock) {}

    // Creates the trash directory in `top`, unless that file system already has one.
    int add_file_system(const Inode& top);

    // Records a new name of any type, including a hard link.
    void created(const DirectoryEntry& entry, const struct stat& attributes);
    // Removes a file or an empty directory.
    int remove(const DirectoryEntry& entry);
    // Renames an entry.  `flags` are those of renameat2().
    int rename(const DirectoryEntry& from, const DirectoryEntry& to, unsigned flags);
    // Subtracts the links in the trash directory from the link count.
    void hide_removed_links(struct stat& attributes) const;

    // Returns true if the inode got a name after the last commit of the journal in its directory.
    bool has_uncommitted_name(const Inode& inode) const;
    // Records a sync in `directory` that would commit ext4's journal.  Each node has its own
    // journal, and only a power cut says which directories belong to a node.
    void journal_committed(const std::string& directory);
    void directory_synced(InodeId directory);
    void tree_synced(const std::string& below);
    // Makes the removals on a file system durable, which frees their space.  Returns false if there
    // was none.
    bool reclaim_space(dev_t device);
    void cut(const PowerCut& plan, Random& random, PowerCutReport& report);

private:
    struct Removed {
        InodeId id;
        std::string name;  // The name in the trash directory.
    };
    struct Change {
        enum class Kind { kCreate, kMakeDirectory, kRemove, kRename, kExchange };
        Kind kind;
        DirectoryEntry from;
        DirectoryEntry to;  // Equal to `from` if the change has only one name.
        InodeId created = {};
        std::optional<Removed> removed = {};  // The inode that `to` named before.
        std::uint64_t at_ns = 0;

        bool is_inside(const std::string& below) const;
        PowerCutReport::Change describe(const PowerCut& plan) const;
    };

    // Appends a change to changes_ with the present time.
    void record(Change change);

    // Moves `change.to` to the trash directory, and sets `change.removed`.
    int move_to_trash(Change& change);
    // Reverses move_to_trash().  Does nothing if the change removed nothing.
    int restore_from_trash(const Change& change);
    // Permanently deletes the inode that the change removed, if there is one.
    void purge(const Change& change);
    // Makes the selected changes durable, and the earlier changes that they depend on.
    void commit(const std::function<bool(const Change&)>& is_selected);
    // Reverts one change.  Later changes to the same names must have been reverted.
    int revert(const Change& change);

    UndoLog& contents_;
    Clock& clock_;
    std::map<dev_t, FileDescriptor> trash_;  // A rename cannot cross file systems.
    std::multiset<InodeId> removed_links_;
    std::vector<Change> changes_;                        // Oldest first.
    std::map<std::string, std::uint64_t> committed_ns_;  // The last commit, by directory.
    std::uint64_t next_trash_name_ = 0;
};

}  // namespace walrus::harness
