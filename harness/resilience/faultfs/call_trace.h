// The calls that reached walrus-faultfs, from which a crash point search builds its disk states.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {

enum class CallKind : std::uint8_t {
    kCreate,  // Creates a file of any type.  `data` is the target of a symbolic link.
    kLink,
    kRemove,
    kRename,
    kExchange,
    kSetPermissions,
    kRead,  // Only the first read of each file is traced.
    kWrite,
    kMappedWrite,  // The kernel wrote back pages of a shared mapping.
    kTruncate,
    kAllocate,  // Makes the file at least `size` bytes long.
    kFsync,
    kFdatasync,
    kSyncRange,  // msync(), or the second half of a write with O_DSYNC.
    kSyncDirectory,
    kSyncAll,
};

struct FilePermissions {
    mode_t mode = 0;  // It includes the file's type.
    uid_t user = 0;
    gid_t group = 0;
};

// Paths start at the root of the mount.  Files and directories are identified by inode numbers.
struct DiskCall {
    CallKind kind = CallKind::kWrite;
    std::string path = {};
    std::string new_path = {};
    std::uint64_t file = 0;
    std::uint64_t directory = 0;      // The directory of `path`, for a change of names.
    std::uint64_t new_directory = 0;  // The directory of `new_path`.
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
    std::string data = {};  // It is empty for a write of zeros.
    FilePermissions permissions = {};
    int error = 0;                // An injected error.  The call then changed nothing.
    bool is_short = false;        // An injected fault cut this write short.
    std::uint64_t trace_end = 0;  // The size of the trace after this call.

    bool is_write() const { return kind == CallKind::kWrite || kind == CallKind::kMappedWrite; }
    // Returns the name of the system call.
    std::string_view name() const;
    // Returns the name and the path pattern, which similar calls have in common.
    std::string signature() const;
};

// Replaces each word that contains a digit with "*", so that numbered files look alike.
std::string path_pattern(std::string_view path);
bool is_all_zeros(std::string_view bytes);
// Returns the complete calls of a trace.
std::vector<DiskCall> decode_calls(std::string_view trace);

// A fault at one call.
struct CallFault {
    enum class Effect { kEio, kEnospc, kShortWrite, kKill };
    Effect effect = Effect::kEio;
    std::string signature = {};
    std::uint64_t skipped = 0;  // This many calls with the signature succeed first.
};

// Writes a trace, and injects at most one fault.  Not thread-safe.
class CallTrace {
public:
    explicit CallTrace(FileDescriptor file) : file_(std::move(file)) {}

    void arm(CallFault fault) { fault_ = std::move(fault); }
    // Returns true if the fault has struck, and ends its lasting effects.
    bool end_fault();
    // Returns 0 if the call may proceed, and otherwise an errno value.  It may shorten a write, or
    // kill the process of the thread `caller`.
    int admit(DiskCall& call, pid_t caller);
    void append(const DiskCall& call);

private:
    // Applies the fault to the call that it waited for.
    void strike(DiskCall& call);

    FileDescriptor file_;
    std::optional<CallFault> fault_;
    bool has_struck_ = false;
    // The kernel repeats a failed read and programs continue a short write, so these errors last.
    std::optional<DiskCall> failing_;
    std::set<std::uint64_t> read_files_;
};

}  // namespace walrus::harness
