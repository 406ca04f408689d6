// What the reads of a history revealed about one partition.  Used only by the history checker.
#pragma once

#include <fmt/format.h>

#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <unordered_set>

#include "harness/check/checker.h"
#include "harness/resilience/history/history.h"

namespace walrus::harness::observed {

// Which record: writer and sequence in one number.
using RecordId = std::uint64_t;
inline constexpr unsigned kSequenceBits = 44;
inline constexpr RecordId kDamaged = ~RecordId{0};
inline constexpr RecordId kForeign = ~RecordId{1};

inline RecordId make_id(std::uint32_t writer, std::uint64_t sequence) {
    return (RecordId{writer} << kSequenceBits) | sequence;
}

inline std::string name_of(RecordId id) {
    if (id == kDamaged) return "a corrupt record";
    if (id == kForeign) return "a record of another run";
    return fmt::format("writer {} record {}", id >> kSequenceBits,
                       id & ((RecordId{1} << kSequenceBits) - 1));
}

struct TopicLog {
    std::map<std::uint64_t, RecordId> at;                 // By offset, from whoever saw it.
    std::unordered_map<RecordId, std::uint64_t> place;    // The first offset it was seen at.
    std::set<std::pair<std::uint64_t, RecordId>> others;  // Besides that in `at`; counted once.
    std::set<std::uint64_t> damaged;                      // Offsets at which somebody got damage.
    std::set<RecordId> final_ids;                         // In a final read that reached the end.
    std::unordered_set<RecordId> read_ids;  // In any read.  Only kept if the topic has retention.
    // The time at which a consumer first received each record whose outcome is unknown.
    std::unordered_map<RecordId, std::uint64_t> consumed_ns;
    std::uint64_t last_final_read_ns = 0;  // When the last read that reached the end began.
    // For each offset at which a consumer got an empty read, the time at which the last one began.
    std::map<std::uint64_t, std::uint64_t> empty_read_ns;
    bool read_to_end = false;
    std::unordered_set<RecordId> recovered_ids;  // In a read after the final crash.
    std::uint64_t read_back_ns = 0;  // When the last such read reached the end, if any did.
    // The records that the node of that read had returned before the crash, if it had been read.
    std::optional<std::unordered_set<RecordId>> ids_before_crash;
    std::set<std::pair<AnomalyKind, std::uint64_t>> wrong_fields;  // Each offset counts once.

    // Notes a complete read after the final crash, and what the same node had before that crash.
    void note_read_back(const PollOp& poll, const History& history);
};

inline std::map<std::uint64_t, RecordId> contents_of(const PollOp& poll) {
    std::map<std::uint64_t, RecordId> contents;
    for (const RecordRun& run : poll.runs) {
        for (std::uint64_t i = 0; i < run.count; ++i) {
            contents[run.offset + i] = make_id(run.writer, run.sequence + i);
        }
    }
    for (const std::uint64_t offset : poll.damaged) contents[offset] = kDamaged;
    for (const std::uint64_t offset : poll.foreign) contents[offset] = kForeign;
    return contents;
}

}  // namespace walrus::harness::observed
