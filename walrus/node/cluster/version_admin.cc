#include "walrus/node/cluster/version_admin.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "walrus/node/admin/admin_json.h"

namespace walrus::node {
namespace {

std::string version_document(const cluster::ClusterData& data) {
    const cluster::VersionState state = cluster::version_state(data);
    nlohmann::ordered_json brokers = nlohmann::ordered_json::array();
    cluster::ClusterVersion highest = std::max(cluster::kMaxClusterVersion, state.current);
    cluster::ClusterVersion lowest = std::numeric_limits<cluster::ClusterVersion>::max();
    bool held = state.held;
    bool all_live = true;
    for (const auto& [id, node] : data.nodes) {
        if (node.state == cluster::NodeState::kRemoved) continue;
        const cluster::VersionSupport support = cluster::version_support(data, node);
        highest = std::max(highest, support.max);
        lowest = std::min(lowest, support.max);
        held = held || (support.holds && support.max > state.current);
        all_live = all_live && node.serves();
        brokers.push_back({{"node_id", id},
                           {"max_supported_version", support.max},
                           {"live", node.serves()},
                           {"holds", support.holds}});
    }
    const char* const phase = held                                 ? "held"
                              : highest == state.current           ? "current"
                              : lowest > state.current && all_live ? "upgrading"
                                                                   : "waiting-for-brokers";
    return json_document({{"cluster_version", state.current},
                          {"max_supported_version", cluster::kMaxClusterVersion},
                          {"held", held},
                          {"brokers", std::move(brokers)},
                          {"state", phase}});
}

void set_version_held(member::ClusterMember& member, bool held, const JsonCallback& done) {
    cluster::VersionState state = cluster::version_state(member.state().data());
    state.held = held;
    if (held) state.target = state.current;  // This abandons an attempt that has begun.
    member.propose(cluster::set_version_state(state),
                   [&member, held, done](const Result<cluster::CommandResult>& result) {
                       if (!result) return done(result.error());
                       if (result->applied()) return done(version_document(member.state().data()));
                       // This broker's state was behind.  It now has every earlier command.
                       if (result->outcome == cluster::Outcome::kStaleVersion)
                           return set_version_held(member, held, done);
                       done(Error{Errc::kResourceExhausted,
                                  fmt::format("cannot change the hold on the cluster version: the "
                                              "metadata store rejected the entry ({})",
                                              cluster::outcome_name(result->outcome))});
                   });
}

}  // namespace

bool is_version_verb(std::string_view verb) {
    return verb == "version" || verb == "version-hold" || verb == "version-release";
}

void operate_on_version(member::ClusterMember& member, std::string_view verb,
                        const JsonCallback& done) {
    if (verb != "version") return set_version_held(member, verb == "version-hold", done);
    const cluster::Node* self = member.state().node(member.self().node);
    if (self == nullptr || self->boot != member.self().boot) {
        return done(Error{Errc::kClosed,
                          "cannot report the cluster version: this broker has not caught up with "
                          "the metadata log yet; try again, or ask another broker"});
    }
    done(version_document(member.state().data()));
}

}  // namespace walrus::node
