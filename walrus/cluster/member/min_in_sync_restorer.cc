#include "walrus/cluster/member/min_in_sync_restorer.h"

#include <algorithm>
#include <utility>

#include "walrus/base/text.h"

namespace walrus::member {

bool lower_min_in_sync(cluster::TopicConfig& config, std::uint32_t brokers) {
    if (config.min_ack <= brokers) return false;
    const std::uint32_t original = std::exchange(config.min_ack, brokers);
    config.settings.try_emplace(kOriginalMinInSyncSetting, std::to_string(original));
    // Settings that are at their size limit must not prevent a recovery.
    if (cluster::fault_of(config) != nullptr) config.settings.erase(kOriginalMinInSyncSetting);
    return true;
}

std::vector<cluster::CommandBody> MinInSyncRestorer::next_commands(
    const cluster::ClusterState& state) {
    constexpr std::size_t kPartitionsPerSlice = 100;
    std::vector<cluster::CommandBody> commands;
    if (state.note(kLoweredMinInSyncNote).text.empty()) return commands;
    const auto live =
        static_cast<std::uint32_t>(std::ranges::count_if(state.data().nodes, [](const auto& entry) {
            return entry.second.state == cluster::NodeState::kLive;
        }));
    const auto& partitions = state.data().topics;
    auto at = partitions.lower_bound(next_);
    for (std::size_t i = 0; i < kPartitionsPerSlice && at != partitions.end(); ++i, ++at) {
        const cluster::Topic& partition = at->second;
        const auto stored = partition.config.settings.find(kOriginalMinInSyncSetting);
        if (stored == partition.config.settings.end()) continue;
        has_found_any_ = true;
        const std::uint32_t original = std::min(
            parse_number<std::uint32_t>(stored->second).value_or(1), partition.config.ack_quorum);
        if (live < original) continue;
        cluster::TopicConfig config = partition.config;
        config.min_ack = std::max(config.min_ack, original);
        config.settings.erase(kOriginalMinInSyncSetting);
        commands.emplace_back(
            cluster::UpdateTopic{partition.id, partition.version, std::move(config)});
    }
    next_ = at == partitions.end() ? 0 : at->first;
    if (next_ == 0 && !std::exchange(has_found_any_, false))
        commands.emplace_back(cluster::SetNotes{{cluster::Note{.name = kLoweredMinInSyncNote}}});
    return commands;
}

}  // namespace walrus::member
