// The file system's calls, for libfuse.
#pragma once

struct fuse_operations;

namespace walrus::harness {

const fuse_operations& fault_fs_operations();

}  // namespace walrus::harness
