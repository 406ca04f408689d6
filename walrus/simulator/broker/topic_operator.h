// TopicOperator: creates, alters, grows and deletes two topics at random, beside another workload.
#pragma once

#include <deque>
#include <string>

#include "walrus/simulator/broker/client_connection.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// It sends its requests to any broker, often two at once.  Each request sets a retention that no
// other request sets, so every config that a broker reports can be traced to one request.
class TopicOperator final : public Workload {
public:
    explicit TopicOperator(BrokerCluster& cluster);

    std::string finish() override;

private:
    enum class Kind : std::uint8_t { kCreate, kAlter, kGrow, kDelete };
    struct Request {
        Kind kind = Kind::kCreate;
        std::string topic = {};
        std::uint32_t partitions = 0;
        std::uint64_t sent_ms = 0;
        std::uint64_t ended_ms = UINT64_MAX;  // It keeps this value if the outcome is unknown.
        bool is_accepted = false;
        bool is_refused = false;
        bool was_reported = false;  // Some broker has reported its retention.
    };

    void step();
    void send(Kind kind, const std::string& topic);
    // Checks what the broker shows to its clients.
    void check_view(BrokerHost& host, const std::string& topic);
    // Checks that each accepted request is in effect, unless another one may have replaced it.
    void check_outcome(const std::string& topic);

    BrokerCluster& cluster_;
    SimContext& context_;
    ClientConnection connection_{cluster_};
    // Below cluster version 7, an interrupted deletion leaves a smaller topic.
    const bool starts_with_records_;
    std::deque<Request> requests_;
    std::size_t in_flight_ = 0;
    bool is_stopped_ = false;
};

}  // namespace walrus::broker_sim
