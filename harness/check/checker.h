// Checker: compares what was read back with what the writers' journals say.
//
// Every acknowledged record must be there exactly once, intact, and in its writer's order within a
// topic; a failed one must not be there; an unknown one may be there once.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "harness/workload/journal.h"
#include "harness/workload/payload.h"
#include "walrus/base/bytes.h"

namespace walrus::harness {

// Jepsen's names where it has one.
enum class AnomalyKind {
    kLostWrite,         // Acknowledged, and not there.
    kDuplicate,         // There more than once.
    kNonmonotonicPoll,  // Behind a later record of the same writer in the same topic.
    kCorrupt,           // Not the bytes that were written.
    kPhantom,           // Never sent in this run.
    kFailedVisible,     // "G1a": reported as failed, yet there.
    // The rest are found in histories (history_checker.h), and kPollSkip also in Kafka workloads.
    kInconsistentOffsets,  // Two records at one offset.
    kPollSkip,             // A consumer was led past a record.
    kUnseen,               // Acknowledged and in the log, and a consumer never got it.
    kReplicaDivergence,    // Two nodes hold different logs.
    kStaleRead,            // Acknowledged, not there for a read, and there for a later one.
    kOpenVisible,          // Read before its transaction was asked to end (G1b).
    kHalfTransaction,      // Some of its records are there, and some are not.
    kRedelivery,           // A share group got a record after its ACCEPT, or twice without a fault.
    kUnfinished,           // A share group received a record, and never finished it.
    kWrongKey,             // A record was read with another key than it was sent with.
    kWrongHeader,          // A record's header is missing or changed.
    kWrongTimestamp,       // A record's CreateTime timestamp is not the producer's.
    kLostCommit,           // A group's offset fell below a confirmed commit.
    kPhantomCommit,        // A group's stored offset is above every commit.
    kLostOutput,           // An input record's offset is committed, but it has no output.
    kDuplicateOutput,      // An input record has more than one committed output.
    kWrongTopicState,      // A topic's state contradicts the responses that an operator got.
};
inline constexpr std::size_t kAnomalyKinds = 8;  // A benchmark's verdict has the first kinds.
inline constexpr std::size_t kHistoryAnomalyKinds = 11;
inline constexpr std::size_t kTransactionAnomalyKinds = 13;  // In a history with transactions.
inline constexpr std::size_t kShareAnomalyKinds = 15;        // In a history with share groups.
inline constexpr std::size_t kClientAnomalyKinds = 22;       // In a history without an operator.
inline constexpr std::size_t kAllAnomalyKinds = 23;
std::string_view anomaly_name(AnomalyKind kind);

struct Anomaly {
    std::uint64_t count = 0;
    std::vector<std::string> examples;  // The first few.
};

struct Verdict {
    std::uint64_t acknowledged = 0;   // Records that had to be there.
    std::uint64_t read = 0;           // Records that were there, whatever they were.
    std::uint64_t unknown_found = 0;  // Of unknown outcome, and there.
    std::array<Anomaly, kAnomalyKinds> anomalies;

    bool ok() const;
    const Anomaly& operator[](AnomalyKind kind) const {
        return anomalies[static_cast<std::size_t>(kind)];
    }
    // "lost-write: 3 (writer 0 record 96, ...); duplicate: 1 (...)"; "" when ok.
    std::string summary() const;
};

// Used by one thread at a time.  Memory: one bit per record sent.
class Checker {
public:
    // `journal` must outlive the checker.
    Checker(std::uint64_t run_id, const Journal& journal);

    // What follows is read from another topic, from its start.
    void begin_topic();
    // The next record in log order.
    void observe(Bytes record);
    // Checks the next record of a partition of a Kafka workload.  `next_in_partition` belongs to
    // the record's producer and partition, starts at 0, and is updated here.
    void observe(const RecordIdentity& identity, bool is_intact, std::uint64_t& next_in_partition);
    // Counts an anomaly that the caller found.
    void note(AnomalyKind kind, const std::string& example);
    // After the last record: looks for what is missing.
    Verdict finish();

private:
    struct WriterState {
        std::vector<std::uint64_t> seen;  // A bit per sequence number.
        std::uint64_t next_in_topic = 0;  // One past the highest seen in this topic.
    };

    const std::uint64_t run_id_;
    const Journal& journal_;
    std::vector<WriterState> writers_;
    Verdict verdict_;
};

}  // namespace walrus::harness
