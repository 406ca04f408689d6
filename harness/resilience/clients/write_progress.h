// Tracks which partitions accept appends while the load runs.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "harness/resilience/history/history.h"

namespace walrus::harness {

// The latest events of one partition, over all writers.  A time of 0 means never.
struct PartitionProgress {
    std::uint64_t accepted_ns = 0;
    std::uint64_t failed_ns = 0;
    std::uint64_t in_flight = 0;
    std::string error = {};     // The error of the latest failure.
    bool was_rejected = false;  // The latest failure was definite, unlike a timeout.
    // Each rejection adds one, up to a limit, and each accepted append halves the number.  It stays
    // above zero while the partition rejects most appends.
    std::uint32_t recent_rejections = 0;

    // Returns true if an append is in flight, or if the latest outcome was a failure.
    bool is_waiting() const { return in_flight > 0 || failed_ns > accepted_ns; }
};

// Thread-safe.
class WriteProgress {
public:
    explicit WriteProgress(std::uint32_t partitions) : partitions_(partitions) {}

    void sent(const AppendOp& append);
    // Records the end of an append.  An accepted append was acknowledged, or belongs to a
    // transaction that the writer aborted on purpose.
    void finished(const AppendOp& append, bool was_accepted);

    PartitionProgress of(std::uint32_t partition) const;
    // Returns the time at which any partition last accepted an append.
    std::uint64_t last_accepted_ns() const;

private:
    mutable std::mutex mutex_;
    std::vector<PartitionProgress> partitions_;
    std::uint64_t last_accepted_ns_ = 0;
};

}  // namespace walrus::harness
