// Fault: something done to one node from outside, seen to have happened, and undone.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "harness/driver/nodes.h"
#include "harness/resilience/clock/node_clocks.h"
#include "harness/resilience/fault/data_fault.h"
#include "harness/resilience/fault/dns_server.h"
#include "harness/resilience/fault/power_cut_recorder.h"
#include "harness/resilience/fault/process_control.h"
#include "harness/resilience/faultfs/fault_disk.h"
#include "harness/resilience/faultfs/node_disks.h"
#include "harness/resilience/network/link_shaper.h"
#include "harness/resilience/network/network.h"
#include "harness/resilience/network/object_store_proxy.h"
#include "harness/scenario/resilience.h"
#include "walrus/base/random.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// How long a broker may take to start, unless the scenario has a timeout multiplier.
inline constexpr std::uint64_t kStartTimeoutMs = 60'000;

// Calls `work` while the mutex, which the caller holds, is released.  `mutex` may be null.
template <class Work>
auto unlocked(std::mutex* mutex, const Work& work) {
    const auto lock_again = [](std::mutex* released) { released->lock(); };
    if (mutex != nullptr) mutex->unlock();
    const std::unique_ptr<std::mutex, decltype(lock_again)> guard(mutex, lock_again);
    return work();
}

// Calls `is_done` every `interval_ns` with the mutex held, and releases the mutex in between.
// Returns false after the timeout.
bool poll_unlocked(std::mutex* mutex, std::uint64_t timeout_ns, std::uint64_t interval_ns,
                   const std::function<bool()>& is_done);

// What faults work with; all of it outlives them.
struct FaultTools {
    Nodes& nodes;
    Random& random;
    Network* network = nullptr;  // Between the nodes; null: it cannot be cut.
    FaultDisk* disk = nullptr;   // Under all nodes; for faults that need it.
    // An acknowledged record, for kBitFlip; nothing: there is none yet.
    std::optional<RecordBytes> record = {};
    std::uint64_t start_timeout_ms = kStartTimeoutMs;  // For a node that is restarted.
    NodeClocks* clocks = nullptr;                      // Null unless the scenario has clock faults.
    NodeDisks* disks = nullptr;    // Null unless the disks are limited or there are several.
    LinkShaper* shaper = nullptr;  // Null without a network.
    DnsServer* dns = nullptr;      // Null unless the scenario has slow DNS.
    bool destroys_quorum = false;  // The scenario destroys too many nodes for a recovery.
    // Returns true if a step has destroyed or decommissioned the node, which must then stay down.
    // It is thread-safe.
    std::function<bool(std::uint32_t)> is_destroyed = [](std::uint32_t) { return false; };
    PowerCutRecorder* power_cuts = nullptr;  // If it is null, no evidence is collected.
    std::uint32_t fault_id = 0;
    ObjectStoreProxy* object_store = nullptr;  // Null unless the scenario has an object store.
    // The caller holds this mutex, unless it is null.  A fault releases it for long waits, so that
    // other steps can run meanwhile.
    std::mutex* mutex = nullptr;
    // The links that the active faults have broken, once for each fault.  It may be null.
    std::multiset<Link>* broken_links = nullptr;
    // The node's current system settings, which a rolling restart with changes needs and updates.
    Settings* node_settings = nullptr;
    // If it is set, the removal of a broker calls it with the mutex held, once the cluster has
    // accepted the removal.
    std::function<void()> on_leaving = {};
    // The fault must poll its operation for Fault::last_unfinished_ns().
    bool is_watched = false;
};

// Fails with kUnsupported, and says what is missing, if this host cannot inject the fault.
Status check_host_can_inject(FaultKind kind);

// What the harness could not establish about a fault's effect.  It is void if clients noticed it.
struct EffectDoubt {
    std::string what;
    // If it is false, the fault itself was proved or excused, and the run counts.
    bool invalidates = false;
};

// Used by one thread at a time.  heal() and then await_healed() are called
// after inject(), whether that succeeded or not.  They are two so that several nodes, which may
// need each other, can be brought back together.
class Fault {
public:
    virtual ~Fault() = default;

    // Prepares the fault, and returns the signal that starts it, or null if no signal does.  To hit
    // several nodes simultaneously, prepare all faults, send all signals, and then call inject() on
    // each fault.  For a single node, inject() alone is enough.
    virtual ProcessSignal* prepare() { return nullptr; }
    // Does the quick steps that must follow the signals of all nodes immediately.
    virtual void after_signals() {}
    // Does it and returns what was seen; an error: it was not seen to happen.
    virtual Result<std::string> inject() = 0;
    // Fails if the node never ran into the fault.  It is called just before heal(), for the faults
    // whose effect inject() cannot wait for.
    virtual Status check_effect() { return {}; }
    // Returns a doubt if nothing shows that the system ran into the fault.  It is called just
    // before heal(), if inject() has succeeded.
    virtual std::optional<EffectDoubt> doubt() { return std::nullopt; }
    // Returns the latest time at which the operation that inject() or await_healed() has waited for
    // is known to have been unfinished, or 0.  The wait itself can end much later than the
    // operation.
    virtual std::uint64_t last_unfinished_ns() const { return 0; }
    // Undoes it.
    virtual Result<std::string> heal() = 0;
    // Returns when the node answers clients again, with what was seen.  It returns immediately
    // after a fault that leaves the node running.  It is called without FaultTools::mutex, and
    // again after a failure that another step may have caused.
    virtual Result<std::string> await_healed() { return std::string(); }
    // Fails if the scenario, and not the system, is at fault for the state after await_healed().
    virtual Status check_healed() { return {}; }
};

// `plan.kind` must not be kCommand or kLoadBurst, which need no node.
std::unique_ptr<Fault> make_fault(const FaultPlan& plan, const FaultTools& tools,
                                  std::uint32_t node);

}  // namespace walrus::harness
