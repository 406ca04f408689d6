#include "walrus/simulator/broker/conversion.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "walrus/cluster/member/member_file.h"

namespace walrus::broker_sim {
namespace {

constexpr cluster::ClusterVersion kOlderVersion = cluster::kClusterVersion6;
constexpr std::uint64_t kConversionTimeoutMs = 30'000;

// No code writes the older formats any more, so this lowers the version in the metadata and in the
// member files.  Tests with released data cover the formats themselves.
bool stop_at_older_version(BrokerCluster& cluster) {
    BrokerHost* const controller = cluster.controller();
    if (controller == nullptr) return false;
    const auto cut_power = [&cluster] {
        for (BrokerHost* const host : cluster.members()) host->crash(testing::CrashKind::kPower);
    };
    controller->loop().post([&context = cluster.context(), controller, cut_power] {
        cluster::VersionState state = cluster::version_state(controller->member().state().data());
        state.current = state.target = kOlderVersion;
        controller->member().propose(cluster::set_version_state(state),
                                     [&context, controller, cut_power](const auto& /*result*/) {
                                         if (!controller->member().state().is_served())
                                             context.after_ms(0, cut_power);
                                     });
    });
    if (!cluster.context().run_until([&] { return !controller->is_running(); },
                                     kConversionTimeoutMs))
        return false;
    for (BrokerHost* const host : cluster.members()) {
        const std::string directory = host->config().cluster_dir();
        member::MemberFile file = member::read_member_file(host->disk(), directory).value().value();
        file.cluster_version = kOlderVersion;
        if (!member::write_member_file(host->disk(), directory, file)) return false;
    }
    return true;
}

// Starts the stopped brokers among `hosts`.
void start_stopped(SimContext& context, const std::vector<BrokerHost*>& hosts) {
    for (BrokerHost* const host : hosts) {
        if (host->is_running()) continue;
        if (const Status started = host->start(); !started)
            context.fail("conversion", "broker {} did not start: {}", host->id(),
                         started.error().to_string());
    }
}

}  // namespace

bool convert_older_data(BrokerCluster& cluster) {
    SimContext& context = cluster.context();
    const auto require = [&](bool holds, std::string_view missing) {
        if (!holds) context.fail("conversion", "{}", missing);
        return holds;
    };
    if (!require(stop_at_older_version(cluster), "the older version was not reached")) return false;
    std::vector<BrokerHost*> hosts = cluster.members();
    for (std::size_t i = 0; i < hosts.size(); ++i)
        std::swap(hosts[i], hosts[context.between(i, hosts.size() - 1)]);
    BrokerHost* const last = hosts.back();
    hosts.pop_back();
    for (std::uint64_t cuts = context.between(0, 6); cuts > 0; --cuts) {
        start_stopped(context, hosts);
        context.run_until([] { return false; }, context.between(1, 1'500));
        context.pick(hosts)->cut_power_during_write();
        context.run_until([] { return false; }, 250);
    }
    start_stopped(context, hosts);
    const auto is_converted = [](BrokerHost* host) {
        return host->is_ready() &&
               host->member().state().cluster_version() == cluster::kMaxClusterVersion;
    };
    if (!require(context.run_until([&] { return std::ranges::all_of(hosts, is_converted); },
                                   kConversionTimeoutMs),
                 "a majority did not convert the older data"))
        return false;
    start_stopped(context, {last});
    context.count("conversions of older data");
    return require(context.run_until([&] { return is_converted(last) && cluster.is_healthy(); },
                                     kConversionTimeoutMs),
                   "the last broker did not return after the conversion");
}

}  // namespace walrus::broker_sim
