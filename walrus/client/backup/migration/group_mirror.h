// Gives the consumer groups of the target the committed offsets of the source.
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
// reopened or `is_repeated_cut_over`, and only if neither the topic nor the group is in use.
Result<GroupDifferences> mirror_groups(KafkaNodes& target, const Survey& of_source,
                                       const Survey& of_target, const MirroredTopics& topics,
                                       bool is_repeated_cut_over, const Observer& observer);

}  // namespace walrus::client::backup
