// The actions of the request client, and the state that they share across steps.
#pragma once

#include <atomic>

#include "compare/kafka/requests/cluster_client.h"
#include "compare/kafka/requests/prepared_batches.h"
#include "walrus/protocol/kafka/consumer_group_messages.h"
#include "walrus/records/compression.h"

namespace walrus::compare {

struct JoinedMember {
    std::string id;
    std::int32_t epoch = 0;  // The generation, in a classic group.
    std::vector<kafka::HeldTopic> owned = {};
};

// The offsets that a partition got from the last produce step with `keys`.
struct KeyedOffsets {
    std::int64_t begin = 0;
    std::int64_t end = 0;
};

class ShareMembers;

struct RequestState {
    client::KafkaOptions options;
    records::Compression codec = records::Compression::kNone;
    bool is_idempotent = true;
    bool is_read_committed = false;  // For share groups.

    // For each partition, one past the highest acknowledged offset.
    std::vector<std::atomic<std::int64_t>> ends = {};
    std::vector<std::atomic<std::int64_t>> acknowledged;  // The number of records, by partition.
    std::vector<std::atomic<std::int64_t>> latest_ms;     // The last acknowledged timestamps.
    std::int64_t earliest_ms = 0;                         // When the first produce step began.
    std::vector<PreparedBatch> batches;                   // Those of the current step.
    std::optional<KeyedBatches> keyed_batches = {};       // They replace `batches`.
    std::vector<KeyedOffsets> keyed_offsets = {};         // By partition.
    std::uint64_t committed_groups = 0;  // The groups that have committed and were not deleted.
    std::string group = {};              // The group of `members`.
    bool is_classic = false;
    std::vector<JoinedMember> members = {};
    std::shared_ptr<ShareMembers> share_members = {};  // Those of the last joined share group.
};

// Returns the number of partitions that the step uses, and the number in each of its requests.
inline std::uint32_t partitions_of(const harness::StepCall& call) {
    return call.step.partitions > 0 ? call.step.partitions : call.topics.partition_count();
}
inline std::uint32_t request_partitions_of(const harness::StepCall& call) {
    return std::min(call.step.request_partitions, partitions_of(call));
}

// Does the step's `count` operations on its connections.  Connection n does every n-th of them.
// The latency of an operation does not include `prepare`, which runs before it.
Status run_operations(
    RequestState& state, const harness::StepCall& call, std::uint64_t count,
    const std::function<Status(ClusterClient&, std::uint64_t number)>& operation,
    const std::function<void(ClusterClient&, std::uint64_t number)>& prepare = {});
// Reads every partition from `offsets` to its acknowledged end.  While `is_growing` is true, it
// waits for further records.
Status follow_partitions(RequestState& state, const harness::StepCall& call,
                         std::vector<std::int64_t> offsets, const std::atomic<bool>& is_growing);
// Sets these configs of one topic.
Status set_topic_configs(ClusterClient& client, const std::string& topic,
                         const harness::Settings& configs);
Status check_partition_ends(RequestState& state, const harness::TopicSet& topics);

// Each of these does the action of its name.  produce_step() also does kTransact.
Status produce_step(RequestState& state, const harness::StepCall& call);
Status consume_step(RequestState& state, const harness::StepCall& call);
Status metadata_step(RequestState& state, const harness::StepCall& call);
Status search_by_time_step(RequestState& state, const harness::StepCall& call);
Status compact_step(RequestState& state, const harness::StepCall& call);
Status commit_step(RequestState& state, const harness::StepCall& call);
Status init_transactions_step(RequestState& state, const harness::StepCall& call);
Status describe_transactions_step(RequestState& state, const harness::StepCall& call);
// It describes the groups that have committed, or deletes them.
Status administer_groups_step(RequestState& state, const harness::StepCall& call);
Status join_group_step(RequestState& state, const harness::StepCall& call);
Status heartbeat_step(RequestState& state, const harness::StepCall& call);
Status join_share_group_step(RequestState& state, const harness::StepCall& call);
Status share_consume_step(RequestState& state, const harness::StepCall& call);

}  // namespace walrus::compare
