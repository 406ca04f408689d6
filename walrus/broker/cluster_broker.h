// ClusterBroker: the Broker of a node of a cluster, over a member::ClusterMember.
//
//   Kafka's clients -> Broker, Partition: this node's partitions if it leads them, else kNotLeader
//   text clients    -> RecordService: any topic, sent on to the node that leads it
//   groups          -> OffsetStore: cursors of the metadata log
//
// A partition is a topic of the cluster (topic_names.h), its epochs are the numbers of its
// segments. What topics' configs mean here: cluster_configs.h.
//
//   auto broker = ClusterBroker::open(options, loop);
//   auto member = ClusterMember::open(member_options, loop, transport, (*broker)->watcher());
//   (*broker)->start(**member);
//   ...
//   (*broker)->close();       everything that waits is answered
//   member->close();          then the member goes, then the broker
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/base/result.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/text/record_service.h"
#include "walrus/broker/topics/cluster_configs.h"
#include "walrus/cluster/member/member.h"
#include "walrus/net/loop.h"

namespace walrus::broker {

struct ClusterBrokerOptions {
    // What a topic has that says nothing else, by config name; "walrus.replication.factor" is
    // otherwise 3, or the number of nodes if there are fewer.
    std::vector<ConfigEntry> topic_defaults = {};
    std::uint32_t max_topics = 10'000;
    std::uint32_t max_partitions = 1'000;       // Of one topic.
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
    // Memory for the keys of one compaction; where there are more, the next one goes on.
    std::uint64_t compaction_key_bytes = 128 << 20;

    // This node begins or ends to coordinate groups: their members in memory are to be forgotten.
    std::function<void()> coordinator_changed = {};
    // The node cannot go on; the process must end.
    std::function<void(const Error&)> failed = {};
    Clock* clock = nullptr;  // For how long appends take; null: the real one.
};

// For member::MemberOptions: of a record batch.
std::int64_t latest_ms(std::string_view batch);
cluster::ProducerStamp stamp_of(std::string_view batch);

// What they say of topics.  kInvalidArgument: a default that cannot be.
Result<ClusterConfigs> configs_of(const ClusterBrokerOptions& options);

// Used on the loop, which outlives it.
class ClusterBroker : public Broker, public RecordService {
public:
    // kInvalidArgument: a default that cannot be.
    static Result<std::unique_ptr<ClusterBroker>> open(ClusterBrokerOptions options,
                                                       net::Loop& loop);

    // To be given to ClusterMember::open(); what it is told before start() is made up for there.
    virtual member::MemberWatcher& watcher() = 0;
    // `member` is not destroyed before close().  Takes its call handler.
    virtual void start(member::ClusterMember& member) = 0;
    // Answers everything that waits with kClosed, and later calls too; leaves the member alone.
    virtual void close() = 0;

    virtual OffsetStore& offsets() = 0;
};

}  // namespace walrus::broker
