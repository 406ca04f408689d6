#include "walrus/broker/remote/extent_damage.h"

#include <algorithm>
#include <map>

#include "walrus/base/text.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/checkpoint_writer.h"
#include "walrus/broker/remote/lost_ranges.h"
#include "walrus/broker/remote/object_format.h"
#include "walrus/broker/remote/upkeep/suspect_objects.h"
#include "walrus/cluster/metadata/placement.h"
#include "walrus/cluster/metadata/topics/damage_list.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"

namespace walrus::broker {
namespace {

using cluster::kDamageNote;

constexpr std::ptrdiff_t kMaxListedDamage = 1'000;
constexpr std::size_t kForgottenLogsPerCommand = 10'000;

void store_damage(Core& core, std::string text) {
    const cluster::KeptNote& stored = core.state().note(kDamageNote);
    if (text != stored.text)
        core.member->propose(cluster::SetNotes{{{kDamageNote, std::move(text), stored.version}}},
                             [](const auto&) {});
}

const cluster::Extent* current_extent(const cluster::ClusterData& data,
                                      const PartitionExtent& old) {
    const cluster::RemoteLog* const log = data.remote_log(old.topic);
    const cluster::Extent* const found = log == nullptr ? nullptr : log->find(old.extent.base);
    return found != nullptr && found->object == old.extent.object ? found : nullptr;
}

// Returns the offset from which running brokers have every sealed record that is no remote history.
// Forgetting an earlier extent could drop the only copy of later records.
Offset replaceable_start(const cluster::ClusterData& data, const cluster::Topic& partition) {
    const auto is_offline = [&](const auto& entry) {
        return entry.second.length > 0 &&
               std::ranges::none_of(entry.second.replicas, [&](const cluster::ReplicaId& each) {
                   return cluster::is_live_copy(data, each);
               });
    };
    Offset start = lost_ranges_end(data, partition);
    for (const auto& entry : partition.segments)
        if (is_offline(entry)) start = std::max(start, entry.second.end());
    if (const auto output = data.topics.find(partition.compacted.companion);
        output != data.topics.end() && std::ranges::any_of(output->second.segments, is_offline))
        start = std::max(start, partition.compacted.end);
    const cluster::Segment& last = partition.last();
    const auto leader = data.nodes.find(last.leader.node);
    const bool has_leader = last.state == cluster::SegmentState::kOpen &&
                            leader != data.nodes.end() && leader->second.serves();
    return has_leader ? start : Offset{UINT64_MAX};
}

void note_suspects(Core& core, const std::vector<PartitionExtent>& extents) {
    constexpr std::size_t kSuspectsBytes = 16 << 10;
    std::set<cluster::ObjectId> known = suspect_objects(core.state());
    const cluster::KeptNote& stored = core.state().note(kSuspectObjectsNote);
    std::string text;
    for (auto each = extents.begin(); each != extents.end() && text.size() < kSuspectsBytes; ++each)
        if (known.insert(each->extent.object).second)
            text += std::to_string(each->extent.object) + " ";
    if (text.empty()) return;
    text += stored.text;
    text.resize(text.rfind(' ', kSuspectsBytes) + 1);
    core.member->propose(
        cluster::SetNotes{{{kSuspectObjectsNote, std::move(text), stored.version}}},
        [](const auto&) {});
}

void replace_or_list(Core& core, const std::vector<PartitionExtent>& extents) {
    note_suspects(core, extents);
    const cluster::ClusterData& data = core.state().data();
    std::map<cluster::TopicId, Offset> replaceable;
    cluster::ForgetExtents command;
    std::vector<PartitionExtent> lost;
    for (const PartitionExtent& each : extents) {
        const cluster::Extent* const extent = current_extent(data, each);
        if (extent == nullptr) continue;
        if (cluster::is_replacement_key(each.topic)) {
            if (command.from.size() < kForgottenLogsPerCommand)
                command.from.try_emplace(each.topic);
            continue;
        }
        const cluster::Topic& partition = data.topics.at(each.topic);
        const auto [start, is_new] = replaceable.try_emplace(each.topic);
        if (is_new) start->second = replaceable_start(data, partition);
        const Offset local = partition.has_remote_history ? partition.first().base : Offset();
        const bool is_forgotten = extent->base >= start->second && extent->end > local &&
                                  command.from.size() < kForgottenLogsPerCommand;
        if (is_forgotten) {
            Offset& from = command.from.try_emplace(each.topic, extent->base).first->second;
            from = std::min(from, extent->base);
        }
        if (!is_forgotten || extent->base < local) lost.push_back({each.topic, *extent});
    }
    list_damage(core, lost);
    if (command.from.empty()) return;
    core.member->propose(std::move(command), [](const auto&) {});
    // The newest checkpoint probably needs these extents, so the next one is due.
    core.member->propose(cluster::SetNotes{{{kCheckpointRequestNote, "requested"}}},
                         [](const auto&) {});
}

}  // namespace

Status read_back(RemoteContext& remote, cluster::TopicId topic, const cluster::Extent& extent,
                 Offset from, Offset to) {
    std::string bytes;
    const auto read = [&](std::uint64_t position, std::uint64_t size_bytes) {
        bytes.resize(size_bytes);
        const MutableBytes buffer = std::as_writable_bytes(std::span(bytes));
        return read_object(remote.store(), extent.object, extent.position + position, {&buffer, 1});
    };
    const std::uint64_t step_bytes = remote.options().object_bytes / 16;
    if (extent.size_bytes() <= step_bytes) {
        WALRUS_RETURN_IF_ERROR(read(0, extent.size_bytes()));
        return verify_extent(bytes, topic, extent);
    }
    WALRUS_RETURN_IF_ERROR(read(extent.batch_bytes, extent.index_bytes));
    const Result<ExtentIndex> index = decode_extent_index(bytes, topic, extent);
    if (!index) return index.error();
    const std::size_t end =
        std::min(index->block_of(Offset{to.value - 1}) + 1, index->blocks.size());
    for (std::size_t next = index->block_of(from); next < end;) {
        const std::uint32_t position = index->blocks[next].position;
        std::size_t step_end = next;
        std::uint64_t size_bytes = 0;
        while (step_end < end && size_bytes <= step_bytes)
            size_bytes += index->blocks[step_end++].size_bytes;
        WALRUS_RETURN_IF_ERROR(read(position, size_bytes));
        for (; next < step_end; ++next) {
            const RemoteBlock& block = index->blocks[next];
            WALRUS_RETURN_IF_ERROR(verify_block(
                block,
                std::string_view(bytes).substr(block.position - position, block.size_bytes)));
        }
    }
    return {};
}

void list_damage(Core& core, const std::vector<PartitionExtent>& extents) {
    if (core.is_closed || core.options.remote->options().is_read_only) return;
    std::string text = core.state().note(kDamageNote).text;
    std::ptrdiff_t count = std::ranges::count(text, '\n');
    for (auto each = extents.begin(); each != extents.end() && count < kMaxListedDamage; ++each) {
        const std::string line = damage_line(each->topic, each->extent);
        if (text.find(line) != std::string::npos) continue;
        text += line;
        ++count;
    }
    store_damage(core, std::move(text));
}

// With old metadata, an object that was rightly deleted would look lost.
void report_damage(Core& core, const std::vector<PartitionExtent>& extents,
                   std::function<void()> then) {
    if (core.is_closed) return;
    core.member->read_barrier([&core, extents, then = std::move(then),
                               alive = std::weak_ptr(core.alive)](const Status& caught_up) {
        if (alive.expired() || core.is_closed) return;
        if (caught_up) replace_or_list(core, extents);
        then();
    });
}

std::vector<PartitionExtent> listed_damage(const cluster::ClusterState& state) {
    const std::vector<std::string> words = split_words(state.note(kDamageNote).text);
    std::vector<PartitionExtent> found;
    for (std::size_t i = 0; i + 2 < words.size(); i += 3) {
        const PartitionExtent listed{
            leading_number(words[i]),
            {.base = Offset{leading_number(words[i + 1])}, .object = leading_number(words[i + 2])}};
        if (const cluster::Extent* const extent = current_extent(state.data(), listed))
            found.push_back({listed.topic, *extent});
    }
    return found;
}

void unlist_damage(Core& core, const PartitionExtent& sound) {
    std::string text;
    for (const PartitionExtent& each : listed_damage(core.state()))
        if (each.topic != sound.topic || each.extent != sound.extent)
            text += damage_line(each.topic, each.extent);
    store_damage(core, std::move(text));
}

}  // namespace walrus::broker
