// Gives the groups of the target the offsets and configs of the source.
#pragma once

#include <set>
#include <string>

#include "walrus/client/backup/migration/topic_mirror.h"

namespace walrus::client::backup {

struct GroupDifferences {
    std::size_t corrected = 0;           // The number of groups whose offsets were changed.
    std::set<std::string> blocked = {};  // These groups differ, but have members in the target.
};

// Commits and deletes offsets until those of the unfinished topics equal the source's.  An offset
// of a topic that was completed before never moves back.  It moves forward only if the topic was
// reopened or `is_repeated_cut_over`, and only if neither the topic nor the group is in use.  The
// start offsets of share groups follow the same rules, except that they are never deleted.
Result<GroupDifferences> mirror_groups(KafkaNodes& target, const Survey& of_source,
                                       const Survey& of_target, const MirroredTopics& topics,
                                       bool is_repeated_cut_over, const Observer& observer);

// Copies `configs`, which are the source's.  The configs of a group follow the source only while
// one of its topics was never completed.  For a group without offsets, any topic counts.
Status mirror_group_configs(KafkaNodes& target, const Survey& of_source,
                            const std::vector<GroupConfigs>& configs, const MirroredTopics& topics,
                            const Observer& observer);

}  // namespace walrus::client::backup
