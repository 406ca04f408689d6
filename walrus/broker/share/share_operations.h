// The metadata commands that create, reset and delete a share group.
#pragma once

#include <string>
#include <vector>

#include "walrus/broker/groups/group_operations.h"

namespace walrus::broker {

// Returns the partitions in which the group has a state.
std::vector<cluster::TopicId> share_partitions_of(const MainCore& core, const std::string& group);

// Returns how many of the group's partitions one command changes.
std::size_t share_partitions_per_command(const std::string& group);

// Returns the steps of a kDeleteShareGroup or a kResetShareOffsets.  Each step is one command.
GroupSteps plan_share_operation(MainCore& core, const std::string& group,
                                const GroupOperation& operation);

// Changes the entries with one command.  Fails unless this broker coordinates the group.
void write_share_entries(MainCore& core, const std::string& group, std::vector<cluster::Note> notes,
                         StatusCallback done);

}  // namespace walrus::broker
