// FaultDisk: a directory of the run's own in which a power cut can be had.
//
// A walrus-faultfs process serves the mount.  It is the caller's child and ends with it; the mount
// is private to the calling thread's namespace, so that nothing is left behind by anything.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>

#include "harness/driver/file_descriptor.h"
#include "walrus/base/result.h"

namespace walrus::harness {

struct PowerLoss {
    std::string directory;         // At or below the mount: what loses power.
    std::uint64_t torn_bytes = 0;  // 512 or 4096: some such sectors survive.  0: none.
    std::uint64_t seed = 0;
};

struct DiskFacts {
    std::uint64_t hits = 0;  // Operations that a rule changed.
    std::string last_hit;
    std::uint64_t unsynced_bytes = 0;
};

// Used by one thread, the one that mounted it; servers on it are started by that thread, too.
class FaultDisk {
public:
    // kUnsupported, with what to do about it: this build or this machine has no FUSE.
    static Status check_present();
    // Mounts over `directory`; what is in it stays visible.  kUnsupported: not allowed here.
    static Result<std::unique_ptr<FaultDisk>> mount(const std::string& directory);
    ~FaultDisk();
    FaultDisk(const FaultDisk&) = delete;
    FaultDisk& operator=(const FaultDisk&) = delete;

    // Nobody may have a file of it open.  Returns what went: "3 files lost 8 KiB, ...".
    Result<std::string> cut_power(const PowerLoss& loss);
    // The next syncs there fail with EIO, and what they were to make durable is lost.
    Status fail_syncs(const std::string& directory, std::uint64_t times);
    // Each write and each sync there takes this much longer.
    Status slow_down(const std::string& directory, std::uint64_t delay_ms);
    // No more of the two.
    Status heal(const std::string& directory);
    Result<DiskFacts> facts();

private:
    FaultDisk(std::string directory, pid_t pid, FileDescriptor to, FileDescriptor from);
    Result<std::string> read_line();
    // The rest of an answer that begins with "ok".
    Result<std::string> ask(const std::string& line);
    std::string inside(const std::string& path) const;

    const std::string directory_;
    const pid_t pid_;
    FileDescriptor to_;
    FileDescriptor from_;
};

}  // namespace walrus::harness
