// FaultFs: a pass-through file system (FUSE) over the directory it is mounted on, with an UndoLog
// and FaultRules between.  Runs in a process of its own, walrus-faultfs.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "harness/driver/file_descriptor.h"
#include "harness/resilience/faultfs/fault_rules.h"
#include "harness/resilience/faultfs/undo_log.h"

struct fuse;

namespace walrus::harness {

// Threads of the file system and of its control use it at the same time.
class FaultFs {
public:
    // Mounts over `directory`, whose own content is the backing.  One per process.
    // kUnsupported: not allowed here.
    static Result<std::unique_ptr<FaultFs>> mount(const std::string& directory);

    // Does what a line says, and returns the answer:
    //   power-loss SEED TORN_BYTES BELOW    files, bytes, kept bytes, names put back
    //   fail OP ERROR TIMES BELOW           OP: read, write, sync.  ERROR: eio, enospc
    //   delay OP MILLISECONDS BELOW
    //   flip TIMES BELOW                    one bit of each read
    //   clear BELOW                         the rules
    //   stats                               hits, unsynced bytes, the last hit
    // BELOW is the rest of the line: a path from the root of the mount; ".": everything.
    std::string command(const std::string& line);
    // Also of a mount that is in use; the process ends next.
    void unmount();

private:
    friend struct FaultFsCalls;
    FaultFs(std::string directory, FileDescriptor root);

    Result<std::string> obey(const std::string& line);
    std::string cut_power(const PowerCut& plan);

    const std::string directory_;
    FileDescriptor root_;
    FaultRules rules_;
    std::mutex mutex_;
    UndoLog undo_;  // Guarded by mutex_, as is every change of the backing.
    ::fuse* fuse_ = nullptr;
};

}  // namespace walrus::harness
