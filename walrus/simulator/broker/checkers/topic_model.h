// TopicModel: what must exist under one topic name, according to the clients' history alone.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "walrus/broker/types.h"

namespace walrus::broker_sim {

struct TopicRequest {
    enum class Kind : std::uint8_t { kCreate, kAlter, kGrow, kDelete, kPurge, kCommit };
    enum class Outcome : std::uint8_t { kUnknown, kAccepted, kRefused };

    Kind kind = Kind::kCreate;
    std::uint64_t sent_ms = 0;
    // A request with an unknown outcome never ends, because it may take effect at any time.
    std::uint64_t ended_ms = UINT64_MAX;
    Outcome outcome = Outcome::kUnknown;
    std::uint32_t partitions = 0;    // The number that a creation or a growth asks for.
    std::uint64_t retention_ms = 0;  // The value that a creation or an alteration sets.
    std::int32_t partition = 0;      // A purge deletes this partition's records below `offset`.
    std::int64_t offset = 0;         // A commit stores it for the one group that reads the topic.
    // The id that a creation returned or a deletion named.  Each recreation has a new one.
    std::optional<broker::TopicUuid> id = {};
};

struct AcknowledgedRecord {
    broker::TopicUuid topic = {};
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    std::uint64_t value = 0;
    std::uint64_t sent_ms = 0;
    std::uint64_t acknowledged_ms = 0;
};

// The functions consider every order in which concurrent requests could have taken effect.
struct TopicModel {
    std::deque<TopicRequest> requests;
    std::deque<AcknowledgedRecord> records;

    // Returns the model of a state that was taken at an unknown time between these two.
    TopicModel as_of(std::uint64_t earliest_ms, std::uint64_t latest_ms) const;
    // Returns true if a deletion, a purge or a retention allows the record to be gone.
    bool may_be_gone(const AcknowledgedRecord& record, std::uint64_t now_ms) const;
    // Returns true if an accepted deletion or purge covers the record.
    bool must_be_gone(const AcknowledgedRecord& record) const;
    // These return true if a request that was not refused has asked for the value.
    bool explains_partitions(std::uint32_t partitions) const;
    bool explains_retention(std::uint64_t retention_ms) const;
    // Returns true if the group can have this offset.  Without a commit, its offset is 0.
    bool explains_commit(std::int32_t partition, std::int64_t offset) const;
    // Returns an accepted request that the final state contradicts, or null.  A topic that does
    // not exist has 0 partitions.
    const TopicRequest* find_lost_request(std::uint32_t partitions,
                                          std::uint64_t retention_ms) const;
};

}  // namespace walrus::broker_sim
