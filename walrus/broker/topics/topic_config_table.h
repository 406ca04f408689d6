// The names that a topic's configs may have: Kafka's (org.apache.kafka.storage.internals.log.
// LogConfig of 4.4), and some of our own.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

// With Kafka's numbers, which DescribeConfigs tells.
enum class ConfigKind : std::int8_t {
    kBoolean = 1,
    kString = 2,
    kInt = 3,
    kLong = 5,
    kDouble = 6,
    kList = 7,  // Words with commas between them.
};

// Where a value is looked at.  Elsewhere it is kept, shown, and warned about.
enum class ConfigReach : std::uint8_t { kNowhere, kEverywhere };

struct ConfigRule {
    std::string_view name;
    ConfigKind kind = ConfigKind::kLong;
    std::string_view standard = {};  // What a topic has that does not say otherwise.
    ConfigReach reach = ConfigReach::kEverywhere;
    // Of a value without effect: what happens instead.  Of one that is refused: why.
    std::string_view hint = {};
    std::vector<std::string_view> words = {};  // Of a string or list; none: any text.
    std::int64_t least = 0;                    // These two: of a number.
    std::int64_t most = std::numeric_limits<std::int64_t>::max();
};

inline constexpr std::string_view kCleanupConfig = "cleanup.policy";
inline constexpr std::string_view kGapsConfig = "walrus.accept.gaps";
inline constexpr std::string_view kMessageBytesConfig = "max.message.bytes";
inline constexpr std::string_view kMinCompactionLagConfig = "min.compaction.lag.ms";
inline constexpr std::string_view kMaxCompactionLagConfig = "max.compaction.lag.ms";
inline constexpr std::string_view kTimestampAfterConfig = "message.timestamp.after.max.ms";
inline constexpr std::string_view kTimestampBeforeConfig = "message.timestamp.before.max.ms";
// Kafka 3's single limit for both directions.  It applies where the two above are not set.
inline constexpr std::string_view kTimestampDifferenceConfig =
    "message.timestamp.difference.max.ms";
inline constexpr std::string_view kLocalRetentionBytesConfig = "local.retention.bytes";
inline constexpr std::string_view kLocalRetentionMsConfig = "local.retention.ms";
inline constexpr std::string_view kCopyLagBytesConfig = "remote.copy.lag.bytes";
inline constexpr std::string_view kCopyLagMsConfig = "remote.copy.lag.ms";
inline constexpr std::string_view kCopyDisableConfig = "remote.log.copy.disable";
inline constexpr std::string_view kDeleteOnDisableConfig = "remote.log.delete.on.disable";
inline constexpr std::string_view kReplicationConfig = "walrus.replication.factor";
// The same as Kafka's brokers have it, for topics that are yet to be made.
inline constexpr std::string_view kDefaultReplicationConfig = "default.replication.factor";
inline constexpr std::string_view kNeverConfig = "9223372036854775807";

// Sorted by name.
const std::vector<ConfigRule>& config_rules();
// Null: no such name.
const ConfigRule* find_config_rule(std::string_view name);

// Returns the entry with its value in canonical form.  Like Kafka, this ignores surrounding white
// space, the case of a boolean, a plus sign, leading zeros, and repeated elements of a list.
ConfigEntry canonical_config(const ConfigRule& rule, ConfigEntry entry);
// kInvalidArgument: the value cannot be, and what could.  One that is_default has none.
Status check_config(const ConfigRule& rule, const ConfigEntry& entry);
Error unknown_config(std::string_view name);

// What a user should know who set these: "" or e.g. "preallocate=true is kept and has no
// effect: WAL files are always preallocated".  Of batches the log takes so many bytes.
std::string config_warning(const std::vector<ConfigEntry>& configs, std::uint64_t max_batch_bytes);

// Kafka's rule: 1 to 249 of [a-zA-Z0-9._-], not "." or "..".
Status check_topic_name(std::string_view name);

std::optional<std::int64_t> config_number(std::string_view text);
// Returns the elements of a list without the white space around them.  A blank list has none.
std::vector<std::string_view> words_in(std::string_view list);
// Does retention apply to a topic with this cleanup.policy?
bool is_deleted_by_age(std::string_view cleanup_policy);

}  // namespace walrus::broker
