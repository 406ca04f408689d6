// The requests about groups that librdkafka lacks: share groups (KIP-932), the deletion of offsets,
// and group configs.  A function that takes KafkaNodes retries while the coordinator changes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/kafka_nodes.h"
#include "walrus/protocol/kafka/config_messages.h"
#include "walrus/protocol/kafka/share_group_messages.h"

namespace walrus::client {

// The resource type of group configs, and the config source of a value that was set on a group.
inline constexpr std::int8_t kGroupConfigResource = 32;
inline constexpr std::int8_t kDynamicGroupConfig = 8;

// Calls `work`, which returns a Result, as KafkaNodes::persist() does, and returns its last result.
template <class Work>
auto with_retries(KafkaNodes& nodes, const Work& work) -> decltype(work()) {
    decltype(work()) result = Error{Errc::kIo, ""};
    const Status done = nodes.persist([&]() -> Status {
        result = work();
        return result ? Status() : Status(result.error());
    });
    if (!done) return done.error();
    return result;
}

struct ShareOffset {
    std::string topic;
    std::int32_t partition = 0;
    std::int64_t start_offset = 0;  // The group has finished every record before this offset.
    std::int64_t lag = -1;          // The number of unfinished records, or -1 if it is unknown.
};

// Returns the state and the members of a share group.  kNotFound: no share group has this id.
// kUnsupported: the cluster has no share groups, or they are not enabled.
Result<protocol::kafka::DescribedShareGroup> describe_share_group(KafkaNodes& nodes,
                                                                  const std::string& group);

// Returns the partitions in which a share group has a start offset.  The list is empty if the group
// does not exist.  kUnsupported: the broker does not report start offsets.
Result<std::vector<ShareOffset>> read_share_offsets(KafkaLink& coordinator,
                                                    const std::string& group);

// Sets start offsets, which are sorted by topic, and creates the share group if necessary.  The
// group forgets which later records it has finished.  kBusy: the group has members.
// kAlreadyExists: the id belongs to a group of another type.
Status set_share_offsets(KafkaNodes& nodes, const std::string& group,
                         const std::vector<ShareOffset>& offsets);

// Deletes the state of a share group in one topic.  kBusy: the group has members.
Status delete_share_offsets(KafkaNodes& nodes, const std::string& group, const std::string& topic);

// Deletes the committed offsets of a consumer group in `partitions`, which are sorted by topic.
// kBusy: a member of the group subscribes to one of the topics.
Status delete_committed_offsets(
    KafkaNodes& nodes, const std::string& group,
    const std::vector<std::pair<std::string, std::int32_t>>& partitions);

// Returns the configs or the error of each of `groups`, in the same order.  A group that does not
// exist has configs too.
Result<std::vector<protocol::kafka::DescribedResource>> describe_group_configs(
    KafkaNodes& nodes, const std::vector<std::string>& groups);

// Each entry is a config and its new value.  A config without a value returns to its default.
using GroupConfigChanges = std::vector<std::pair<std::string, std::optional<std::string>>>;
// Applies all changes or none.  kInvalidArgument: the cluster rejects a name or a value.
Status change_group_configs(KafkaNodes& nodes, const std::string& group,
                            const GroupConfigChanges& changes);

}  // namespace walrus::client
