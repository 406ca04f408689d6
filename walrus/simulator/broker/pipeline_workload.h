// PipelineWorkload: producers without sequence numbers that keep many requests in flight.
#pragma once

#include <deque>

#include "walrus/simulator/broker/client_connection.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

// The segments are so small that the leader rotates within a burst, while each producer stays with
// the broker that it knows.  No batch is retried, so acknowledged offsets must increase.
class PipelineWorkload final : public Workload {
public:
    explicit PipelineWorkload(BrokerCluster& cluster);

    std::string finish() override;

private:
    struct Producer {
        ClientConnection leader;
        // These two describe the batch that was acknowledged last.
        std::int64_t offset = -1;
        std::uint64_t sent_ms = 0;
    };

    // Sends one batch, and schedules the next one.  A pause follows when `burst` is used up.
    void send(Producer& producer, std::uint64_t burst);
    void check_order(Producer& producer, std::int64_t offset, std::uint64_t sent_ms);
    // Notes the time if the network is reordering frames, and schedules the next call.
    void watch_network();

    BrokerCluster& cluster_;
    SimContext& context_;
    std::deque<Producer> producers_;
    std::size_t in_flight_ = 0;
    // The order of forwarded batches relies on the connection between two brokers, so the batches
    // that were sent before this time are not compared.
    std::uint64_t ordered_from_ms_ = 0;
    bool is_running_ = true;
};

}  // namespace walrus::broker_sim
