// Copies the start offsets of share groups, and the configs of groups of any type.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "walrus/client/backup/survey.h"

namespace walrus::client::backup {

// Returns the consumer groups and the share groups of a Manifest or a Survey.
std::vector<Group> groups_of_both_types(const auto& source) {
    std::vector<Group> all = source.groups;
    all.insert(all.end(), source.share_groups.begin(), source.share_groups.end());
    return all;
}

// Removes the configs of the groups that have no offsets in `groups`.
void keep_configs_of(const std::vector<Group>& groups, std::vector<GroupConfigs>& configs);

// Reports an omission (permissions.h) and clears `share_groups` if `target` cannot have them.
Status check_share_groups_are_supported(KafkaNodes& target, std::vector<Group>& share_groups,
                                        const Observer& observer);

// Sets the start offsets of one share group.  kBusy: the group has members.
Status set_start_offsets(KafkaNodes& target, const Group& share_group);

// Returns the configs that were set on groups, including groups that do not exist, sorted by group.
// `survey` describes the same cluster.  Configs that the principal may not read are an omission.
Result<std::vector<GroupConfigs>> survey_group_configs(KafkaNodes& source, const Survey& survey,
                                                       const Observer& observer);

enum class GroupConfigMode : std::uint8_t {
    kAdd,      // Set the configs that the target has not set.
    kReplace,  // Also replace the values that the target has.
    kCompare,  // Change nothing.
};

// Copies the configs of one group, and never unsets a config.  A config that the target rejects is
// an omission.  Warns about each difference that `mode` leaves.
Status copy_group_configs(KafkaNodes& target, const GroupConfigs& source, GroupConfigMode mode,
                          const Observer& observer);

}  // namespace walrus::client::backup
