// ImplicitAdds: adds partitions to transactions on behalf of producers (KIP-890).
//
// With transaction.version 2, a producer sends no AddPartitionsToTxn.  The broker that receives its
// first batch for a partition asks the coordinator instead.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/core.h"

namespace walrus::broker {

// Used on the event loop.  `core` must outlive it.
class ImplicitAdds {
public:
    // Receives kAppended once this broker's metadata includes the addition, or else the result for
    // the waiting batch.
    using Done = std::function<void(const AppendResult&)>;

    // Only serve() needs the coordinator, which exists only on the main loop.
    ImplicitAdds(Core& core, TransactionCoordinator* coordinator)
        : core_(core), coordinator_(coordinator) {}

    // Asks the coordinator to add the partition.  `done` is never called before this returns.  The
    // partitions of one produce request share one call, and so one metadata command.
    void request(const cluster::ProducerStamp& stamp, cluster::TopicId partition, Done done);
    // Handles such a call on the coordinator.  The calls that arrive for a producer while one is
    // being stored share the next metadata command.
    void serve(const AddPartitionsCall& call, Done done);

private:
    using Producer = std::pair<cluster::ProducerId, std::uint16_t>;
    struct Unsent {
        std::set<cluster::TopicId> partitions;
        std::vector<Done> waiters;
    };

    void send(const Producer& producer);
    // Submits the producer's queued calls to the coordinator, until there are none.
    void submit_queued(const Producer& producer);

    Core& core_;
    TransactionCoordinator* const coordinator_;
    std::map<Producer, Unsent> unsent_;
    std::map<Producer, Unsent>
        queued_;  // Has an entry while a call of the producer is being stored.
};

}  // namespace walrus::broker
