// Who of a ConsumerGroup shall read what: each sets the members' targets, so that every partition
// of a topic that somebody reads has exactly one of its readers.
#pragma once

#include "walrus/broker/groups/consumer_group.h"

namespace walrus::broker {

inline constexpr std::string_view kUniformAssignor = "uniform";
inline constexpr std::string_view kRangeAssignor = "range";

// Partitions stay where they are, but none with a member that has two more than another of its
// readers.
void assign_uniformly(const TopicShapes& topics, Consumers& members);
// A row of each topic: who reads topics of equal size gets the same numbers of all.
void assign_ranges(const TopicShapes& topics, Consumers& members);

}  // namespace walrus::broker
