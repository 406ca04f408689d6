#include "walrus/broker/share/share_group.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/wire.h"

namespace walrus::broker {

template <class Io>
void fields(Io& io, wire::Like<Io, ShareMember>& v) {
    io(v.client_id, v.client_host, v.rack, v.topics);
}

namespace {

constexpr std::uint8_t kShareMembersVersion = 1;

}  // namespace

ShareGroup::ShareGroup(std::string_view stored, std::uint64_t expires_ms) {
    auto members =
        wire::decode<decltype(members_)>(kShareMembersVersion, as_bytes(stored), "share group");
    if (members) members_ = *std::move(members);
    for (auto& [id, member] : members_) member.expires_ms = expires_ms;
}

std::string ShareGroup::stored() const {
    return members_.empty() ? std::string() : wire::encode(kShareMembersVersion, members_);
}

void ShareGroup::raise_epoch() {
    // As in Kafka, the first member gets epoch 2.
    epoch_ = epoch_ == INT32_MAX ? 1 : std::max(epoch_, 1) + 1;
    is_balanced_ = false;
}

void ShareGroup::expire_members(std::uint64_t now_ms) {
    if (std::erase_if(members_, [&](const auto& each) { return each.second.expires_ms <= now_ms; }))
        raise_epoch();
}

// Every partition gets a member and every member a partition.  A slot is one such pair, and has the
// partition of its number modulo their count.
void ShareGroup::rebalance(Subscribers& topic, std::map<std::string, std::size_t>& loads) {
    auto earlier = std::exchange(topic.assigned, {});
    const std::uint32_t partitions = topic.shape.partitions;
    if (partitions == 0) return;
    const std::size_t slots = std::max<std::size_t>(partitions, topic.members.size());
    std::vector<std::size_t> free(partitions);
    for (std::size_t slot = 0; slot < slots; ++slot) ++free[slot % partitions];

    // The remainder goes to members that are not busier than the others.  Those that have it
    // already are preferred.
    const std::size_t share = slots / topic.members.size();
    std::vector<std::pair<std::size_t, std::string>> ranked;
    for (const std::string& id : topic.members) {
        const std::size_t held = earlier[id].size();
        const std::size_t other = loads[id] -= held;
        ranked.emplace_back(2 * other + (held > share ? 0 : 1), id);
    }
    std::ranges::sort(ranked);
    const auto quota = [&](std::size_t rank) {
        return share + (rank < slots % ranked.size() ? 1 : 0);
    };
    for (std::size_t rank = 0; rank < ranked.size(); ++rank) {
        const std::string& id = ranked[rank].second;
        std::vector<std::uint32_t>& own = topic.assigned[id];
        for (const std::uint32_t partition : earlier[id]) {
            if (own.size() == quota(rank) || partition >= partitions || free[partition] == 0)
                continue;
            own.push_back(partition);
            --free[partition];
        }
        loads[id] += quota(rank);
    }
    std::uint32_t next = 0;
    for (std::size_t rank = 0; rank < ranked.size(); ++rank) {
        for (auto& own = topic.assigned[ranked[rank].second]; own.size() < quota(rank);
             --free[next]) {
            while (free[next] == 0) ++next;
            own.push_back(next);
        }
    }
}

void ShareGroup::rebalance(const FindTopic& find_topic) {
    is_balanced_ = true;
    for (auto& [name, topic] : topics_) topic.members.clear();
    std::map<std::string, std::size_t> loads;
    for (const auto& [id, member] : members_) {
        for (const std::string& name : member.topics) {
            Subscribers& topic = topics_[name];
            topic.members.push_back(id);
            loads[id] += topic.assigned[id].size();
        }
    }
    std::erase_if(topics_, [](const auto& each) { return each.second.members.empty(); });
    for (auto& [name, topic] : topics_) {
        topic.shape = find_topic(name);
        rebalance(topic, loads);
    }
}

PartitionIds ShareGroup::assignment_of(const std::string& id, const FindTopic& find_topic) {
    const std::vector<std::string>& names = members_.at(id).topics;
    if (is_balanced_ && std::ranges::any_of(names, [&](const std::string& name) {
            return topics_.at(name).shape != find_topic(name);
        }))
        raise_epoch();
    if (!is_balanced_) rebalance(find_topic);
    PartitionIds assigned;
    for (const std::string& name : names) {
        Subscribers& topic = topics_.at(name);
        for (const std::uint32_t partition : topic.assigned[id])
            assigned.emplace(topic.shape.id, static_cast<std::int32_t>(partition));
    }
    return assigned;
}

ShareHeartbeatResult ShareGroup::heartbeat(const ShareHeartbeat& beat, const FindTopic& find_topic,
                                           std::size_t max_members, std::uint64_t expires_ms) {
    const bool joins = beat.epoch == ShareHeartbeat::kJoins;
    const bool is_new = !members_.contains(beat.member_id);
    if (is_new && !joins) return {ErrorCode::kUnknownMemberId, "the group has no such member"};
    if (is_new && members_.size() >= max_members)
        return {ErrorCode::kGroupMaxSizeReached,
                fmt::format("the share group has reached its limit of {} members; raise "
                            "group_share_max_size",
                            max_members)};
    if (beat.epoch == ShareHeartbeat::kLeaves) {
        members_.erase(beat.member_id);
        raise_epoch();
        return {.epoch = ShareHeartbeat::kLeaves};
    }
    ShareMember& member = members_[beat.member_id];
    const bool is_loaded = member.epoch == 0;
    if (!joins && !is_loaded && beat.epoch != member.epoch && beat.epoch != member.previous_epoch)
        return {ErrorCode::kFencedMemberEpoch, "the member's epoch is outdated; join again"};
    if (is_loaded) epoch_ = std::max(epoch_, beat.epoch);
    std::vector<std::string> topics = beat.topics.value_or(member.topics);
    std::ranges::sort(topics);
    topics.erase(std::unique(topics.begin(), topics.end()), topics.end());
    if (is_new || epoch_ == 0 || topics != member.topics) raise_epoch();
    member.topics = std::move(topics);
    member.client_id = beat.client_id;
    member.client_host = beat.client_host;
    if (beat.rack) member.rack = beat.rack;
    member.expires_ms = expires_ms;

    PartitionIds assigned = assignment_of(beat.member_id, find_topic);
    const bool sends =
        is_loaded || beat.topics || beat.epoch != member.epoch || assigned != member.assigned;
    if (member.epoch != epoch_) member.previous_epoch = beat.epoch;
    member.epoch = epoch_;
    member.assigned = std::move(assigned);
    return {.epoch = epoch_, .assigned = sends ? std::optional(member.assigned) : std::nullopt};
}

}  // namespace walrus::broker
