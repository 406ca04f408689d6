#include "walrus/cluster/metadata/reassignment.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "walrus/base/text.h"

namespace walrus::cluster {
namespace {

// They are short, so that a lookup allocates no memory.
constexpr const char* kOriginalBrokersKey = "/reassign-from";
constexpr const char* kTargetBrokersKey = "/reassign-to";

std::vector<NodeId> load_broker_list(const TopicConfig& config, const char* key) {
    std::vector<NodeId> brokers;
    const auto found = config.settings.find(key);
    if (found == config.settings.end()) return brokers;
    for (std::string_view rest = found->second; !rest.empty();) {
        const std::string_view word = rest.substr(0, rest.find(','));
        if (const auto id = parse_number<NodeId>(word)) brokers.push_back(*id);
        rest.remove_prefix(std::min(word.size() + 1, rest.size()));
    }
    return brokers;
}

void store_broker_list(TopicConfig& config, const char* key, const std::vector<NodeId>& brokers) {
    config.settings.erase(key);
    for (const NodeId id : brokers) {
        std::string& list = config.settings[key];
        if (!list.empty()) list += ',';
        list += std::to_string(id);
    }
}

std::vector<NodeId> brokers_except(std::vector<NodeId> brokers, const std::vector<NodeId>& except) {
    std::erase_if(brokers, [&](NodeId id) { return std::ranges::count(except, id) > 0; });
    return brokers;
}

}  // namespace

std::vector<NodeId> Reassignment::adding() const {
    return brokers_except(target, original);
}

std::vector<NodeId> Reassignment::removing() const {
    return brokers_except(original, target);
}

bool has_reassignment(const TopicConfig& config) {
    return config.settings.contains(kOriginalBrokersKey);
}

Reassignment reassignment_of(const TopicConfig& config) {
    if (!has_reassignment(config)) return {};
    return {load_broker_list(config, kOriginalBrokersKey),
            load_broker_list(config, kTargetBrokersKey)};
}

void set_reassignment(TopicConfig& config, const Reassignment& reassignment) {
    store_broker_list(config, kOriginalBrokersKey, reassignment.original);
    store_broker_list(config, kTargetBrokersKey, reassignment.target);
}

bool is_pinned(const TopicConfig& config) {
    return !config.assigned.empty() || has_reassignment(config);
}

// The newest replicas are last.  An older one may have been on another broker from the start.
std::vector<ReplicaId> added_replicas(const TopicConfig& config,
                                      const std::vector<ReplicaId>& replicas) {
    const std::vector<NodeId> original = load_broker_list(config, kOriginalBrokersKey);
    std::vector<ReplicaId> added;
    for (auto at = replicas.rbegin(); at != replicas.rend(); ++at) {
        if (replicas.size() - added.size() <= config.replication_factor) break;
        if (std::ranges::count(original, at->node) == 0) added.push_back(*at);
    }
    return added;
}

}  // namespace walrus::cluster
