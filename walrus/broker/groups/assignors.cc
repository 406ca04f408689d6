#include "walrus/broker/groups/assignors.h"

#include <algorithm>
#include <utility>

namespace walrus::broker {
namespace {

struct Readers {
    std::int32_t partitions = 0;
    std::vector<Consumer*> members;
};

std::map<TopicUuid, Readers> readers_of(const TopicShapes& topics, Consumers& members) {
    std::map<TopicUuid, Readers> all;
    for (auto& [id, member] : members)
        for (const std::string& name : member.subscribed()) {
            const auto topic = topics.find(name);
            if (topic == topics.end() || topic->second.partitions == 0) continue;
            Readers& readers = all[topic->second.id];
            readers.partitions = static_cast<std::int32_t>(topic->second.partitions);
            readers.members.push_back(&member);
        }
    return all;
}

std::size_t share_of(const Consumer* member) {
    return member->target.size();
}

// The member's partitions of one topic.
auto targets_in(const Consumer& member, const TopicUuid& topic, std::int32_t partitions) {
    return std::ranges::subrange(member.target.lower_bound({topic, 0}),
                                 member.target.lower_bound({topic, partitions}));
}

// From who has most to who has least.  False: that would not make them more even.
bool move_one(const TopicUuid& topic, const Readers& readers) {
    Consumer* const to = std::ranges::min(readers.members, {}, share_of);
    Consumer* from = to;
    for (Consumer* member : readers.members)
        if (share_of(member) > share_of(from) &&
            !targets_in(*member, topic, readers.partitions).empty())
            from = member;
    if (share_of(from) <= share_of(to) + 1) return false;
    to->target.insert(from->target.extract(targets_in(*from, topic, readers.partitions).begin()));
    return true;
}

}  // namespace

void assign_uniformly(const TopicShapes& topics, Consumers& members) {
    const std::map<TopicUuid, Readers> all = readers_of(topics, members);
    std::map<PartitionId, Consumer*> kept;
    for (const auto& [topic, readers] : all)
        for (Consumer* member : readers.members)
            for (const PartitionId& part : targets_in(*member, topic, readers.partitions))
                kept[part] = member;
    for (auto& [id, member] : members) member.target.clear();
    for (const auto& [part, member] : kept) member->target.insert(part);

    for (const auto& [topic, readers] : all)
        for (std::int32_t index = 0; index < readers.partitions; ++index)
            if (!kept.contains({topic, index}))
                std::ranges::min(readers.members, {}, share_of)->target.emplace(topic, index);
    // Ends, since each move lowers the sum of the squares of the shares.
    for (bool moved = true; std::exchange(moved, false);)
        for (const auto& [topic, readers] : all) moved |= move_one(topic, readers);
}

void assign_ranges(const TopicShapes& topics, Consumers& members) {
    for (auto& [id, member] : members) member.target.clear();
    for (auto& [topic, readers] : readers_of(topics, members)) {
        std::ranges::stable_sort(readers.members, {}, &Consumer::instance_id);
        auto left = static_cast<std::int32_t>(readers.members.size());
        std::int32_t next = 0;
        for (Consumer* member : readers.members) {
            const std::int32_t end = next + (readers.partitions - next + left - 1) / left;
            for (--left; next < end; ++next) member->target.emplace(topic, next);
        }
    }
}

}  // namespace walrus::broker
