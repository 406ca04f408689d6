// What a file system says of itself.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/env/disk_space.h"

namespace walrus::node {

using env::DiskSpace;
// Of the file system that holds `path`, or will.
DiskSpace disk_space(const std::string& path);

// Why a power cut takes what is synced to `path`, which need not be there yet: "tmpfs, which is in
// memory".  "": nothing is known that says so.
std::string why_volatile(const std::string& path);

}  // namespace walrus::node
