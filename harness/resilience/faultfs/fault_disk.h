// FaultDisk: a directory of the run's own in which a power cut can be had.
//
// A walrus-faultfs process serves the mount.  It ends with the calling thread, and the mount
// is private to the calling thread's namespace, so that nothing is left behind by anything.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "harness/driver/disk_model.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/supervised_process.h"
#include "harness/resilience/faultfs/call_trace.h"
#include "harness/resilience/history/power_cut.h"
#include "walrus/base/result.h"

namespace walrus::harness {

class SyncInterceptor;
struct SyncCall;

struct PowerLoss {
    std::string directory;         // At or below the mount: what loses power.
    std::uint64_t torn_bytes = 0;  // 512 or 4096: some such sectors survive.  0: none.
    std::uint64_t seed = 0;
    std::string watched_file = {};  // Below `directory`.  It becomes PowerCutRecord::newest_file.
};

struct DiskFacts {
    std::uint64_t hits = 0;  // Operations that a rule changed.
    std::string last_hit;
    std::uint64_t unsynced_bytes = 0;
};

// Returns the path of walrus-faultfs, or "" if this build has none.
std::string faultfs_program();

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

    // Selects the disk model of later power cuts.  The default is posix.
    Status set_model(DiskModel model);
    // These two register a node, so that its sync() and syncfs() cover only its own data directory.
    // The calls of an unregistered process cover the whole mount.
    void set_node_process(std::uint32_t node, pid_t pid);
    Status set_node_directory(std::uint32_t node, const std::string& directory);
    // Returns the number of bytes written to the nodes' directories since they were registered.
    Result<std::uint64_t> written_bytes();
    // Writes back the dirty pages of shared mappings, without making them durable.
    // An empty `directory` means the whole mount.
    void write_back_mappings(const std::string& directory = "") const;
    // Returns a path that reaches the files of a directory without passing through the mount, so
    // that no fault applies.  This process and its children may read through it.
    std::string backing_path(const std::string& directory);

    // Makes every sync in the directory wait.  power_off() and cut_power() must follow.
    Status stall_syncs(const std::string& directory);
    // Fails the waiting syncs and all later ones until cut_power().  Send SIGKILL first, so that
    // the node never sees these errors.  A killed process cannot exit while its sync waits.
    Status power_off(const std::string& directory);
    // Nobody may have a file of it open.  Returns the changes that were discarded.
    Result<PowerCutRecord> cut_power(const PowerLoss& loss);
    // The next syncs there fail with EIO, and what they were to make durable is lost.
    Status fail_syncs(const std::string& directory, std::uint64_t times);
    // Each write and each sync there takes this much longer.
    Status slow_down(const std::string& directory, std::uint64_t delay_ms);
    // No more of the two.
    Status heal(const std::string& directory);
    // Passes every read, write and sync in the directory through the DiskThrottle in that file.
    Status throttle(const std::string& directory, const std::string& throttle_path);
    Result<DiskFacts> facts();

    // Empties `file`, and traces all further calls into it.  cut_power() no longer works
    // afterwards.
    Status start_trace(const FileDescriptor& file, const std::optional<CallFault>& fault);
    // Returns true if the fault of the trace has struck.  Later calls then succeed.
    Result<bool> end_call_fault();

private:
    struct Node {
        pid_t pid = 0;
        std::string directory;
        std::uint64_t initial_bytes = 0;  // Written before the directory was registered.
    };

    FaultDisk(std::string directory, PipedProcess server);
    Result<std::string> read_line();
    // The rest of an answer that begins with "ok".
    Result<std::string> ask(const std::string& line);
    // As ask(), for a request whose response has no value.
    Status tell(const std::string& line);
    std::string inside(const std::string& path);
    Result<std::uint64_t> written_below(const std::string& directory);
    // Returns a copy of nodes_.
    std::map<std::uint32_t, Node> nodes() const;
    // Returns the data directory of the thread's node, or the whole mount if it has no node.
    std::string directory_of(pid_t thread) const;
    // Serves sync() or syncfs() on a thread of the interceptor.
    std::optional<int> handle_sync(const SyncCall& call);

    const std::string directory_;
    FileDescriptor backing_;  // The directory below the mount.
    PipedProcess server_;
    mutable std::mutex mutex_;                     // Guards the server's pipes and the two maps.
    std::map<std::string, std::string> resolved_;  // The results of inside().
    std::map<std::uint32_t, Node> nodes_;
    std::unique_ptr<SyncInterceptor> interceptor_;
};

}  // namespace walrus::harness
