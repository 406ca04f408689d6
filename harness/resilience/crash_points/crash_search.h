// Records a run of a system, and checks the system on the disk states that crashes could leave.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "harness/resilience/crash_points/call_recorder.h"
#include "harness/resilience/crash_points/finding.h"
#include "harness/resilience/crash_points/state_queue.h"

namespace walrus::harness {

struct CrashSearchLimits {
    CrashFaults faults = {};
    DiskModel model = DiskModel::kPosix;  // A search under posix includes the states of ext4.
    std::uint64_t seed = 0;
    std::uint64_t records = 0;
    std::uint64_t max_states = UINT64_MAX;
    std::uint64_t duration_ns = 0;
    // After this time, the search ends as soon as it has tried every kind of state.
    std::uint64_t preferred_ns = 0;
    bool may_refuse = false;  // The system may refuse to start.
    // The second crash of each state is a power cut, as the final crash of a fault run is.
    bool ends_with_power_cut = false;
};

struct CrashSearchResult {
    std::uint64_t records = 0;
    std::uint64_t calls = 0;
    CoverageCount states = {};
    CoverageCount kinds = {};
    std::map<std::string, CoverageCount> states_by_fault = {};
    std::uint64_t unreached_faults = 0;  // Their call did not recur when the run was repeated.
    std::uint64_t refusals = 0;          // The starts that failed, as check.may_refuse allows.
    bool skips_syncs = false;  // The user has turned off the power cuts of a synced class.
    bool has_mapped_writes = false;
    std::uint64_t checking_ns = 0;
    std::vector<CrashFinding> findings = {};
    std::set<std::string> problems =
        {};  // The reasons why a search without findings proves little.
};

class CrashSearch {
public:
    struct Listener {
        std::function<void(const CrashSearchResult&)> on_progress = {};
        // Saves a finding, and completes its directory and its command.  It is called again with
        // the same index when a finding under posix turns out to occur under ext4 too.
        std::function<Status(std::size_t index, CrashFinding&, const CrashState&,
                             const Recording& failed)>
            on_finding = {};
    };

    CrashSearch(CallRecorder& recorder, CrashSearchLimits limits, Listener listener)
        : recorder_(recorder), limits_(limits), listener_(std::move(listener)) {}

    // Fails if the system does not work without faults.
    Result<CrashSearchResult> run();
    // Starts the system once on a saved state.
    Result<CrashSearchResult> replay(RecordingPlan plan);

private:
    using Recorded = std::shared_ptr<const Recording>;

    // Records a first start, a clean restart, a recovery after a kill, and another restart.
    Status record_run();
    // Records the first start on an empty disk.
    Result<Recorded> record_first_start(std::uint64_t records);
    bool should_continue(std::uint64_t elapsed_ns) const;
    // Recovers, reads, appends, crashes again, recovers and reads.
    Status check(const CrashState& state);
    // Repeats a recording with a fault, and checks the states after it.
    Status check_fault(const QueuedState& queued);
    // Starts the system on the state, and reports a failure.  It only queues a timeout.
    Result<Recorded> recover(const CrashState& state, std::uint64_t records);
    // Replaces the two arguments with the simplest crash at that point that also fails.
    Status simplify(CrashState& state, Recorded& failed);
    // Adds a failure to the finding of its cause.  A new finding must first fail a second time.
    // Returns false if it did not.
    Result<bool> report(const CrashState& state, const Recording& failed);
    // Reports the oldest queued timeout, if the state also fails with the full recovery timeout.
    Status confirm_timeout();
    // Confirms the timeouts that are left when the search ends, for a limited time.
    Status confirm_last_timeouts(std::uint64_t deadline_ns);
    // Checks the next state or timeout.  Returns false if there is none.
    Result<bool> check_next();
    // Adds a problem for each premise of a pass that the search has not established.
    void check_premises();
    bool has_findings() const;
    bool has_failed(const Recording& recording) const;
    void publish_progress();

    CallRecorder& recorder_;
    const CrashSearchLimits limits_;
    const Listener listener_;
    std::optional<StateQueue> queue_;
    CrashSearchResult result_;
    std::deque<std::pair<CrashState, Recorded>> timeouts_;
    std::uint64_t timed_out_ns_ = 0;  // The duration of the attempts that timed out.
    bool has_confirmed_hang_ = false;
    std::uint64_t added_recoveries_ = 0;
    // The system has returned acknowledged records after any crash, and after a power cut that
    // lost everything unsynced.
    bool has_survived_crash_ = false;
    bool has_survived_power_cut_ = false;
    // The errors that were tried during appends, and whether one of each has struck.
    std::map<std::string, bool> append_errors_;
};

}  // namespace walrus::harness
