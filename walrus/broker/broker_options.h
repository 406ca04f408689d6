// The settings of a ClusterBroker.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/base/result.h"
#include "walrus/broker/share/share_options.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

class RemoteContext;

struct ClusterBrokerOptions {
    // What a topic has that says nothing else, by config name; "walrus.replication.factor" is
    // otherwise 3, or the number of nodes if there are fewer.
    std::vector<ConfigEntry> topic_defaults = {};
    std::uint32_t max_topics = 10'000;
    std::uint32_t max_partitions = 10'000;      // Of one topic.
    std::uint64_t max_batch_bytes = 1'048'588;  // Of topics that do not say it; as Kafka has it.
    std::uint64_t most_batch_bytes = 4 << 20;   // That go into the nodes' logs.
    // Of appends and PUTs that wait for leaders; beyond, no more are begun (waiting_room.h).
    std::uint64_t max_waiting_bytes = 32 << 20;
    // How long a request of the text protocol, a change of a topic, or an append that finds its
    // leader changing segments, is tried.
    std::uint64_t patience_ms = 10'000;
    // One call to another node; its answer was lost, or the node is.
    std::uint64_t call_timeout_ms = 2'000;
    std::uint64_t compaction_interval_ms = 15'000;
    // Memory for the keys of the compactions of all shards.
    std::uint64_t compaction_key_bytes = 128 << 20;
    std::uint64_t tail_cache_bytes = 2 << 20;       // The limit for the TailCaches of all shards.
    std::uint64_t fine_time_index_bytes = 1 << 20;  // The same for their FineTimeIndexes.
    // Kafka: transaction.max.timeout.ms.
    std::uint64_t transaction_max_timeout_ms = 900'000;
    // Kafka: transactional.id.expiration.ms.
    std::uint64_t transactional_id_expiration_ms = 604'800'000;
    // At this number of transactional ids, a new id evicts the least recently used ones.
    std::uint64_t max_transactional_ids = 2'000'000;
    // Metadata bytes for transactional ids, if the metadata's budget allows as many.  Near this
    // limit, the least recently used ids are evicted.
    std::uint64_t transactional_id_bytes = 896 << 20;
    // Kafka: producer.id.expiration.ms.  It must equal the value in member::MemberOptions.
    std::uint64_t producer_id_expiration_ms = 86'400'000;
    std::shared_ptr<RemoteContext> remote = {};    // It is null without an object store.
    std::uint64_t remote_cache_bytes = 256 << 20;  // For the records that are downloaded from it.
    ShareOptions share = {};

    // Runs the recompression of a batch on another thread.  If it is empty, the loop does that.
    std::function<void(std::function<void()>)> run_compression = {};
    // If it is false, this broker never moves groups and transactions to the coordinator logs as
    // the controller.  Tests thus keep the state of a cluster between its upgrade and the move.
    bool uses_group_logs = true;
    // The groups of this coordinator log, or of all logs if it is 0, may have had another
    // coordinator.  Their members in memory must be forgotten.
    std::function<void(std::uint32_t log)> coordinator_changed = {};
    // It is called after new metadata has been applied, before any client hears of the change.
    std::function<void()> metadata_applied = {};
    // The node cannot go on; the process must end.
    std::function<void(const Error&)> failed = {};
    Clock* clock = nullptr;  // For how long appends take; null: the real one.
};

}  // namespace walrus::broker
