// Reads the topics, topic configs and committed offsets of a Walrus or Kafka cluster.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/backup/manifest.h"
#include "walrus/client/backup/observer.h"
#include "walrus/client/group_listing.h"
#include "walrus/client/kafka_nodes.h"

namespace walrus::client::backup {

// The topic config in which Walrus reports a topic's replication factor.
inline constexpr std::string_view kReplicationFactorConfig = "walrus.replication.factor";

struct Survey {
    std::vector<Topic> topics;  // Sorted by name.  The partitions have no offsets or pieces yet.
    std::vector<Group> groups;  // Sorted by name.  Groups without committed offsets are omitted.
    std::vector<Group> share_groups;                   // The same, with start offsets.
    std::vector<std::string> unreadable_share_groups;  // Kafka 4.0 does not report start offsets.
    CoordinatedGroups listed_groups;  // The groups of any kind, with or without offsets.
    bool has_unnamed_group = false;   // The group with the empty id has offsets for these topics.
};

// Describes the topics of the last refresh() of `nodes`, except internal topics, and every
// group.  Never returns a partial result.  kNotLeader means that the caller should refresh the
// metadata and retry.  If `selected` is not empty, other topics and their offsets are left out.
Result<Survey> survey_cluster(KafkaNodes& nodes, const std::set<std::string>& selected = {});

// The steps of survey_cluster().  The first sends no request, and reports no configs.  The second
// reports the configs too.  The third adds the groups that have offsets in the survey's topics.
Result<std::vector<Topic>> listed_topics(const KafkaNodes& nodes);
Result<std::vector<Topic>> survey_topics(KafkaNodes& nodes,
                                         const std::set<std::string>& selected = {});
Status survey_groups(KafkaNodes& nodes, bool is_walrus, Survey& survey);

// Does what survey_cluster() does, and adds the start and end offset of each partition.
// kNotFound: a topic has just been created or deleted.
Result<Survey> survey_with_offsets(KafkaNodes& nodes, const std::set<std::string>& selected = {});
// Returns true if clients have changed topics, end offsets or group offsets between two surveys.
bool shows_activity(const Survey& before, const Survey& after);

// Returns a topic id as Topic::id has it.
std::string topic_id_text(const protocol::kafka::Uuid& id);

// Reports an omission (permissions.h) if the survey found offsets that Walrus cannot store, or
// share groups whose start offsets could not be read.
Status check_groups_can_be_copied(const Survey& survey, const Observer& observer);

// Returns true if the last refresh() of `nodes` lists `topic` with the same topic id.
bool still_exists(const KafkaNodes& nodes, const Topic& topic);

// Returns the configs that were set on each of `topics`, in the same order.  The entry of a deleted
// topic is empty.
Result<std::vector<Configs>> topic_configs(KafkaNodes& nodes,
                                           const std::vector<std::string>& topics);

}  // namespace walrus::client::backup
