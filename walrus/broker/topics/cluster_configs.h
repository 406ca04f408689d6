// What the configs of a cluster's topics come to.  Names, kinds and ranges are in
// walrus/broker/topics/topic_config_table.h; this is what some of them mean here:
//
//   cleanup.policy              without "delete" there is no retention; "compact":
//   compaction_plan.h flush.messages, flush.ms    any number: class disk, which is at least as safe
//   max.message.bytes           of one batch, as stored; at most what the nodes' logs take
//   min.insync.replicas         a segment opens with so many copies at least, and so many count
//   retention.bytes, retention.ms, walrus.retention.records    -1: no limit.  Whole segments go
//   segment.bytes, segment.ms, walrus.segment.records          when a segment ends
//   walrus.accept.gaps          true: producers may send batches as compaction leaves them
//   walrus.ack.quorum           copies that make a batch durable; a majority if it is not said
//   walrus.durability           disk, os-interval, process: of each copy; wins over flush.*
//   walrus.replication.factor   copies of each record, of old ones too: a change makes them;
//                               describe() leaves it out, because Metadata reports it
//   walrus.reclaim.read         true: what every cursor has passed goes
//
// What was set is in TopicConfig::settings, as it was written, and what it comes to beside it.
// A config that has cluster::kDefaultsSetting takes its defaults from there.  Any other config
// takes them from this broker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/broker/types.h"
#include "walrus/cluster/metadata/metadata.h"

namespace walrus::broker {

// How far a record's timestamp may lie before and after the broker's clock.  INT64_MAX: no limit.
struct TimestampLimits {
    std::int64_t before_ms = INT64_MAX;
    std::int64_t after_ms = INT64_MAX;
};

// Marks a new topic, so that Kafka's default for message.timestamp.after.max.ms applies to it.
// Topics of earlier releases lack the mark and keep accepting any timestamp until a limit is set.
void enable_default_timestamp_limit(cluster::TopicConfig& config);

// Fails with kInvalidArgument if a partition with this replication factor could not honour the
// min.insync.replicas or the walrus.ack.quorum that its topic sets.
Status check_quorums(const cluster::TopicConfig& config, std::uint32_t replication_factor);

// Returns true if existing topics follow a change of this config's default.  The other defaults
// apply when a topic is created.
bool is_inherited(std::string_view name);
// Returns the entries of a text that has the form of cluster::kDefaultsSetting.
std::vector<ConfigEntry> parse_defaults(std::string_view defaults);

class ClusterConfigs {
public:
    struct Limits {
        std::uint64_t max_batch_bytes = 0;   // Of a topic that does not say it,
        std::uint64_t most_batch_bytes = 0;  // and of any: more does not go into a node's log.
    };
    // `changed` are the broker's own defaults; "walrus.replication.factor" among them, or as Kafka
    // has it "default.replication.factor".
    // kInvalidArgument.
    static Result<ClusterConfigs> make(const Limits& limits,
                                       const std::vector<ConfigEntry>& changed);

    // Returns this broker's inherited defaults in the form of cluster::kDefaultsSetting.
    std::string inherited_defaults() const;
    // Returns the configs of a broker that has these inherited defaults instead.
    ClusterConfigs with_defaults(std::string_view inherited) const;
    // Returns `config` with these defaults in force for everything that the topic does not set.
    Result<cluster::TopicConfig> inheriting(cluster::TopicConfig config,
                                            const std::string& inherited) const;

    // Returns the config of a new topic in a cluster of `nodes` usable brokers.  A
    // `replication_factor` of 0 selects the default.  Only the built-in default is lowered to the
    // number of brokers, and it then remains the topic's target.
    // kInvalidArgument: an unknown name, an impossible value, or too few brokers.
    Result<cluster::TopicConfig> of_new_topic(std::uint32_t replication_factor, std::uint32_t nodes,
                                              const std::vector<ConfigEntry>& configs) const;
    // Returns the config of a topic that a standalone broker already has.  The topic has one
    // replica, and the default replication factor as its target.
    Result<cluster::TopicConfig> of_adopted_topic(const std::vector<ConfigEntry>& configs) const;
    // Returns the value of walrus.leader.rotation for a new topic that does not set it.
    std::string_view default_rotation(bool is_text_topic) const;
    // `config` with changes; one that is_default goes back to the default.
    Result<cluster::TopicConfig> changed(const cluster::TopicConfig& config,
                                         const std::vector<ConfigEntry>& changes) const;
    // What who sets these should know: Broker::config_warning().
    std::string warning(const std::vector<ConfigEntry>& configs) const;
    // Returns every config, sorted by name, with the value in force.  Only those that a request has
    // named are not defaults.
    std::vector<ConfigEntry> describe(const cluster::TopicConfig& config) const;
    // The topic's value of one of them.
    std::string setting(const cluster::TopicConfig& config, std::string_view name) const;
    bool is_compacted(const cluster::TopicConfig& config) const {
        return setting(config, "cleanup.policy").find("compact") != std::string::npos;
    }
    // Returns true if cleanup.policy includes "delete".  Only then does retention apply.
    bool allows_deletion(const cluster::TopicConfig& config) const;
    // Returns `config` with those topic defaults as its own settings that keep records from being
    // deleted, for a cluster that may have other defaults.
    cluster::TopicConfig with_cleanup_defaults(cluster::TopicConfig config) const;
    TimestampLimits timestamp_limits(const cluster::TopicConfig& config) const;

private:
    explicit ClusterConfigs(const Limits& limits) : limits_(limits) {}

    // Validates `entry`, and stores its value in the field that it controls, if there is one.
    static Status set(cluster::TopicConfig& config, const ConfigEntry& entry);
    // Sets both quorums from the replication factor, the topic's settings and its defaults.
    void derive_quorums(cluster::TopicConfig& config) const;
    // Gives the topic this broker's default for remote.storage.enable.
    void inherit_remote_storage(cluster::TopicConfig& config) const;
    // Returns the config of a new topic with this factor, which is to grow to `target_factor`.
    Result<cluster::TopicConfig> created(std::uint32_t replication_factor,
                                         std::uint32_t target_factor,
                                         const std::vector<ConfigEntry>& entries) const;
    // Completes and validates a topic's config after `changes` were applied to it.
    Result<cluster::TopicConfig> finish(cluster::TopicConfig config,
                                        const std::vector<ConfigEntry>& changes) const;
    // Returns the value in the topic_defaults that apply to `config`.
    std::optional<std::string_view> default_of(const cluster::TopicConfig& config,
                                               std::string_view name) const;
    // Returns the value of a timestamp limit that the topic did not set itself.
    std::string default_timestamp_limit(const cluster::TopicConfig& config,
                                        std::string_view name) const;

    void restore_retention(cluster::TopicConfig& config,
                           const cluster::TopicConfig& standard) const;
    Result<cluster::TopicConfig> defaults(std::uint32_t replication_factor) const;
    // Returns the config of a topic that sets nothing, and has the same defaults as `config`.
    Result<cluster::TopicConfig> defaults_of(const cluster::TopicConfig& config,
                                             std::uint32_t replication_factor) const;
    std::string value_of(const cluster::TopicConfig& config, std::string_view name) const;

    Limits limits_;
    std::uint32_t replication_factor_ = 0;  // 0 means that the broker's defaults have none.
    std::vector<ConfigEntry> changed_;      // By the broker's options.
};

}  // namespace walrus::broker
