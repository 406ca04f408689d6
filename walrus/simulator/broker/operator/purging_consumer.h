// PurgingConsumer: commits offsets and deletes the records before them, as Kafka Streams does with
// a repartition topic.
#pragma once

#include <deque>

#include "walrus/simulator/broker/operator/topic_auditor.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

class PurgingConsumer final : public Workload {
public:
    // Requires a cluster with an object store.
    explicit PurgingConsumer(BrokerCluster& cluster);

    std::string finish() override;

private:
    // Commits the offset after a new record, and purges up to there if that has succeeded.
    void step();
    void step_later();
    // Sends `message`, and records it in the model as `request`.  Calls `then` after a success.
    template <class Message>
    void submit(ClientConnection& connection, const TopicRequest& request, const Message& message,
                std::function<void()> then);

    BrokerCluster& cluster_;
    SimContext& context_;
    TopicModel model_;
    std::optional<TopicAuditor> auditor_;
    ClientConnection coordinator_{cluster_};
    std::deque<ClientConnection> leaders_;  // By partition.
    std::size_t consumed_ = 0;              // An index into the model's records.
    bool is_waiting_ = false;
    bool is_stopped_ = false;
};

}  // namespace walrus::broker_sim
