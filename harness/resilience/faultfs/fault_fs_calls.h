// The file system's calls, for libfuse.
#pragma once

struct fuse_lowlevel_ops;

namespace walrus::harness {

fuse_lowlevel_ops fault_fs_operations();

}  // namespace walrus::harness
