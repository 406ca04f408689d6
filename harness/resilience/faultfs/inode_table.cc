#include "harness/resilience/faultfs/inode_table.h"

#include <fcntl.h>

namespace walrus::harness {

Inode* InodeTable::look_up(const DirectoryEntry& entry, struct stat& attributes) {
    FileDescriptor file(
        ::openat(entry.directory_fd(), entry.name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    if (!file.valid() || ::fstat(file.get(), &attributes) != 0) return nullptr;
    std::shared_ptr<Inode>& inode = inodes_[inode_id(attributes)];
    if (inode == nullptr) {
        inode = std::make_shared<Inode>();
        inode->file = std::move(file);
        inode->id = inode_id(attributes);
    }
    inode->path = entry.path();
    ++inode->lookups;
    return inode.get();
}

void InodeTable::forget(Inode& inode, std::uint64_t count) {
    inode.lookups -= count;
    const InodeId id = inode.id;
    if (inode.lookups == 0) inodes_.erase(id);
}

}  // namespace walrus::harness
