#include "walrus/broker/topics/topic_defaults.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/broker/topics/topic_conversion.h"
#include "walrus/cluster/metadata/topics/partition_config.h"

namespace walrus::broker {
namespace {

bool is_disputed(const AnnouncedDefaults& announced, std::string_view name) {
    return std::ranges::any_of(announced, [&](const auto& entry) {
        return cluster::default_in(entry.second, name) !=
               cluster::default_in(announced.begin()->second, name);
    });
}

// Returns the announced value under which the fewest records are deleted.
std::string safest_default(const AnnouncedDefaults& announced, const ConfigRule& rule) {
    std::vector<std::string> values;
    for (const auto& [id, defaults] : announced)
        values.emplace_back(cluster::default_in(defaults, rule.name).value_or(rule.standard));
    return safest_value(rule.name, values).value_or(std::string(rule.standard));
}

}  // namespace

std::string topic_defaults_note(cluster::NodeId broker) {
    return fmt::format("{}/{}", kTopicDefaultsNote, broker);
}

AnnouncedDefaults announced_defaults(const cluster::ClusterState& state) {
    AnnouncedDefaults announced;
    for (const auto& [id, node] : state.data().nodes) {
        if (node.state == cluster::NodeState::kRemoved) continue;
        const std::string& defaults = state.note(topic_defaults_note(id)).text;
        if (!defaults.empty()) announced[id] = defaults;
    }
    return announced;
}

std::vector<std::string> disputed_defaults(const AnnouncedDefaults& announced) {
    std::vector<std::string> names;
    for (const ConfigRule& rule : config_rules())
        if (is_disputed(announced, rule.name)) names.emplace_back(rule.name);
    return names;
}

std::string agreed_defaults(const std::string& current, const AnnouncedDefaults& announced) {
    if (announced.empty()) return current;
    const std::string& first = announced.begin()->second;
    if (std::ranges::all_of(announced, [&](const auto& entry) { return entry.second == first; }))
        return first;
    // The two quorums limit each other, so they change together.
    const bool keeps_quorums = is_disputed(announced, "min.insync.replicas") ||
                               is_disputed(announced, "walrus.ack.quorum");
    std::string agreed = ";";
    for (const ConfigRule& rule : config_rules()) {
        const bool is_quorum =
            rule.name == "min.insync.replicas" || rule.name == "walrus.ack.quorum";
        const bool is_kept = is_quorum ? keeps_quorums : is_disputed(announced, rule.name);
        if (is_kept && current.empty() && !is_quorum)
            agreed += fmt::format("{}={};", rule.name, safest_default(announced, rule));
        else if (const auto value = cluster::default_in(is_kept ? current : first, rule.name))
            agreed += fmt::format("{}={};", rule.name, *value);
    }
    return agreed;
}

}  // namespace walrus::broker
