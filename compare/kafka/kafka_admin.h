// What the driver asks a server about topics and configurations, by way of walrus/client.
#pragma once

#include "compare/kafka/kafka_options.h"
#include "harness/driver/driver.h"
#include "walrus/client/kafka_admin.h"

namespace walrus::compare {

using client::KafkaAdmin;

// `properties` are those of admin_properties().
Result<std::unique_ptr<KafkaAdmin>> open_admin(const harness::Settings& properties,
                                               std::uint32_t timeout_ms = 30'000);

struct TopicShape {
    std::uint32_t partitions = 1;
    std::uint32_t replication = 0;  // 0 selects the cluster's default.
    harness::Settings config = {};
};

// Creates the topics and waits until all partitions have a leader.  It then calls
// wait_for_partitions(), unless `options` turn that off.  An existing topic is an error.
Status make_topics(KafkaAdmin& admin, const KafkaOptions& options,
                   const std::vector<std::string>& names, const TopicShape& shape);
// Waits until the leader of every partition has responded to ListOffsets without an error.  Fails
// after `options.start_timeout_ms` without progress.  Kafka names a leader before that broker has
// created the log, and records that are sent in between can be lost (scenarios/known/README.md).
Status wait_for_partitions(const KafkaOptions& options, const std::vector<std::string>& names,
                           std::uint32_t partitions);
// Describes a new topic, and waits until the broker that responds has heard of it.
Result<client::TopicInfo> wait_for_topic(KafkaAdmin& admin, const std::string& name);
// Deletes consumer groups, and skips those that do not exist.  If a killed client is still a
// member, it waits for the end of that member's session.
Status remove_groups(const harness::Settings& properties, const std::vector<std::string>& groups);
// Topics that do not exist are fine.
Status remove_topics(KafkaAdmin& admin, const std::vector<std::string>& names);

Result<harness::Settings> told_topic_config(KafkaAdmin& admin, const std::string& topic);
// Waits until the broker that is asked has heard of it.
Result<harness::Settings> told_new_topic_config(KafkaAdmin& admin, const std::string& topic);
// Of the broker that answers; what is not Kafka's default and what concerns durability.
Result<harness::Settings> told_broker_config(KafkaAdmin& admin, bool with_defaults = false);

}  // namespace walrus::compare
