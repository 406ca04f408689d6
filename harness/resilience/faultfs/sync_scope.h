// Finds out how much of a file a sync request covers.
//
// FUSE reports fsync(), msync() and the end of an O_DSYNC write as the same request, without a
// range.  The calling thread is blocked meanwhile, so /proc shows which system call it is making.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <vector>

namespace walrus::harness {

struct SyncedRange {
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
};

// Returns the ranges of the file `inode` that the current system call of `thread` makes durable.
// The list is empty for a write, whose own request has made its range durable.  Returns nothing if
// the call covers the whole file, or if it cannot be identified.
std::optional<std::vector<SyncedRange>> ranges_being_synced(pid_t thread, ino_t inode);

}  // namespace walrus::harness
