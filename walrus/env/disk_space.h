// DiskSpace: the size of a file system, and how much of it is free.
#pragma once

#include <cstdint>

namespace walrus::env {

struct DiskSpace {
    std::uint64_t free_bytes = 0;  // It excludes the blocks that only root may use.
    std::uint64_t size_bytes = 0;  // 0 means that nothing is known.
};

}  // namespace walrus::env
