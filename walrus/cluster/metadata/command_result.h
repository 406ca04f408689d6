// What came of a command of the metadata log.
#pragma once

#include <cstdint>
#include <vector>

#include "walrus/cluster/metadata/types.h"

namespace walrus::cluster {

// Why a command did what it did.  Everything but kApplied left the state as it was.
enum class Outcome : std::uint8_t {
    kApplied,
    kMalformed,          // Bytes that are no command of this version.
    kStaleIndex,         // This index was applied before.
    kInvalid,            // Impossible whatever the state: a bad name, configuration or length.
    kNotFound,           // No such node, topic, segment or cursor.
    kAlreadyExists,      // The topic exists; its id is in the result.
    kStaleEpoch,         // The segment is in a newer reign: the proposer lost.
    kStaleVersion,       // The thing changed since the proposer looked.
    kWrongState,         // Not for a segment, topic or node in this state.
    kStaleNode,          // Names a boot id or disk that is not the registered one, or not live.
    kNotEnoughReplicas,  // Fewer copies than the rules ask for.
    kInUse,              // A removed node would take copies with it.
    kLimit,              // A bound of the state is reached.
    kOutOfRange,         // A cursor or log start beyond what exists.
};
constexpr Outcome last_of(Outcome) {
    return Outcome::kOutOfRange;
}
// Stable lower-case name, e.g. "stale-epoch".
const char* outcome_name(Outcome outcome);

struct CommandResult {
    Outcome outcome = Outcome::kApplied;
    Index index = 0;            // Where it was applied, the first time.
    TopicId topic = 0;          // The topic that was meant, if it exists.
    SegmentNumber segment = 0;  // The segment that was opened or changed.
    Epoch epoch = {};           // Of `segment` afterwards.
    ProducerId producer = 0;
    std::uint16_t producer_epoch = 0;
    std::vector<Outcome> items = {};  // CommitCursors, TrimTopics: one of each.
    // The partitions that a command for a whole topic has created, changed or deleted.  This list
    // is not encoded, and it is empty in the result of a repeated command.
    std::vector<TopicId> partitions = {};

    bool applied() const { return outcome == Outcome::kApplied; }
    bool operator==(const CommandResult&) const = default;
};

}  // namespace walrus::cluster
