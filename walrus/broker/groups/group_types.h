// What the coordinator of consumer groups is told and tells.
//
// Metadata and assignments are the clients' own; here they are bytes.  Error codes are Kafka's,
// because a group is a thing of Kafka's clients: what they do next depends on the code.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/protocol/kafka/error_code.h"

namespace walrus::broker {

using protocol::kafka::ErrorCode;

struct GroupOptions {
    // How long a group that was empty waits for more members; again as long as some came, at most
    // as long as a rebalance may take.  Kafka's default is 3 s; members of one deployment start
    // within this, and who starts alone reads at once.
    std::uint64_t initial_rebalance_delay_ms = 100;
    std::uint64_t min_session_timeout_ms = 6'000;
    std::uint64_t max_session_timeout_ms = 1'800'000;
    // A member that never was in a generation is dropped when it has waited that long: its client
    // may be gone, and nobody would know.
    std::uint64_t new_member_timeout_ms = 300'000;
    std::size_t max_group_members = INT32_MAX;           // Kafka: group.max.size.
    std::size_t max_consumer_group_members = INT32_MAX;  // Kafka: group.consumer.max.size.
    std::size_t max_groups = 100'000;                    // Only groups with members count.
    std::size_t max_member_bytes = 1 << 20;              // Of all that a member gives or is given.
    std::size_t max_id_bytes = 1'024;                    // Of a group or a member.
    // Kafka: offsets.retention.minutes.  With 0, the cluster's origin decides (offset_expiry.h).
    std::uint64_t offsets_retention_ms = 0;
    // Kafka: offsets.retention.check.interval.ms.  With 0, there are no checks.
    std::uint64_t offsets_retention_check_interval_ms = 0;
};

// The limit of one group's persisted metadata.
inline constexpr std::size_t kMaxGroupMetadataBytes = 32 << 20;

enum class GroupLimit : std::uint8_t {
    kActiveGroups,
    kClassicMembers,
    kConsumerMembers,
    kMemberBytes,
    kMetadataBytes,
};
// Returns the name of the limit's setting, which is also its label in metrics.
std::string_view group_limit_name(GroupLimit limit);
// The number of rejected requests, by GroupLimit.
using GroupRejections = std::array<std::uint64_t, 5>;

struct GroupStats {
    std::uint64_t active_groups = 0;  // Groups with members that this coordinator has loaded.
    std::uint64_t max_active_groups = 0;
    std::uint64_t offsets = 0;
    std::optional<std::uint64_t> offsets_retention_ms = {};  // No value if offsets do not expire.
    std::uint64_t expired_offsets = 0;
    std::uint64_t expired_groups = 0;
    GroupRejections rejections = {};
};

// Replaces `first` with the first key of `map` after `after`, if that key is smaller.
void lower_to_next_key(std::optional<std::string>& first, const auto& map, std::string_view after) {
    const auto next = map.upper_bound(after);
    if (next != map.end() && (!first || next->first < *first)) first = next->first;
}

// Stands for all coordinator logs where the number of one is expected.
inline constexpr std::uint32_t kAllLogs = 0;
// Returns true if the group belongs to this coordinator log.
bool is_in_log(std::string_view group, std::uint32_t log);

using SharedBytes = std::shared_ptr<const std::string>;

// Here and below, a member's metadata is `metadata_prefix`, unless that is null, followed by
// `metadata`.  Members share a long topic list in this way (topic_lists.h).
struct GroupProtocol {
    std::string name;
    std::string metadata;
    SharedBytes metadata_prefix = {};
    bool operator==(const GroupProtocol&) const = default;
};

struct JoinRequest {
    std::string group = {};
    std::string member_id = {};  // "" at first.
    std::optional<std::string> instance_id = {};
    std::string client_id = {};
    std::string client_host = {};
    std::string protocol_type = {};
    std::vector<GroupProtocol> protocols = {};  // What the member likes best comes first.
    std::uint64_t session_timeout_ms = 0;
    std::uint64_t rebalance_timeout_ms = 0;
    // A member without an id gets one, and joins when it comes again with it.
    bool needs_member_id = false;
    // A static member that leads and comes back may be told so, and that nothing is to be assigned.
    bool may_skip_assignment = false;
};

struct JoinedMember {
    std::string member_id;
    std::optional<std::string> instance_id;
    std::string metadata;
    SharedBytes metadata_prefix = {};
};

struct JoinAnswer {
    ErrorCode error = ErrorCode::kNone;
    std::int32_t generation = -1;
    std::string protocol = {};
    std::string leader = {};
    std::string member_id = {};
    std::vector<JoinedMember> members = {};  // For the leader, who gives each its part,
    bool skip_assignment = false;            // unless they have theirs.
};
using JoinCallback = std::function<void(JoinAnswer)>;

// Who speaks, for everything but joining.
struct MemberIdentity {
    std::string group = {};
    std::int32_t generation = -1;
    std::string member_id = {};
    std::optional<std::string> instance_id = {};
};

struct SyncRequest {
    MemberIdentity member = {};
    std::vector<std::pair<std::string, std::string>> assignments = {};  // By member; the leader's.
    // What the member takes for the group's, if it says so.
    std::optional<std::string> protocol_type = {};
    std::optional<std::string> protocol = {};
};

struct SyncAnswer {
    ErrorCode error = ErrorCode::kNone;
    std::string assignment = {};
};
using SyncCallback = std::function<void(SyncAnswer)>;

enum class GroupState {
    kEmpty,
    kPreparingRebalance,   // Waits for its members to join.
    kCompletingRebalance,  // Waits for the leader's assignments.
    kStable,
    kReconciling,  // A ConsumerGroup whose members are on the way to their targets.
};

// Kafka's, e.g. "PreparingRebalance".
std::string_view group_state_name(GroupState state);

struct MemberDescription {
    std::string member_id;
    std::optional<std::string> instance_id;
    std::string client_id;
    std::string client_host;
    std::string metadata;  // Of the protocol that was chosen.
    std::string assignment;
    SharedBytes metadata_prefix = {};
};

struct GroupDescription {
    std::string group = {};
    GroupState state = GroupState::kEmpty;
    std::int32_t generation = 0;
    std::string protocol_type = {};
    std::string protocol = {};
    std::string leader = {};
    std::vector<MemberDescription> members = {};
};

}  // namespace walrus::broker
