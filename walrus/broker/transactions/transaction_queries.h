// TransactionQueries: asks transaction coordinators on behalf of the partitions of one shard.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/core.h"

namespace walrus::broker {

// Used on the shard's loop.  `core` must outlive it.
class TransactionQueries {
public:
    struct Query {
        TransactionStateCall::Action action = TransactionStateCall::Action::kRead;
        cluster::ProducerId producer = 0;
        std::uint16_t epoch = 0;
        std::string transactional_id = {};

        auto operator<=>(const Query&) const = default;
    };
    using Done = std::function<void(const TransactionStateAnswer&)>;

    explicit TransactionQueries(Core& core) : core_(core) {}

    // The equal queries of one event-loop iteration share one call, such as those for the batches
    // of one produce request.  `done` is never called before this returns.
    void ask(const Query& query, cluster::TopicId partition, Done done);

private:
    struct Unsent {
        std::set<cluster::TopicId> partitions;
        std::vector<Done> waiters;
    };

    void send(const Query& query);

    Core& core_;
    std::map<Query, Unsent> unsent_;
};

}  // namespace walrus::broker
