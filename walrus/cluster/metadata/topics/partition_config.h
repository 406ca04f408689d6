// How the config of a partition follows from that of its topic.
//
// The replication of a partition is its own: the replication factor, the quorums, the assigned
// brokers and a running reassignment.  Everything else is the same in all partitions of a topic.
#pragma once

#include <optional>
#include <string_view>

#include "walrus/cluster/metadata/topics/topic_record.h"

namespace walrus::cluster {

// These are keys of TopicConfig::settings.
inline constexpr const char* kReplicationFactorSetting = "walrus.replication.factor";
// The topic defaults that are in force, as ";NAME=VALUE;NAME=VALUE;".  Every topic with a record
// has this setting, so that all brokers read the same values from its config.
inline constexpr const char* kDefaultsSetting = "/defaults";
// The default replication factor of a topic that was created on fewer brokers.
inline constexpr const char* kTargetFactorSetting = "/target-factor";
// The partition's min_ack from before a recovery.
inline constexpr const char* kOriginalMinInSyncSetting = "/min-in-sync";

// Returns the value of a config in a text that has the form of kDefaultsSetting.
std::optional<std::string_view> default_in(std::string_view defaults, std::string_view name);
// Returns the value that the topic sets, or else the one in its kDefaultsSetting.
std::optional<std::string_view> stored_value(const TopicConfig& config, std::string_view name);

// Returns `config` with the replication of `partition`.
TopicConfig with_replication_of(TopicConfig config, const TopicConfig& partition);
// Returns the part of a partition's config that belongs to its topic.
TopicConfig topic_part(const TopicConfig& config);

struct Quorums {
    std::uint32_t ack_quorum = 1;
    std::uint32_t min_ack = 1;

    bool operator==(const Quorums&) const = default;
};

inline Quorums quorums_of(const TopicConfig& config) {
    return {config.ack_quorum, config.min_ack};
}
// Returns the quorums for a replication factor and the values of walrus.ack.quorum and
// min.insync.replicas, if they are set.
Quorums quorums_for(std::uint32_t replication_factor, std::optional<std::string_view> ack_quorum,
                    std::optional<std::string_view> min_in_sync);
// Returns the quorums that follow from the replication factor and the stored values.
Quorums derived_quorums(const TopicConfig& config);
// Sets both quorums to derived_quorums().
void derive_quorums(TopicConfig& config);
// Returns the number of replicas that a write requires.  A recovery lowers min_ack so that the
// partition gets a leader and can be read, but a stored min.insync.replicas still binds writes.
std::uint32_t required_in_sync(const TopicConfig& config);

// Returns the replication factor that the partition is to reach as brokers join, or 0 if a request
// has chosen its factor or its brokers.
std::uint32_t target_factor(const TopicConfig& config);

// Returns the config of a partition that has `current`, after partition 0 has changed to `first`.
TopicConfig followed_config(const TopicConfig& first, const TopicConfig& current,
                            ReplicationChange change);
// Returns the config of a partition that `growth` adds to a topic whose partition 0 has `first`.
TopicConfig new_partition_config(TopicConfig first, const TopicGrowth& growth, std::uint32_t index);

// Returns true if retention and compaction delete the same records under both configs.
bool has_same_cleanup(const TopicConfig& a, const TopicConfig& b);

}  // namespace walrus::cluster
