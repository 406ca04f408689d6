// Recompressor: converts batches to the topic's compression.type on a worker thread.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/broker/partition/append.h"
#include "walrus/broker/partition/record_validation.h"

namespace walrus::broker {

// A part of a PartitionAppender.  It runs one job at a time, so that partitions take turns on the
// worker threads.
class Recompressor {
public:
    Recompressor(Core& core, PartitionAppender& appender) : core_(core), appender_(appender) {}

    // Holds the append back until its batch has been converted.
    void recompress(const cluster::Topic& found, const RecordRules& rules, PendingAppend&& append);
    bool is_running() const { return is_running_; }

private:
    // Replaces the batch of a held append, or rejects the append, and resumes the held appends.
    void on_recompressed(std::uint64_t number, Result<std::string> batch);

    Core& core_;
    PartitionAppender& appender_;
    bool is_running_ = false;
};

}  // namespace walrus::broker
