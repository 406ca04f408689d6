// Judges a history: what the system did wrong, by name.  Pure.
//
// What must hold, with three outcomes per append (acknowledged, failed, unknown):
//   - an acknowledged record is in the log once, intact, and behind the acknowledged records that
//     its writer sent to the topic before it;
//   - a failed one is nowhere; an unknown one may be there once, and must stay after it was read;
//   - an offset holds one record, whoever asks: acknowledgements, polls, final reads, every node;
//   - a consumer goes forward, is led past no record, and in the end has got everything;
//   - a consumer group receives every record at least once, and none before an earlier one;
//   - a share group finishes every record, and gets none again after its ACCEPT (share_checker.h);
//   - a record keeps its key, header and timestamp, and survives the final crash;
//   - topics agree with an operator's requests (operation_checker.h);
//   - confirmed offset commits stay (commit_checker.h);
//   - a read-process-write load has one output for each input (output_checker.h).
//
// With retention, these rules hold for a record until it may have expired (retention.h).
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "harness/check/checker.h"
#include "harness/resilience/history/group_deliveries.h"
#include "harness/resilience/history/history.h"

namespace walrus::harness {

// What became of the records of one append.
enum class RecordFate : std::uint8_t {
    kKept,       // Acknowledged and in the log, or read before it expired.
    kFailed,     // Rejected or aborted, and not in the log.
    kUnknown,    // It had no outcome, or its partition could not be read at the end.
    kAnomalous,  // Part of an anomaly other than a loss, such as a duplicate or a skip.
    kLost,       // Acknowledged or consumed, and missing from the log.
};
inline constexpr std::size_t kRecordFates = 5;

// What became of the records that one share group received.
struct ShareFigures {
    std::uint64_t received = 0;     // Distinct records.
    std::uint64_t redelivered = 0;  // Deliveries of records that the group had already received.
    std::uint64_t confirmed = 0;    // Records with a confirmed ACCEPT.
    // Records without one, which the coordinator reports as finished after an ACCEPT was sent.
    std::uint64_t unconfirmed = 0;
    std::uint64_t archived = 0;  // Records that reached the delivery limit without an ACCEPT.
};

struct HistoryVerdict {
    // Records.
    std::uint64_t acknowledged = 0;
    std::uint64_t failed = 0;
    std::uint64_t unknown = 0;
    std::uint64_t in_log = 0;         // Of this run, in the final reads.
    std::uint64_t unknown_found = 0;  // Of unknown outcome, and there.
    std::array<Anomaly, kAllAnomalyKinds> anomalies;
    // Topics of which no final read reached the end: whether anything of them is lost is not known.
    std::vector<std::uint32_t> unread_topics;
    // Acknowledged records of the unread topics, and those of `expired_unread`.
    std::uint64_t unchecked = 0;
    // Acknowledged records that retention deleted after they were read, and before any read.
    std::uint64_t expired = 0;
    std::uint64_t expired_unread = 0;
    // The lost records that a consumer had received, but whose append had an unknown outcome.
    std::uint64_t lost_unacknowledged = 0;
    // Records of the final log that were acknowledged before a consumer's empty read missed them.
    std::uint64_t read_stale = 0;
    std::vector<RecordFate> fates;     // One for each of History::appends.
    std::vector<GroupFigures> groups;  // One for each consumer group.
    std::vector<ShareFigures> share_groups;
    std::uint64_t lost_in_final_crash = 0;  // Lost records that the final reads still returned.
    std::uint64_t checked_positions = 0;    // Group positions that were compared with a commit.
    // Positions below a commit, after a fault that the durability class need not survive.
    std::uint64_t excused_positions = 0;
    std::uint64_t processed_once = 0;  // Input records with exactly one output.
    std::uint64_t unprocessed = 0;     // Input records without an output or a commit.

    const Anomaly& operator[](AnomalyKind kind) const {
        return anomalies[static_cast<std::size_t>(kind)];
    }
    std::uint64_t lost_acknowledged() const {
        return (*this)[AnomalyKind::kLostWrite].count - lost_unacknowledged;
    }
    // Counts an anomaly, and keeps the first few examples.
    void note(AnomalyKind kind, std::uint64_t count, const std::string& example) {
        constexpr std::size_t kExamples = 5;
        Anomaly& anomaly = anomalies[static_cast<std::size_t>(kind)];
        anomaly.count += count;
        if (anomaly.examples.size() < kExamples) anomaly.examples.push_back(example);
    }
    // Found, in the order of AnomalyKind.
    std::vector<AnomalyKind> found() const {
        std::vector<AnomalyKind> kinds;
        for (std::size_t i = 0; i < anomalies.size(); ++i) {
            if (anomalies[i].count > 0) kinds.push_back(static_cast<AnomalyKind>(i));
        }
        return kinds;
    }
};

// Without a final read of a topic nothing of it counts as lost or unseen.  In an incomplete history
// records beyond a writer's last append count as unknown, not as phantoms: their appends may have
// been sent.  The records of `read_stale` are an anomaly only with `linearizable_reads`.
HistoryVerdict judge_history(const History& history, bool linearizable_reads = false);

}  // namespace walrus::harness
