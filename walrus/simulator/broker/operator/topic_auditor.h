// TopicAuditor: writes to a topic that the operator changes, and reads its records back.
#pragma once

#include "walrus/simulator/broker/checkers/topic_model.h"
#include "walrus/simulator/broker/client_connection.h"

namespace walrus::broker_sim {

// It names the topic by its id, so each record belongs to one known incarnation of the topic.
class TopicAuditor {
public:
    TopicAuditor(BrokerCluster& cluster, std::string topic, TopicModel& model);

    // Stops writing, and checks every record once.  Returns what it still waits for, or "".
    std::string finish();

private:
    // Asks a random broker for the topic, and then writes or audits.
    void step();
    void step_later();
    // Sends one request with a record for several partitions of the leader of `first`.
    void write(const wire::MetadataTopicResponse& topic, const wire::MetadataPartition& first);
    // Fetches a record.  `is_final` says that all brokers have current metadata.
    void audit(const wire::MetadataTopicResponse& topic, const AcknowledgedRecord& record,
               bool is_final);
    void judge(const AcknowledgedRecord& record, bool exists, bool is_final);

    BrokerCluster& cluster_;
    SimContext& context_;
    const std::string topic_;
    TopicModel& model_;
    ClientConnection connection_{cluster_, AnyBroker()};
    std::uint64_t last_value_ = 0;
    std::optional<std::size_t> audited_;  // The progress of the final check.
};

}  // namespace walrus::broker_sim
