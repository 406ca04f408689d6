// The files and directories of the backing file system that the kernel has looked up.
#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {

using InodeId = std::pair<dev_t, ino_t>;

inline InodeId inode_id(const struct stat& attributes) {
    return {attributes.st_dev, attributes.st_ino};
}

// An inode keeps its identity when it is renamed, linked or unlinked.
struct Inode : std::enable_shared_from_this<Inode> {
    FileDescriptor file;  // Opened with O_PATH.
    InodeId id;
    // The last known path from the root of the mount.  It only selects the faults that apply.
    std::string path;
    std::uint64_t lookups = 0;  // The number of references that the kernel holds.

    // Returns a path for system calls that do not accept an O_PATH descriptor.
    std::string proc_path() const { return "/proc/self/fd/" + std::to_string(file.get()); }
};

// A name in a directory.  The name need not exist.
struct DirectoryEntry {
    std::shared_ptr<Inode> directory;
    std::string name;

    int directory_fd() const { return directory->file.get(); }
    std::string path() const {
        return directory->path.empty() ? name : directory->path + "/" + name;
    }
};

// Not thread-safe.
class InodeTable {
public:
    // Adds a reference to the entry's inode, and returns the inode and its attributes.  On failure,
    // it returns null and sets errno.
    Inode* look_up(const DirectoryEntry& entry, struct stat& attributes);
    // Drops `count` references.  The inode may be freed with the last one.
    void forget(Inode& inode, std::uint64_t count);

private:
    std::map<InodeId, std::shared_ptr<Inode>> inodes_;
};

}  // namespace walrus::harness
