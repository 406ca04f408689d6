// FaultFs: a pass-through file system (FUSE) over the directory it is mounted on, with an UndoLog
// and FaultRules between.  Runs in a process of its own, walrus-faultfs.
#pragma once

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "harness/driver/file_descriptor.h"
#include "harness/metrics/paced_clock.h"
#include "harness/resilience/faultfs/call_trace.h"
#include "harness/resilience/faultfs/directory_log.h"
#include "harness/resilience/faultfs/disk_throttle.h"
#include "harness/resilience/faultfs/fault_rules.h"
#include "harness/resilience/faultfs/sync_times.h"
#include "harness/resilience/faultfs/undo_log.h"

namespace walrus::harness {

// Threads of the file system and of its control use it at the same time.
class FaultFs {
public:
    // Mounts over `directory`, whose own content is the backing.  One per process.
    // kUnsupported: not allowed here.
    static Result<std::unique_ptr<FaultFs>> mount(const std::string& directory);

    // Does what a line says, and returns the answer:
    //   model NAME                          the disk model of power cuts: ext4 or posix
    //   trace FILE                          starts a new CallTrace, which rules out power-loss
    //   arm EFFECT SKIPPED SIGNATURE        a CallFault for that trace
    //   end-fault                           1 if that fault has struck, and otherwise 0
    //   stall BELOW                         syncs wait, until power-off
    //   power-off BELOW                     syncs fail and have no effect, until power-loss
    //   power-loss SEED TORN_BYTES INODE BELOW
    //                                       a PowerCutRecord, in which newest_file_sync is that of
    //                                       INODE (two numbers: the device and the inode)
    //   syncfs BELOW                        errno (EAGAIN during a power cut), delay in ms
    //   sync BELOW                          the same, but "fail" rules do not apply
    //   written BELOW                       bytes written since the mount
    //   fail OP ERROR TIMES BELOW           OP: read, write, sync.  ERROR: eio, enospc
    //   delay OP MILLISECONDS BELOW
    //   throttle FILE BELOW                 calls wait for the DiskThrottle in FILE
    //   flip TIMES BELOW                    one bit of each read
    //   clear BELOW                         the rules
    //   stats                               hits, unsynced bytes, the last hit
    // BELOW is the rest of the line: a path from the root of the mount; ".": everything.
    std::string command(const std::string& line);
    // Also of a mount that is in use; the process ends next.
    void unmount();

private:
    friend class FaultFsCall;
    enum class Power { kOn, kStalled, kOff };
    struct Outage {
        Power power = Power::kOn;
        std::uint64_t since_ns = 0;
    };

    FaultFs(std::string directory, std::shared_ptr<Inode> root);

    // These methods require mutex_.
    Result<std::string> obey(const std::string& line);
    Result<std::string> control_trace(const std::string& line);
    Result<std::string> add_rule(const std::string& line);
    std::string cut_power(const PowerCut& plan, InodeId watched);
    // Makes everything at or below a path durable, and returns the response to "syncfs".
    std::string sync_tree(const std::string& below, bool can_fail);
    std::uint64_t written_below(const std::string& below) const;
    Outage outage_of(const std::string& path) const;

    const std::string directory_;
    const std::shared_ptr<Inode> root_;
    FaultRules rules_;
    std::mutex mutex_;  // Guards the members below, and every change of the backing directory.
    DiskModel model_ = DiskModel::kPosix;
    std::optional<CallTrace> trace_;
    InodeTable inodes_;
    UndoLog undo_;
    DirectoryLog directories_{undo_, kernel_clock()};
    SyncTimes sync_times_;
    std::map<std::string, std::uint64_t> written_bytes_;  // By the directory of the file.
    std::map<std::string, Outage> outages_;  // The directories whose power is being cut.
    std::map<std::string, std::shared_ptr<DiskThrottle>> throttles_;  // By directory.
    std::condition_variable power_changed_;
};

}  // namespace walrus::harness
