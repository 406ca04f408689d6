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
    epoch_ = epoch_ == INT32_MAX ? 1 : epoch_ + 1;
    topics_.clear();
}

void ShareGroup::expire_members(std::uint64_t now_ms) {
    if (std::erase_if(members_, [&](const auto& each) { return each.second.expires_ms <= now_ms; }))
        raise_epoch();
}

// Every partition gets a member and every member a partition of each of its topics, in turn.
PartitionIds ShareGroup::assignment_of(const std::string& id, const FindTopic& find_topic) {
    const std::vector<std::string>& names = members_.at(id).topics;
    if (!topics_.empty() && std::ranges::any_of(names, [&](const std::string& name) {
            return topics_.at(name).shape != find_topic(name);
        }))
        raise_epoch();
    if (topics_.empty()) {
        for (const auto& [member_id, member] : members_)
            for (const std::string& name : member.topics)
                topics_[name].members.push_back(member_id);
        std::size_t shift = 0;
        for (auto& [name, topic] : topics_) {
            topic.shape = find_topic(name);
            topic.shift = shift % topic.members.size();
            shift += topic.shape.partitions;
        }
    }
    PartitionIds assigned;
    for (const std::string& name : names) {
        const auto& [shape, members, shift] = topics_.at(name);
        const auto rank =
            static_cast<std::size_t>(std::ranges::lower_bound(members, id) - members.begin());
        const std::size_t turns =
            shape.partitions == 0 ? 0 : std::max<std::size_t>(shape.partitions, members.size());
        for (std::size_t turn = (rank + members.size() - shift) % members.size(); turn < turns;
             turn += members.size())
            assigned.emplace(shape.id, static_cast<std::int32_t>(turn % shape.partitions));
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
