// StalledFetches: finds the partitions whose records a broker cannot read from its storage.
//
// librdkafka retries KAFKA_STORAGE_ERROR for ever, and does not report it.  Its statistics show
// which partitions make no progress, and a separate Fetch request shows why.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "walrus/client/cli/context.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client {

// `context` must outlive it.
class StalledFetches {
public:
    StalledFetches(const Context& context, std::string topic)
        : context_(context), topic_(std::move(topic)) {}

    // Takes librdkafka's latest statistics, or "", and examines at most one stalled partition.
    // kCorruption: an object is missing or corrupt.  kIo: a storage error has lasted for --timeout.
    Status check(const std::string& statistics);

private:
    struct Position {
        std::int64_t offset = 0;
        bool is_stalled = false;
        std::uint64_t examined_ns = 0;
        std::uint64_t failing_since_ns = 0;  // It is 0 unless the broker has reported an error.
    };

    // Keeps the positions of the partitions that wait for existing records.
    void update(const std::string& statistics);
    // Returns true if the leader responds to a fetch with KAFKA_STORAGE_ERROR.
    bool has_storage_error(std::int32_t partition, std::int64_t offset);
    // Returns the error with which the admin API fails to read the offset, or "".
    std::string cause_of_failure(std::int32_t partition, std::int64_t offset) const;

    const Context& context_;
    const std::string topic_;
    std::unique_ptr<KafkaNodes> nodes_;
    std::map<std::int32_t, Position> positions_;
};

}  // namespace walrus::client
