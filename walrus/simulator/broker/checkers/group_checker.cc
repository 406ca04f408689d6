#include "walrus/simulator/broker/checkers/group_checker.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace walrus::broker_sim {

GroupChecker::GroupChecker(BrokerCluster& cluster, std::string group, std::string topic,
                           std::int32_t partitions)
    : cluster_(cluster),
      context_(cluster.context()),
      group_(std::move(group)),
      topic_(std::move(topic)),
      partitions_(partitions) {}

void GroupChecker::on_assigned(const std::string& owner, std::int32_t generation,
                               const PartitionSet& assigned) {
    context_.trace("group '{}': {} has the partitions [{}] in generation {}", group_, owner,
                   fmt::format("{}", fmt::join(assigned, " ")), generation);
    for (const std::int32_t partition : assigned) {
        const std::string& first = owners_[partition].try_emplace(generation, owner).first->second;
        if (first != owner)
            context_.fail("two-owners", "group '{}': {} and {} own partition {} in generation {}",
                          group_, first, owner, partition, generation);
    }
}

void GroupChecker::on_holding(const std::string& owner, const PartitionSet& held,
                              std::uint64_t session_end_ms) {
    holdings_[owner] = {held, session_end_ms};
    if (held.empty()) holdings_.erase(owner);
}

void GroupChecker::check_released(const std::string& owner, const PartitionSet& assigned) {
    for (const auto& [holder, holding] : holdings_) {
        if (holder == owner || holding.session_end_ms <= context_.now_ms()) continue;
        for (const std::int32_t partition : assigned)
            if (holding.partitions.contains(partition))
                context_.fail("two-owners", "group '{}': {} got partition {}, which {} still holds",
                              group_, owner, partition, holder);
    }
}

void GroupChecker::commit(ClientConnection& coordinator, std::int16_t min_version,
                          const broker::MemberIdentity& who, const PartitionSet& partitions,
                          const std::function<void(ErrorCode)>& done) {
    const std::size_t offset = commits_.size();
    commits_.push_back({context_.now_ms(), cluster_.coordinator_term(group_)});
    wire::OffsetCommitRequest request{group_,
                                      who.generation,
                                      who.member_id,
                                      who.instance_id,
                                      -1,
                                      {{topic_, {}, cluster_.topic_id(topic_)}}};
    bool is_stale = false;
    for (const std::int32_t partition : partitions) {
        request.topics[0].partitions.push_back({partition, static_cast<std::int64_t>(offset)});
        is_stale |= has_lost(who, partition);
    }
    const auto on_result = [=, this, &coordinator](ErrorCode error, const auto&) {
        const NodeId broker = commits_[offset].broker = coordinator.broker();
        context_.trace("group '{}': broker {} commits offset {} of {} in generation {}: {}", group_,
                       broker, offset, who.member_id, who.generation,
                       protocol::kafka::error_name(error));
        done(error);
        if (error != ErrorCode::kNone) {
            if (is_stale) context_.count("stale commits rejected");
            return;
        }
        if (is_stale)
            context_.fail("stale-commit",
                          "group '{}': broker {} accepted {} in the old generation {}", group_,
                          broker, who.member_id, who.generation);
        context_.count("offset commits acknowledged");
        for (const std::int32_t partition : partitions)
            acknowledged_[partition] = std::max(acknowledged_[partition], offset);
        commits_[offset].acknowledged_ms = context_.now_ms();
    };
    coordinator.send(request, {min_version}, on_result);
}

bool GroupChecker::precedes(const Commit& first, const Commit& second) {
    return first.acknowledged_ms < second.sent_ms ||
           (first.broker != cluster::kNobody && first.broker != second.broker &&
            cluster_.last_term_of(first.broker, group_) < second.term);
}

bool GroupChecker::check_offsets() {
    BrokerHost* const host = cluster_.coordinator(group_);
    if (host == nullptr) return false;
    for (const auto& [partition, acknowledged] : acknowledged_) {
        const auto found = host->broker().offsets().committed(group_, topic_, partition);
        const std::uint64_t offset = found ? found->offset.value : 0;
        if (offset >= commits_.size() || precedes(commits_[offset], commits_[acknowledged]))
            context_.fail("offset-lost",
                          "group '{}': broker {} has offset {} for partition {}, but offset {} was "
                          "acknowledged",
                          group_, host->id(), offset, partition, acknowledged);
    }
    return true;
}

bool GroupChecker::has_lost(const broker::MemberIdentity& who, std::int32_t partition) {
    const auto& owners = owners_[partition];
    if (who.generation < 0 || owners.empty()) return false;
    const auto& [generation, owner] = *owners.rbegin();
    return generation > who.generation && owner != who.instance_id.value_or(who.member_id);
}

}  // namespace walrus::broker_sim
