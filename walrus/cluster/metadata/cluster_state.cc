#include "walrus/cluster/metadata/cluster_state.h"

#include "walrus/cluster/metadata/apply/apply.h"
#include "walrus/cluster/metadata/command_codec.h"
#include "walrus/cluster/metadata/mutants.h"
#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/records/chain_hash.h"

namespace walrus::cluster {

Result<ClusterState> ClusterState::restore(Bytes snapshot) {
    return restore(decode_snapshot(snapshot));
}

Result<ClusterState> ClusterState::restore(Result<ClusterData> data) {
    if (!data) return std::move(data).error();
    ClusterState state;
    state.data_ = *std::move(data);
    state.cluster_version_ = version_state(state.data_).current;
    if (mutant_on(Mutant::kSnapshotForgets)) state.data_.dedup = {};
    return state;
}

std::string ClusterState::snapshot() const {
    return encode(data_);
}

CommandResult ClusterState::apply(Index index, const Command& command) {
    if (index <= data_.applied_index) return {.outcome = Outcome::kStaleIndex, .index = index};
    CommandResult result = run(index, command);
    finish(index, as_bytes(encode(command)), result);
    return result;
}

CommandResult ClusterState::apply(Index index, Bytes encoded, CommandBody* decoded) {
    if (index <= data_.applied_index) return {.outcome = Outcome::kStaleIndex, .index = index};
    auto command = decode_command(encoded);
    CommandResult result = command ? run(index, *command)
                                   : CommandResult{.outcome = Outcome::kMalformed, .index = index};
    finish(index, encoded, result);
    if (command && decoded != nullptr) *decoded = std::move(command->body);
    return result;
}

CommandResult ClusterState::run(Index index, const Command& command) {
    const bool remembers = command.id.client != 0 && !mutant_on(Mutant::kCommandsNotRemembered);
    if (remembers) {
        if (const CommandResult* earlier = data_.dedup.find(command.id)) return *earlier;
    }
    CommandResult result =
        std::visit([&](const auto& body) { return apply_body(data_, index, body); }, command.body);
    result.index = index;
    if (const auto* deletion = std::get_if<DeleteTopic>(&command.body))
        topic_cache_.forget(deletion->topic);
    if (const auto* set = std::get_if<SetNotes>(&command.body); set && sets_version_state(*set))
        cluster_version_ = version_state(data_).current;
    std::vector<TopicId> partitions = std::exchange(result.partitions, {});
    for (const TopicId id : partitions) topic_cache_.forget(id);
    if (remembers) data_.dedup.remember(command.id, result);
    result.partitions = std::move(partitions);
    return result;
}

void ClusterState::finish(Index index, Bytes encoded, const CommandResult& result) {
    data_.applied_index = index;
    std::byte at[sizeof(Index)];
    store_le(at, index);
    data_.history_hash = records::hash64(at, data_.history_hash);
    data_.history_hash = records::hash64(encoded, data_.history_hash);
    data_.history_hash = records::hash64(as_bytes(encode(result)), data_.history_hash);
}

std::uint64_t ClusterState::state_hash() const {
    return records::hash64(as_bytes(snapshot()), 0);
}

const Node* ClusterState::node(NodeId id) const {
    const auto found = data_.nodes.find(id);
    return found == data_.nodes.end() ? nullptr : &found->second;
}

const Topic* ClusterState::topic(TopicId id) const {
    return topic_cache_.find(data_.topics, id, id);
}

const Topic* ClusterState::find_topic(std::string_view name) const {
    const auto found = data_.topic_ids.find(name);
    return found == data_.topic_ids.end() ? nullptr : topic(found->second);
}

const KeptNote& ClusterState::note(std::string_view name) const {
    static const KeptNote kNone;
    const auto found = data_.notes.find(name);
    return found == data_.notes.end() ? kNone : found->second;
}

const Segment* ClusterState::segment(const SegmentKey& key) const {
    const Topic* found = topic(key.topic);
    return found == nullptr ? nullptr : found->segment(key.segment);
}

bool ClusterState::was_deleted(TopicId id) const {
    return id != 0 && id < data_.next_topic && topic(id) == nullptr;
}

const char* outcome_name(Outcome outcome) {
    switch (outcome) {
        case Outcome::kApplied: return "applied";
        case Outcome::kMalformed: return "malformed";
        case Outcome::kStaleIndex: return "stale-index";
        case Outcome::kInvalid: return "invalid";
        case Outcome::kNotFound: return "not-found";
        case Outcome::kAlreadyExists: return "already-exists";
        case Outcome::kStaleEpoch: return "stale-epoch";
        case Outcome::kStaleVersion: return "stale-version";
        case Outcome::kWrongState: return "wrong-state";
        case Outcome::kStaleNode: return "stale-node";
        case Outcome::kNotEnoughReplicas: return "not-enough-replicas";
        case Outcome::kInUse: return "in-use";
        case Outcome::kLimit: return "limit";
        case Outcome::kOutOfRange: return "out-of-range";
    }
    return "unknown";
}

}  // namespace walrus::cluster
