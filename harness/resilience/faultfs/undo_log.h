// UndoLog: what a power cut would take away.  The backing directory holds everything that was ever
// written; here is how to get from there back to what was durable.
//
//   write   the old content of the 4 KiB blocks that it touches is kept
//   sync    what is kept of that file is forgotten: the new content is durable now
//   power cut   everything that is kept is put back
//
// This class covers the content of files.  DirectoryLog covers their names.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "harness/driver/disk_model.h"
#include "harness/driver/file_descriptor.h"
#include "harness/resilience/faultfs/inode_table.h"
#include "harness/resilience/history/power_cut.h"
#include "walrus/base/random.h"
#include "walrus/base/result.h"

namespace walrus::harness {

inline constexpr std::uint64_t kUndoBlock = 4096;
// Removed files wait in this hidden directory until their removal is durable.
inline constexpr const char* kTrashDirectory = ".faultfs-removed";

// How a power cut treats what was not synced.
struct PowerCut {
    std::string below;             // Only paths at or below this one; "": all.
    std::uint64_t torn_bytes = 0;  // 0: all of it is gone; else each such sector by chance.
    std::uint64_t seed = 0;
    std::string root = {};  // The absolute path of the mount.
    DiskModel model = DiskModel::kPosix;

    // Returns the present path of a descriptor from the root.  Renaming a directory does not update
    // the paths that are known for the files below it, and `known` serves only for a removed file.
    std::string path_of(int fd, const std::string& known) const;
};

// Paths are relative to the root, as they were just before the power cut.
struct PowerCutReport {
    struct File {
        InodeId id;
        UnsyncedFile loss;  // Its member `sync` is not set.
    };
    struct Change {
        InodeId directory;
        std::uint64_t at_ns = 0;
        RevertedChange change;  // Its times are not set.
    };
    std::vector<File> files;
    std::vector<Change> changes;
    std::uint64_t kept = 0;  // The bytes that survived although they were not synced.
    std::vector<std::string> problems;
};

// Not thread-safe.  Paths are relative to the root, without a leading slash.
class UndoLog {
public:
    // Before [offset, offset + size) of the file behind `fd` (readable) is changed.
    Status before_write(int fd, const std::string& path, std::uint64_t offset, std::uint64_t size);
    // Before its size becomes `size`.
    Status before_resize(int fd, const std::string& path, std::uint64_t size);
    // Its content is durable.
    void synced(int fd);
    // Makes the file's present size durable if it has grown.  A power cut leaves zeros in place of
    // the appended bytes until they are synced.
    void allocated(int fd);
    // Makes the blocks of a range durable, except those whose sync has failed.
    void range_synced(int fd, std::uint64_t offset, std::uint64_t size);
    // Returns true if a power cut would change the file's content but not its size.
    bool has_only_unsynced_content(int fd);
    // Returns true if a power cut would change the file's size.
    bool has_unsynced_size(int fd);
    // After a write that asked for durability itself (O_DSYNC, RWF_DSYNC): that much is durable.
    void written_durably(int fd, std::uint64_t offset, std::uint64_t size);
    // A sync failed: what it was to make durable is lost, and no later sync brings it back, unless
    // it is written again.
    void sync_failed(int fd);

    // Applies synced() or sync_failed() to every file at or below a path.
    void tree_synced(const std::string& below, bool succeeded);
    // Records the new path of a file.
    void moved(InodeId id, const std::string& path);
    // Forgets a file whose last name was durably removed.
    void deleted(InodeId id) { files_.erase(id); }

    void cut(const PowerCut& plan, Random& random, PowerCutReport& report);
    // Of all files: content that is kept for a power cut.
    std::uint64_t unsynced_bytes() const;

private:
    using Blocks = std::map<std::uint64_t, std::vector<std::byte>>;  // By number; durable content.

    struct FileState {
        FileDescriptor file;
        std::string path;  // As it was last used.
        std::uint64_t durable_size = 0;
        // A power cut extends the file to this size with zeros.
        std::uint64_t allocated_size = 0;
        Blocks blocks;  // Since the last sync, whatever became of it.
        Blocks doomed;  // Whose sync failed.
    };

    FileState* known_state(int fd);
    Result<FileState*> state_of(int fd, const std::string& path);
    void cut_file(InodeId id, FileState& state, const PowerCut& plan, Random& random,
                  PowerCutReport& report);

    std::map<InodeId, FileState> files_;
};

// True: `path` is `below` or a path below it; "" is above all.
bool is_below(const std::string& path, const std::string& below);
// The directory that holds it; "": the root.
std::string parent_of(const std::string& path);

}  // namespace walrus::harness
