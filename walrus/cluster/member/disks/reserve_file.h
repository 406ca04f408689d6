// ReserveFile: disk space that other programs cannot take, for snapshots and the files of a start.
//
// The file has no contents, and may be deleted at any time.  It is released in steps, because the
// other program may take each step too.  Errors are ignored, since the broker works without it.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/cluster/member/member.h"

namespace walrus::member {

// All methods block.  They do nothing without MemberOptions::disk_space.
class ReserveFile {
public:
    // `options` must outlive this object.
    ReserveFile(const MemberOptions& options, std::string directory)
        : options_(options), directory_(std::move(directory)) {}

    // Releases a part of the file if the disk has too little free space for a start.
    void release_for_start() const;
    // Restores the file if the disk has space, and releases a part if the disk is exhausted.
    // `metadata_bytes` is the free space that the metadata log needs on this disk.
    void maintain(std::uint64_t metadata_bytes) const;

private:
    // Returns the size of the file without the part for the metadata log.
    std::uint64_t base_bytes() const;

    const MemberOptions& options_;
    const std::string directory_;
};

}  // namespace walrus::member
