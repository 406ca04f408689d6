// KafkaTransientClients: short-lived librdkafka clients, and topics beside those of the load.
#pragma once

#include <memory>
#include <string>

#include "compare/kafka/kafka_admin.h"
#include "compare/kafka/kafka_options.h"
#include "harness/driver/transient_clients.h"

namespace walrus::compare {

class KafkaTransientClients final : public harness::TransientClients {
public:
    // `topic_config` is the configuration of the load's topics.
    KafkaTransientClients(KafkaOptions options, harness::Settings topic_config);

    Result<std::unique_ptr<harness::Producer>> producer(
        const harness::TopicSet& topics, const std::string& transactional_id) override;
    Status read_committed(
        const harness::TopicSet& topics,
        const std::function<void(const harness::IncomingRecord&)>& visit) override;
    Status create_topic(const std::string& name, std::uint32_t partitions) override;
    Status delete_topic(const std::string& name) override;

private:
    // Opens the admin client unless it is open already.
    Status connect();

    const KafkaOptions options_;
    harness::Settings topic_config_;
    std::unique_ptr<KafkaAdmin> admin_;
};

}  // namespace walrus::compare
