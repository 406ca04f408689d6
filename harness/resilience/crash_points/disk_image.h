// A directory tree in memory, and its transfer to and from a real directory.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "harness/resilience/crash_points/file_content.h"
#include "harness/resilience/faultfs/call_trace.h"

namespace walrus::harness {

inline constexpr std::uint64_t kRootFileId = 1;

struct ImageFile {
    std::uint64_t id = 0;  // Hard links have the same id.
    FilePermissions permissions = {};
    FileContent content = {};  // The content of a symbolic link is its target.
};
// The files and directories by their paths, without the root.
using DiskImage = std::map<std::string, ImageFile>;
// The id of each file, by its inode number in a real directory.
using FileIds = std::map<std::uint64_t, std::uint64_t>;

// Replaces inode numbers, which the file system reuses, with ids.
void identify_files(std::vector<DiskCall>& calls, FileIds& ids, std::uint64_t& next_id);
// Returns a hash of the paths and the contents.
std::uint64_t image_digest(const DiskImage& image);
// Creates the files, as sparse files, in a directory that has none of them.
Result<FileIds> write_image(const DiskImage& image, const std::string& directory);
Result<DiskImage> read_image(const std::string& directory);

}  // namespace walrus::harness
