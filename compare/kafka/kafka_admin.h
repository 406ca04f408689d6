// What the driver asks a server about topics and configurations, by way of walrus/client.
#pragma once

#include "harness/driver/driver.h"
#include "walrus/client/kafka_admin.h"

namespace walrus::compare {

using client::KafkaAdmin;

Result<std::unique_ptr<KafkaAdmin>> open_admin(const std::string& address,
                                               std::uint32_t timeout_ms = 30'000);

// With one partition each; returns when all have a leader.  One that exists is an error.
Status make_topics(KafkaAdmin& admin, const std::vector<std::string>& names,
                   const harness::Settings& config, std::uint32_t replication);
// Topics that do not exist are fine.
Status remove_topics(KafkaAdmin& admin, const std::vector<std::string>& names);

Result<harness::Settings> told_topic_config(KafkaAdmin& admin, const std::string& topic);
// Waits until the broker that is asked has heard of it.
Result<harness::Settings> told_new_topic_config(KafkaAdmin& admin, const std::string& topic);
// Of the broker that answers; what is not Kafka's default and what concerns durability.
Result<harness::Settings> told_broker_config(KafkaAdmin& admin);

}  // namespace walrus::compare
