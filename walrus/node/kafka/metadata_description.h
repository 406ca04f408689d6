// A Metadata response whose partitions share their lists of brokers.
//
// A cluster has many partitions and few distinct lists.  Allocating each list for each partition
// would be most of the cost of a response.  The protocol's structs still define the fields on the
// wire.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "walrus/protocol/kafka/cluster_messages.h"

namespace walrus::node::kafka {

// Keeps one copy of each list.  References to the lists stay valid when this object is moved or
// copied.
class BrokerLists {
public:
    using List = std::vector<std::int32_t>;

    const List& share(const List& list) {
        if (list.empty()) return *lists_->begin();
        if (list != *recent_) recent_ = &*lists_->insert(list).first;
        return *recent_;
    }

private:
    std::shared_ptr<std::set<List>> lists_ = std::make_shared<std::set<List>>();
    const List* recent_ = &*lists_->emplace().first;  // The empty list sorts first.
};

struct MetadataDescription {
    struct Partition {
        protocol::kafka::ErrorCode error;
        std::int32_t index;
        std::int32_t leader_id;
        std::int32_t leader_epoch;
        const BrokerLists::List& replica_nodes;
        const BrokerLists::List& isr_nodes;
        const BrokerLists::List& offline_replicas;

        static void fields(auto& io, auto& m) { protocol::kafka::MetadataPartition::fields(io, m); }
    };
    struct Topic {
        protocol::kafka::ErrorCode error = {};
        std::string name = {};
        protocol::kafka::Uuid id = {};
        bool is_internal = false;
        std::vector<Partition> partitions = {};
        std::int32_t authorized_operations = protocol::kafka::kNoAuthorizedOperations;

        static void fields(auto& io, auto& m) {
            protocol::kafka::MetadataTopicResponse::fields(io, m);
        }
    };

    static constexpr auto kKey = protocol::kafka::MetadataResponse::kKey;
    BrokerLists lists = {};
    std::int32_t elected_controller = -1;  // It is not sent, and is -1 during an election.
    std::int32_t throttle_time_ms = 0;
    std::vector<protocol::kafka::MetadataBroker> brokers = {};
    std::optional<std::string> cluster_id = {};
    std::int32_t controller_id = -1;
    std::vector<Topic> topics = {};
    std::int32_t cluster_authorized_operations = protocol::kafka::kNoAuthorizedOperations;
    protocol::kafka::ErrorCode error = {};

    static void fields(auto& io, auto& m) { protocol::kafka::MetadataResponse::fields(io, m); }
};

}  // namespace walrus::node::kafka
