// TopicSpread: counts the leaders or replicas of each topic on each broker.
//
// The partitions of a topic carry similar loads.  The balancers therefore even out the brokers'
// totals with those moves first that also spread a topic.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "walrus/cluster/metadata/metadata.h"

namespace walrus::cluster {

class TopicSpread {
public:
    // What a move does to the spread of its topic, from best to worst.
    enum class Effect : std::uint8_t { kImproves, kKeeps, kWorsens };

    class Counts {
    public:
        std::int64_t on(NodeId broker) const {
            const auto found = by_broker_.find(broker);
            return found == by_broker_.end() ? 0 : found->second;
        }
        void add(NodeId broker) {
            ++by_broker_[broker];
            ++total_;
        }
        void move(NodeId from, NodeId to) {
            --by_broker_[from];
            ++by_broker_[to];
        }
        Effect effect(NodeId from, NodeId to, std::int64_t brokers) const {
            if (on(from) <= on(to)) return Effect::kWorsens;
            const bool has_surplus = on(from) * brokers > total_;
            return has_surplus && on(from) > on(to) + 1 ? Effect::kImproves : Effect::kKeeps;
        }

    private:
        std::map<NodeId, std::int64_t> by_broker_;
        std::int64_t total_ = 0;
    };

    // Returns the counts of the partition's topic, which live as long as this object.  It returns
    // null for a topic of which only partition 0 has been seen.  That partition is created last.
    Counts* counts_of(const Topic& partition) {
        // Partition 0 has the name of its topic, and partition N is named "TOPIC/N".
        const std::size_t slash = partition.name.find('/');
        const std::string_view name = std::string_view(partition.name).substr(0, slash);
        if (const auto found = topics_.find(name); found != topics_.end()) return &found->second;
        return slash == std::string::npos ? nullptr : &topics_[std::string(name)];
    }

private:
    std::map<std::string, Counts, std::less<>> topics_;
};

}  // namespace walrus::cluster
