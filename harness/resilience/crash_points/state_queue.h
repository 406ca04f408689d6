// Enumerates the distinct disk states of recordings, and orders them.  This code is pure.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "harness/resilience/crash_points/recording.h"

namespace walrus::harness {

struct CrashFaults {
    bool kills = true;
    bool power_cuts = true;
    bool eio = true;
    bool enospc = true;
};

// A state to check.  With a fault, the recording is repeated to get the state, and the fault hits
// the call before the point.
struct QueuedState {
    CrashState state = {};
    std::optional<CallFault> fault = {};
};

struct CoverageCount {
    std::uint64_t checked = 0;
    std::uint64_t total = 0;
};

// States are of one kind if they have the same activity, call signature, type of crash and shape of
// tear.  The queue returns a state of each kind before it returns a second state of any kind.
class StateQueue {
public:
    // `can_initialize` is false if the driver cannot create its topic a second time.
    StateQueue(CrashFaults faults, bool can_initialize, std::uint64_t seed)
        : faults_(faults), can_initialize_(can_initialize), seed_(seed) {}

    void add(const std::shared_ptr<const Recording>& recording);
    // Returns true if the recovery changed the disk with a call that no added recovery made.
    bool has_new_recovery_calls(const Recording& recording) const;
    std::optional<QueuedState> next();

    // Returns how many states of every kind were returned, not counting exhausted kinds.
    std::uint64_t rounds() const;
    CoverageCount kinds() const;
    CoverageCount states() const;
    // Returns the counts for "kill", "power cut", "EIO" and "ENOSPC".
    std::map<std::string, CoverageCount> states_by_fault() const;

private:
    struct Kind {
        // The key counts the earlier states with the same neighbouring calls, so that unusual
        // surroundings come first.  Its second half spreads the other states over the run.
        std::multimap<std::pair<std::uint64_t, std::uint64_t>, QueuedState> waiting = {};
        std::map<std::string, std::uint64_t> contexts = {};
        std::string fault = {};
        std::uint64_t returned = 0;
        int priority = 0;
    };

    void add_crashes(const std::shared_ptr<const Recording>& recording,
                     std::set<std::size_t>& live_kills);
    void add_faults(const std::shared_ptr<const Recording>& recording,
                    const std::set<std::size_t>& live_kills);
    // `path` is the file that the crash affects.
    void push(QueuedState queued, const std::string& path);

    const CrashFaults faults_;
    const bool can_initialize_;
    const std::uint64_t seed_;
    std::map<std::string, Kind> kinds_;
    std::set<std::uint64_t> known_states_;
    std::set<std::string> recovery_calls_;
};

}  // namespace walrus::harness
