// KafkaGroups: consumer groups and share groups, with their members, offsets, lag and configs.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/group_requests.h"
#include "walrus/client/kafka_admin.h"

namespace walrus::client {

enum class GroupType : std::uint8_t { kConsumer, kShare };

struct GroupListing {
    std::string name;
    GroupType type = GroupType::kConsumer;
};

struct GroupMember {
    std::string id;
    std::string client_id;
    std::string host;
    std::vector<std::pair<std::string, std::int32_t>> partitions;  // Topic and partition.
};

// Where the group is in one partition.
struct GroupPosition {
    std::string topic;
    std::int32_t partition = 0;
    // The committed offset of a consumer group, or the start offset of a share group.
    std::optional<std::int64_t> offset = {};
    std::int64_t start = 0;  // The log start offset.
    std::int64_t end = 0;
    std::vector<std::string> members = {};  // A consumer group assigns at most one.
    // The records that the group has yet to process.  It is unknown for a share group without a
    // start offset, because share.auto.offset.reset has not been applied yet.
    std::optional<std::int64_t> lag = {};
};

struct GroupDescription {
    std::string name;
    GroupType type = GroupType::kConsumer;
    std::string state;
    std::string assignor;
    std::int32_t coordinator = -1;
    std::vector<GroupMember> members;
    // By topic and partition: every partition of a topic that the group reads or has offsets in.
    std::vector<GroupPosition> positions;
};

// One thread at a time.  `admin` must outlive it.
class KafkaGroups {
public:
    using Warn = std::function<void(std::string_view)>;
    KafkaGroups(KafkaAdmin& admin, Warn warn) : admin_(admin), warn_(std::move(warn)) {}

    // Returns the groups of both types, sorted by name.  Fails if a broker cannot be reached or is
    // still loading its groups when the timeout ends.
    Result<std::vector<GroupListing>> list();
    // Returns kShare if a share group has this id, and otherwise kConsumer.
    Result<GroupType> type_of(const std::string& name);
    // kNotFound: there is no such group, or none that anything is known of.
    Result<GroupDescription> describe(const std::string& name, GroupType type);
    // Describes these groups, and omits those that no longer exist.  It reads the metadata and each
    // topic's end offsets once, after the offsets of all groups, so that no lag is too low.
    Result<std::vector<GroupDescription>> describe(const std::vector<GroupListing>& groups);
    // kBusy: it has members.  kUnsupported: the server cannot delete groups.
    Status remove(const std::string& name);
    // Sets the offsets of the given partitions, and creates the group if necessary.  kBusy: the
    // group has members, which would not notice.
    Status reset(const std::string& name, GroupType type, const std::string& topic,
                 const std::vector<std::pair<std::int32_t, std::int64_t>>& offsets);
    // Deletes the group's offsets in one topic.  kNotFound: it has none.  kBusy: the members of the
    // group prevent it.
    Status remove_offsets(const std::string& name, const std::string& topic);

    // Returns all configs of a group, sorted by name.  The group need not exist.
    Result<std::vector<ConfigEntry>> config(const std::string& name);
    Status change_config(const std::string& name, const GroupConfigChanges& changes);

private:
    // Returns the connections for the requests that librdkafka lacks, and opens them on first use.
    Result<KafkaNodes*> nodes();
    // Does the same, but returns null if the cluster has no share groups or cannot be asked.
    Result<KafkaNodes*> share_nodes();
    // Fails if Metadata shows that a partition of Kafka's offsets topic has no leader.
    Status check_offsets_topic_is_online();
    // Lists the consumer groups for which share_nodes() has no connections.  It does not retry.
    Result<std::vector<GroupListing>> list_with_librdkafka();
    // Calls `request` again while its coordinator moves or loads, which librdkafka does not do.
    template <class Request>
    auto retry_admin_request(const Request& request) const -> decltype(request());
    // Returns a share group with its members and start offsets.
    Result<GroupDescription> read_share_group(const std::string& name);
    Status commit(const std::string& name, const std::string& topic,
                  const std::vector<std::pair<std::int32_t, std::int64_t>>& offsets);
    Result<GroupDescription> describe_members(const std::string& name);
    // Returns a consumer group with its members and committed offsets.
    Result<GroupDescription> read_consumer_group(const std::string& name);
    // Returns all committed offsets of a consumer group.
    Result<std::vector<GroupPosition>> committed(const std::string& name);
    // Adds the unread partitions, the assignments and the lags to the positions of the groups.
    Status complete(std::vector<GroupDescription>& groups);

    KafkaAdmin& admin_;
    const Warn warn_;
    std::unique_ptr<KafkaNodes> nodes_;
    std::optional<bool> offers_share_groups_;
};

}  // namespace walrus::client
