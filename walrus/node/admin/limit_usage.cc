#include "walrus/node/admin/limit_usage.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/broker/groups/groups.h"
#include "walrus/broker/share/share_groups.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/cluster/metadata/metadata_size.h"
#include "walrus/cluster/metadata/note_budget.h"
#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/node/access/access_store.h"
#include "walrus/node/admin/admin_source.h"
#include "walrus/node/admin/exposition.h"
#include "walrus/raft/message.h"

namespace walrus::node {
namespace {

constexpr double kNearLimitFraction = 0.8;
constexpr double kClearOfLimitFraction = 0.7;

bool uses_at_least(const LimitUsage& limit, double fraction) {
    return static_cast<double>(limit.used) >= fraction * static_cast<double>(limit.max);
}

std::vector<LimitUsage> cluster_limits(const AdminSource& source) {
    const member::ClusterMember& member = source.cluster->member();
    const cluster::ClusterState& state = member.state();
    const auto raft = member.metadata_facts();
    const auto groups = cluster::note_budget(state, cluster::NoteKind::kGroups);
    const auto transactions = cluster::note_budget(state, cluster::NoteKind::kTransactions);
    const broker::TransactionCoordinator* const coordinator = source.broker->transactions();
    const std::uint64_t id_bytes = coordinator == nullptr ? 0 : coordinator->stats().id_bytes;
    const auto shares = cluster::note_budget(state, cluster::NoteKind::kShareGroups);
    std::vector<LimitUsage> limits = {
        {"topics", source.broker->counters().topics, source.config.config.max_topics,
         "delete topics or raise max_topics"},
        {"partitions", state.data().topics.size(), cluster::max_partitions(state.data()),
         "delete topics"},
        {"brokers", raft.voters.size() + raft.learners.size(), raft::kMaxMembers,
         "decommission the brokers that are no longer needed"},
        {"broker_ids", state.data().nodes.size(), cluster::kMaxNodes,
         "the ids of removed brokers count too, so plan a move to a new cluster"},
        {"group_metadata_bytes", groups.used_bytes, groups.limit_bytes,
         "delete the configs of unused groups"},
        {"share_group_metadata_bytes", shares.used_bytes, shares.limit_bytes / 4 * 3,
         "delete share groups"},
        {"transaction_metadata_bytes", std::max(transactions.used_bytes, id_bytes),
         transactions.limit_bytes, "lower transactional_id_expiration_ms"},
        {"security_metadata_bytes", source.guard->store()->used_bytes(),
         source.guard->store()->limit_bytes(),
         "delete users, ACLs or quotas, or use prefixed ACLs"},
    };
    const broker::ShareGroups* const logs = source.broker->share_groups();
    const std::uint64_t log_bytes = logs == nullptr ? 0 : logs->coordinator_state_bytes();
    if (const std::uint64_t max = cluster::metadata_limit_bytes(state.data()); max != UINT64_MAX)
        limits.push_back(
            {"metadata_bytes", cluster::metadata_bytes(state.data()) + log_bytes, max,
             "delete consumer groups or topics, add brokers, or give the brokers more memory "
             "(max_metadata_bytes)"});
    return limits;
}

}  // namespace

std::string_view limit_state_name(LimitState state) {
    switch (state) {
        case LimitState::kOk: return "ok";
        case LimitState::kNear: return "near";
        case LimitState::kReached: return "reached";
    }
    return "unknown";
}

LimitState LimitUsage::state() const {
    if (used >= max) return LimitState::kReached;
    return uses_at_least(*this, kNearLimitFraction) ? LimitState::kNear : LimitState::kOk;
}

std::string LimitUsage::describe() const {
    if (state() == LimitState::kOk)
        return fmt::format("the limit '{}' has {} of {} used", name, used, max);
    if (state() == LimitState::kNear)
        return fmt::format("the limit '{}' is nearly reached, with {} of {} used; {}", name, used,
                           max, remedy);
    return fmt::format("the limit '{}' is reached, with {} of {} used; {}", name, used, max,
                       remedy);
}

std::vector<LimitUsage> limit_usage(const AdminSource& source) {
    std::vector<LimitUsage> limits = cluster_limits(source);
    const auto replicas = source.cluster->member().replica_usage();
    limits.push_back({"segment_replicas", replicas.replicas, replicas.limit,
                      "delete topics, lower their retention or raise max_segment_replicas"});
    if (source.groups != nullptr) {
        const broker::GroupStats groups = source.groups->stats();
        limits.push_back({"active_groups", groups.active_groups, groups.max_active_groups,
                          "stop unused consumers, add brokers or raise max_active_groups"});
    }
    if (broker::ShareGroups* const shares = source.broker->share_groups())
        limits.push_back({"share_sessions", shares->sessions().size(),
                          shares->options().max_sessions,
                          "stop unused consumers or raise group_share_max_share_sessions"});
    for (const Door& listener : source.doors) {
        limits.push_back({"connections:" + (listener.name == "client" ? "text" : listener.name),
                          listener.server->stats().connections,
                          source.config.config.max_connections,
                          "close idle clients or raise max_connections"});
    }
    return limits;
}

void add_limit_metrics(const std::vector<LimitUsage>& limits, Exposition& out) {
    out.family("walrus_limit_used", kGauge,
               "How much of a capacity limit is used. The label names the limit.");
    for (const LimitUsage& limit : limits) out.sample({{"limit", limit.name}}, limit.used);
    out.family("walrus_limit_max", kGauge,
               "Value of a capacity limit, in the unit of walrus_limit_used. The label names the "
               "limit.");
    for (const LimitUsage& limit : limits) out.sample({{"limit", limit.name}}, limit.max);
}

std::vector<std::string> LimitWarnings::update(const std::vector<LimitUsage>& limits) {
    std::vector<std::string> messages;
    for (const LimitUsage& limit : limits) {
        LimitState& reported = reported_[limit.name];
        if (!uses_at_least(limit, kClearOfLimitFraction)) reported = LimitState::kOk;
        if (limit.state() <= reported) continue;
        reported = limit.state();
        messages.push_back(limit.describe());
    }
    return messages;
}

}  // namespace walrus::node
