#include "walrus/cluster/member/version_upgrade.h"

#include <fmt/format.h>

#include "walrus/base/log.h"

namespace walrus::member {

void VersionUpgrade::tick(bool is_controller) {
    const cluster::ClusterData& data = parts_.state.data();
    const cluster::VersionState state = cluster::version_state(data);
    log_change(state);
    // A broker that was rolled back can find a target that it does not support.
    const bool supports_target = state.target <= parts_.max_version;
    const bool is_durable = supports_target && parts_.require_in_file(state.target);
    if (proposing_) return;

    if (parts_.max_version > state.current) {
        const cluster::VersionSupport announced =
            cluster::version_support(data, *parts_.state.node(parts_.self.node));
        const bool confirms = is_durable && state.target > state.current;
        const cluster::VersionSupport support{
            .boot = parts_.self.boot,
            .max = parts_.max_version,
            .holds = parts_.holds,
            .confirmed = confirms ? state.entry_version : announced.confirmed};
        if (support != announced)
            return propose(cluster::announce_version_support(parts_.self.node, support));
    }
    if (!is_controller) return;
    if (state.target == state.current && state.current >= parts_.max_version) return;
    if (auto step = cluster::next_version_step(data)) propose(*std::move(step));
}

void VersionUpgrade::propose(cluster::SetNotes command) {
    proposing_ = true;
    parts_.propose(std::move(command), [this](const auto&) { proposing_ = false; });
}

void VersionUpgrade::log_change(const cluster::VersionState& state) {
    const cluster::ClusterVersion before = std::exchange(logged_version_, state.current);
    if (before == state.current) return;
    if (before != 0) {
        log(LogLevel::kInfo,
            fmt::format("the cluster version was raised from {} to {}; brokers can no longer be "
                        "rolled back to a release that does not support version {}",
                        before, state.current, state.current));
    } else if (state.current < parts_.max_version) {
        log(LogLevel::kInfo,
            fmt::format("the cluster version is {}, and this broker supports {}; the version is "
                        "raised when every broker supports a higher one, unless it is held",
                        state.current, parts_.max_version));
    }
}

}  // namespace walrus::member
