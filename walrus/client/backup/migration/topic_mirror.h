// Gives the target cluster of a migration the topics and topic configs of the source.
#pragma once

#include <vector>

#include "walrus/client/backup/new_topics.h"

namespace walrus::client::backup {

// Adds the configs that `topics` inherit from the source's brokers and that decide which records
// are kept or accepted.  The target's brokers may have other defaults.
Status add_inherited_configs(KafkaNodes& source, std::vector<Topic>& topics);

// Creates the topics that the target lacks, with each partition starting at its `start_offset`, and
// adds missing partitions.  kAlreadyExists: the target has a topic that this migration did not
// create.
Status create_mirrored_topics(KafkaNodes& target, NewTopics& creator, std::vector<Topic> topics);

// Makes the topics' own configs in the target equal to those of `topics`.  Warns about each
// config that the target rejects.
Status mirror_topic_configs(KafkaNodes& target, const std::vector<Topic>& topics,
                            const Observer& observer);

}  // namespace walrus::client::backup
