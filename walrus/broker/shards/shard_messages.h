// The frequent messages between the main loop and the partitions of another shard.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "walrus/broker/partition/partition.h"

namespace walrus::broker {

struct ShardAppend {
    std::uint64_t ticket = 0;
    cluster::TopicId partition = 0;
    Bytes batch = {};
    std::shared_ptr<const void> owner = {};
    std::optional<records::CheckedBatch> checked = {};
    const void* source = nullptr;        // As in AppendOptions.
    std::uint64_t known_rejections = 0;  // The latest ShardReport::rejections at the main loop.
    bool must_copy = false;              // `owner` keeps much more alive than this batch.
    bool adds_partition = false;
    bool is_awaited = false;  // A consumer is waiting at the end of the partition.
};

// With ticket 0, it only reports new offsets.
struct ShardAppendReply {
    std::uint64_t ticket = 0;
    cluster::TopicId partition = 0;
    ReadableOffsets offsets = {};
    AppendResult result = {};
};

struct ShardFetch {
    std::uint64_t ticket = 0;
    cluster::TopicId partition = 0;
    std::weak_ptr<const void> reader = {};  // The shard must not lock it.
    Offset from = {};
    std::uint64_t max_bytes = 0;
    bool is_read_committed = false;
    bool is_follower_read = false;
    std::uint64_t since_ms = 0;  // As in FollowerRead.
};

struct ShardFetchReply {
    std::uint64_t ticket = 0;
    FetchedBatches batches = {};
};

// It follows each group of replies.
struct ShardReport {
    BrokerCounters counters = {};
    std::uint64_t waiting_bytes = 0;  // The size of the appends that are held back or forwarded.
    std::uint64_t rejections = 0;     // The number of appends that failed with a retriable error.
};

}  // namespace walrus::broker
