#include "harness/resilience/history/commit_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

namespace walrus::harness {
namespace {

// Returns true if a system of this durability class may lose confirmed writes in the fault.
bool exceeds_class(const FaultRecord& fault, Durability durability) {
    if (fault.kind == "power-loss" || fault.kind == "eio-on-sync")
        return durability < Durability::kDisk;
    return durability == Durability::kNone &&
           (fault.kind == "kill" || fault.kind == "term" || fault.kind == "restart-storm" ||
            fault.kind == "rolling-restart");
}

class CommitChecker {
public:
    CommitChecker(const History& history, HistoryVerdict& verdict)
        : history_(history), verdict_(verdict) {
        for (const CommitOp& commit : history.commits)
            partitions_[{commit.group, commit.topic}].confirmed.push_back(commit);
        for (const CommitOp& commit : history.failed_commits)
            partitions_[{commit.group, commit.topic}].failed.push_back(commit);
        for (auto& [key, partition] : partitions_)
            std::ranges::stable_sort(partition.confirmed, {}, &CommitOp::at_ns);
        for (const PollOp& poll : history.polls) {
            if (!poll.group) continue;
            auto& received = partitions_[{*poll.group, poll.topic}].received;
            for (const RecordRun& run : poll.runs) {
                for (std::uint64_t i = 0; i < run.count; ++i) received.push_back(run.offset + i);
            }
            received.insert(received.end(), poll.damaged.begin(), poll.damaged.end());
            received.insert(received.end(), poll.foreign.begin(), poll.foreign.end());
        }
        for (auto& [key, partition] : partitions_) std::ranges::sort(partition.received);
    }

    void check_assignments() {
        std::map<GroupKey, std::vector<std::uint64_t>> assigned_ns;
        for (const AssignmentOp& assignment : history_.assignments)
            assigned_ns[{assignment.group, assignment.member}].push_back(assignment.at_ns);
        std::set<std::tuple<GroupKey, std::uint32_t, std::uint32_t>> resumed;
        for (const PollOp& poll : history_.polls) {
            if (!poll.group || poll.runs.empty()) continue;
            const GroupKey member{*poll.group, poll.consumer};
            const std::vector<std::uint64_t>& times = assigned_ns[member];
            if (poll.assignment == 0 || poll.assignment > times.size()) continue;
            if (!resumed.emplace(member, poll.assignment, poll.topic).second) continue;
            const std::uint64_t offset = poll.runs.front().offset;
            check_position({*poll.group, poll.topic}, offset,
                           {times[poll.assignment - 1], poll.end_ns},
                           fmt::format("resumed at offset {}", offset));
        }
    }

    void check_stored(const StoredOffsets& stored) {
        // A client can commit a position after transaction markers or expired records.
        const bool has_gaps = history_.header.retention_ns > 0 ||
                              std::ranges::any_of(history_.appends, &AppendOp::ending_ns);
        for (std::uint32_t topic = 0; topic < stored.offsets.size(); ++topic) {
            const bool is_missing = stored.offsets[topic] < 0;
            const auto offset = static_cast<std::uint64_t>(is_missing ? 0 : stored.offsets[topic]);
            check_position(
                {stored.group, topic}, offset, {stored.at_ns, stored.at_ns},
                is_missing ? "ended without an offset" : fmt::format("ended at offset {}", offset));
            if (has_gaps && !history_.header.is_read_process_write) continue;
            const Partition& partition = partitions_[{stored.group, topic}];
            std::uint64_t limit = partition.received.empty() ? 0 : partition.received.back() + 1;
            for (const CommitOp& commit : partition.confirmed)
                limit = std::max(limit, commit.offset);
            if (offset <= limit) continue;
            verdict_.note(
                AnomalyKind::kPhantomCommit, 1,
                fmt::format("group {} ended at offset {} in {}, but never committed more than {}",
                            stored.group, offset, partition_name(history_.header, topic), limit));
        }
    }

private:
    using GroupKey =
        std::pair<std::uint32_t, std::uint32_t>;  // A group, and a partition or member.
    struct Partition {
        std::vector<CommitOp> confirmed = {};  // In the order of their confirmations.
        std::vector<CommitOp> failed = {};
        std::vector<std::uint64_t> received = {};  // Ascending offsets.
    };

    // Compares an offset that the coordinator returned during `fetch` with the last earlier commit.
    void check_position(GroupKey key, std::uint64_t offset, TimeSpan fetch,
                        const std::string& observation) {
        const Partition& partition = partitions_[key];
        const auto later =
            std::ranges::lower_bound(partition.confirmed, fetch.begin_ns, {}, &CommitOp::at_ns);
        if (later == partition.confirmed.begin()) return;
        const CommitOp& last = *std::prev(later);
        ++verdict_.checked_positions;
        if (offset >= last.offset) return;
        // A member's delayed or retried commit can overwrite its newer one in the same generation.
        const auto explains = [&](const CommitOp& other) {
            return other.member == last.member && other.assignment == last.assignment &&
                   std::ranges::lower_bound(partition.received, other.offset) ==
                       std::ranges::lower_bound(partition.received, offset);
        };
        if (std::ranges::any_of(partition.failed, explains) ||
            std::any_of(later, partition.confirmed.end(), explains))
            return;
        const auto excuses = [&](const FaultRecord& fault) {
            return exceeds_class(fault, history_.header.durability) &&
                   fault.begun_ns < fetch.end_ns &&
                   (fault.healed_ns == 0 || fault.healed_ns > last.at_ns);
        };
        if (std::ranges::any_of(history_.faults, excuses)) {
            ++verdict_.excused_positions;
            return;
        }
        verdict_.note(
            AnomalyKind::kLostCommit, 1,
            fmt::format("group {} {} in {} after its commit of {}", key.first, observation,
                        partition_name(history_.header, key.second), last.offset));
    }

    const History& history_;
    HistoryVerdict& verdict_;
    std::map<GroupKey, Partition> partitions_;
};

}  // namespace

void check_commits(const History& history, HistoryVerdict& verdict) {
    if (history.header.rules < 4 || history.header.has_share_groups()) return;
    CommitChecker checker(history, verdict);
    checker.check_assignments();
    for (const StoredOffsets& stored : history.stored_offsets) checker.check_stored(stored);
}

}  // namespace walrus::harness
