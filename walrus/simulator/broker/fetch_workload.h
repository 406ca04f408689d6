// FetchWorkload: fetch sessions over many partitions, and offset lookups that race with appends.
#pragma once

#include <deque>

#include "walrus/simulator/broker/checkers/record_checker.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

class FetchWorkload final : public Workload {
public:
    explicit FetchWorkload(BrokerCluster& cluster);

    std::string finish() override;

private:
    struct Partition {
        Partition(BrokerCluster& cluster, const broker::TopicPartition& where);

        const std::int32_t index;
        RecordChecker checker;
        PartitionWriter writer;
        ClientConnection leader;
        std::uint64_t position = 0;        // The consumer's next offset.
        NodeId source = cluster::kNobody;  // The broker from which the consumer reads it.
    };
    // The consumer has one fetch session with each broker.
    struct Session {
        NodeId broker;
        ClientConnection connection;
        std::int32_t id = 0;
        std::int32_t epoch = 0;
        std::map<std::int32_t, std::uint64_t> offsets = {};  // As the broker knows them.
    };

    void write(Partition& partition);
    // Checks that lookups find the acknowledged record that has this offset and timestamp.
    void look_up(Partition& partition, std::int64_t offset, std::int64_t time_ms);
    // Asks for the leaders of the partitions that have no source, and schedules the next call.
    void refresh_sources();
    void fetch(Session& session);
    // Checks the records and the size of a response.
    void on_fetched(Session& session, const wire::FetchResponse& response, std::size_t max_bytes);

    BrokerCluster& cluster_;
    SimContext& context_;
    ClientConnection any_broker_{cluster_, AnyBroker()};
    std::deque<Partition> partitions_;
    std::deque<Session> sessions_;
    bool is_running_ = true;
};

}  // namespace walrus::broker_sim
