// Load: the topic, producers and consumers of one measurement.
#pragma once

#include <deque>
#include <thread>
#include <vector>

#include "compare/cpu/consumer.h"
#include "compare/cpu/prepared_batches.h"

namespace walrus::cpu_load {

struct LoadCounts {
    std::uint64_t requests = 0;  // A transaction counts as one request.
    std::uint64_t uncompressed_bytes = 0;
};

// The calling thread drives all producers, and each consumer has its own thread.  Broker 1 leads
// every partition and must be the coordinator.  Any error ends the program.
class Load {
public:
    // Creates the topic unless it exists, and connects the clients.
    explicit Load(LoadOptions options);

    // Does a third of the work, or writes the backlog for a catch-up load.
    void warm_up();
    // Does the work, and returns its size.
    LoadCounts run();
    void delete_topic();

private:
    struct Producer {
        BrokerConnection connection;
        std::optional<std::string> name;  // The transactional id or the consumer group.
        std::vector<std::int32_t> sequences;
        std::int32_t next_partition = 0;
        std::int32_t in_flight = 0;
        std::int64_t id = -1;
        std::int16_t epoch = -1;
    };

    // Creates the topic, waits for its leaders, and returns its end offsets.
    std::vector<std::int64_t> create_topic();
    void connect_producers();
    // Sends `make(producer)` on every connection, and repeats it while the coordinator is busy.
    template <class Response, class Make>
    void send_to_coordinator(std::int16_t version, const Make& make);
    // Returns the partitions of the producer's next request.
    std::vector<std::int32_t> next_partitions(const Producer& producer) const;
    void send_batches(Producer& producer);
    static void await_responses(Producer& producer, std::int32_t max_in_flight);
    // Starts threads that end when every consumer has read `records` records in total.
    std::vector<std::jthread> start_consumers(std::uint64_t records);
    // Makes at least `requests` requests of the configured kind.
    void work(std::uint64_t requests);
    void produce(std::uint64_t requests, bool has_consumers);
    // These make one offset commit or one transaction on every connection.
    void commit_offsets();
    void transact();

    const LoadOptions options_;
    std::vector<PreparedBatch> batches_;
    BrokerConnection admin_;
    std::vector<Producer> producers_;
    std::deque<Consumer> consumers_;
    LoadCounts counts_;
    std::uint64_t sent_batches_ = 0;
    std::uint64_t sent_records_ = 0;
    std::uint64_t sent_bytes_ = 0;
};

}  // namespace walrus::cpu_load
