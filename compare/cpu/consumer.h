// Consumer: reads all partitions through a fetch session, with the limits of the Java consumer.
#pragma once

#include <atomic>
#include <vector>

#include "compare/cpu/broker_connection.h"

namespace walrus::cpu_load {

class Consumer {
public:
    // `offsets` holds the first offset to read in each partition.
    Consumer(const LoadOptions& options, std::vector<std::int64_t> offsets);

    // Fetches until `records` records have arrived in total, and fails if more than that arrive.
    void read_until(std::uint64_t records);
    // Waits until another thread has read at least `records` records in total.
    void wait_for(std::uint64_t records) const;

private:
    // Makes one Fetch request, and returns the number of new records.
    std::uint64_t fetch();

    const std::string topic_;
    BrokerConnection connection_;
    std::vector<std::int64_t> offsets_;
    std::vector<std::size_t> advanced_;  // The partitions whose offset the session does not know.
    std::int32_t session_id_ = 0;
    std::int32_t session_epoch_ = 0;
    std::atomic<std::uint64_t> records_ = 0;
};

}  // namespace walrus::cpu_load
