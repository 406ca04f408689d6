// Transactions: records in several partitions and offsets of groups that count together, or not at
// all.  How that is kept: walrus/spec/transactions.md.
//
// Error codes are Kafka's, as with groups: what a client does next depends on them.
#pragma once

#include <set>

#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// Who speaks.
struct Transactor {
    std::string name = {};       // Kafka's transactional id.
    std::int64_t producer = -1;  // These two: -1 when it has none yet.
    std::int16_t epoch = -1;
};

struct TransactionDescription {
    Transactor who = {};
    std::string_view state = {};  // Kafka's word, e.g. "Ongoing".
    std::uint64_t timeout_ms = 0;
    std::optional<std::uint64_t> began_ms = {};  // Of one that has not ended.
    std::vector<TopicPartition> partitions = {};
};

// On the loop.  Requests of one name take effect in their order, and are durable when answered.
class Transactions {
public:
    // With who the name is afterwards.
    using Done = std::function<void(ErrorCode, const Transactor&)>;
    using Places = std::set<std::pair<std::string, std::int32_t>>;

    virtual ~Transactions() = default;

    // Fences who had the name, and aborts what he left open.
    virtual void init(Transactor who, std::int64_t timeout_ms, Done done) = 0;
    // Begins a transaction unless one is open; it may write to these partitions from now on.
    virtual void add(Transactor who, const std::vector<TopicPartition>& places, Done done) = 0;
    // They become the group's when the open transaction commits.
    virtual void add_offsets(Transactor who, std::string group,
                             const std::vector<OffsetCommit>& offsets, Done done) = 0;
    virtual void end(Transactor who, bool commits, Done done) = 0;

    // For who must see no transaction in part.  Commits wait for `hold_ms` from now on (0: no
    // longer; nothing: as it is).  None has committed between two answers with the same stamp.
    // kConcurrentTransactions: one is at it.
    using Stamped = std::function<void(ErrorCode, std::uint64_t stamp)>;
    virtual void hold_commits(std::optional<std::uint64_t> hold_ms, Stamped done) = 0;

    // Where a transaction may still change the group's offsets.  Nothing: not known at the moment.
    virtual std::optional<Places> unstable(const std::string& group) const = 0;

    // These three on any node, as far as it has heard.
    virtual std::vector<std::string> names() const = 0;
    virtual std::optional<TransactionDescription> describe(const std::string& name) const = 0;
    virtual std::string_view name_of(std::int64_t producer) const = 0;  // "": none.
};

}  // namespace walrus::broker
