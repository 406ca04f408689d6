// UndoLog: what a power cut would take away.  The backing directory holds everything that was ever
// written; here is how to get from there back to what was durable.
//
//   write   the old content of the 4 KiB blocks that it touches is kept
//   sync    what is kept of that file is forgotten: the new content is durable now
//   create, rename, remove   are kept in order, until the directory is synced
//   power cut   everything that is kept is put back
//
// The strict reading of POSIX: the sync of a file does not make its name durable, that of its
// directory does.  Nothing is durable sooner than it was asked for.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "walrus/base/random.h"
#include "walrus/base/result.h"

namespace walrus::harness {

inline constexpr std::uint64_t kUndoBlock = 4096;
// In the root of the backing directory.
inline constexpr const char* kRemovedFiles = ".faultfs-removed";

// How a power cut treats what was not synced.
struct PowerCut {
    std::string below;             // Only paths at or below this one; "": all.
    std::uint64_t torn_bytes = 0;  // 0: all of it is gone; else each such sector by chance.
    std::uint64_t seed = 0;
};

struct PowerCutReport {
    std::uint64_t files = 0;    // That lost something,
    std::uint64_t bytes = 0;    // how much, as sectors or blocks,
    std::uint64_t kept = 0;     // and what survived though it was not synced.
    std::uint64_t entries = 0;  // Names put back.
    std::vector<std::string> problems;
};

// Not thread-safe.  Paths are relative to the root, without a leading slash.
class UndoLog {
public:
    // `root`: of the backing directory; outlives it.  Removed files wait in its kRemovedFiles.
    explicit UndoLog(int root) : root_(root) {}
    Status open();

    // Before [offset, offset + size) of the file behind `fd` (readable) is changed.
    Status before_write(int fd, const std::string& path, std::uint64_t offset, std::uint64_t size);
    // Before its size becomes `size`.
    Status before_resize(int fd, const std::string& path, std::uint64_t size);
    // Its content is durable.
    void synced(int fd);
    // After a write that asked for durability itself (O_DSYNC, RWF_DSYNC): that much is durable.
    void written_durably(int fd, std::uint64_t offset, std::uint64_t size);
    // A sync failed: what it was to make durable is lost, and no later sync brings it back, unless
    // it is written again.
    void sync_failed(int fd);

    void created(const std::string& path, bool directory);
    // Instead of unlink: the file is moved aside.
    Status remove_file(const std::string& path);
    Status remove_directory(const std::string& path);
    Status rename(const std::string& from, const std::string& to);
    void directory_synced(const std::string& path);

    PowerCutReport cut(const PowerCut& plan);
    // Of all files: content that is kept for a power cut.
    std::uint64_t unsynced_bytes() const;

private:
    using Blocks = std::map<std::uint64_t, std::vector<std::byte>>;  // By number; durable content.

    struct FileState {
        FileDescriptor file;
        std::string path;  // As it was last used.
        std::uint64_t durable_size = 0;
        Blocks blocks;  // Since the last sync, whatever became of it.
        Blocks doomed;  // Whose sync failed.
    };
    struct Entry {
        enum class Kind { kCreated, kMade, kRemoved, kUnmade, kRenamed };
        Kind kind;
        std::string path;
        std::string to;    // kRenamed.
        std::string kept;  // Where the removed or replaced file waits; "": none.
    };

    FileState* known_state(int fd);
    Result<FileState*> state_of(int fd, const std::string& path);
    Result<std::string> set_aside(const std::string& path);
    void forget(const Entry& entry);
    void put_back(const Entry& entry, PowerCutReport& report);
    void cut_entries(const PowerCut& plan, Random& random, PowerCutReport& report);
    void cut_file(FileState& state, const PowerCut& plan, Random& random, PowerCutReport& report);

    const int root_;
    std::map<std::pair<dev_t, ino_t>, FileState> files_;
    std::vector<Entry> entries_;  // In the order in which they happened.
    std::uint64_t next_aside_ = 0;
};

// True: `path` is `below` or a path below it; "" is above all.
bool is_below(const std::string& path, const std::string& below);
// The directory that holds it; "": the root.
std::string parent_of(const std::string& path);

}  // namespace walrus::harness
