// TopicOperator: creates, alters, grows, purges, deletes and recreates one topic at random.
#pragma once

#include <deque>

#include "walrus/simulator/broker/operator/topic_auditor.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// It sends its requests to any broker, often two at once.  Each request sets a retention that no
// other request sets, so every config that a broker reports can be traced to one request.
class TopicOperator final : public Workload {
public:
    TopicOperator(BrokerCluster& cluster, std::string topic);

    std::string finish() override;

private:
    void step();
    void send(TopicRequest::Kind kind);
    // Each of these draws the details of its request, and sends it.
    void create(TopicRequest& request);
    void alter(TopicRequest& request);
    void remove(TopicRequest& request);
    void purge(TopicRequest& request);
    // Sends `message`, and records its outcome in `request`.
    template <class Message>
    void submit(TopicRequest& request, const Message& message, std::int16_t min_version = 0);
    std::uint32_t draw_partitions();
    std::uint64_t draw_retention_ms();
    // Checks what the broker shows to its clients.
    void check_view(BrokerHost& host);
    // Returns what keeps the topic from its final state, or checks that state and returns "".
    std::string check_outcome();

    BrokerCluster& cluster_;
    SimContext& context_;
    const std::string topic_;
    TopicModel model_;
    std::optional<TopicAuditor> auditor_;
    std::deque<ClientConnection> connections_;
    std::size_t in_flight_ = 0;
    bool is_stopped_ = false;
};

}  // namespace walrus::broker_sim
