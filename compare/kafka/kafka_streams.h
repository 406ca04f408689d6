// KafkaStreams: runs Kafka workloads on any cluster that speaks Kafka's protocol.
#pragma once

#include <functional>
#include <string>

#include "compare/kafka/java/client_host.h"
#include "compare/kafka/run_topics.h"
#include "harness/driver/streams.h"

namespace walrus::compare {

// What KafkaStreams uses of its system.  Everything that is referred to must outlive it.
struct StreamHost {
    KafkaAdmin& admin;
    KafkaOptions& options;
    RunTopics& topics;
    harness::Durability durability;
    std::string java;       // The path of that program.
    std::string directory;  // For the files of the Java client.
    // Creates `topics` topics of `partitions` partitions, in the system's durability class.
    std::function<Status(std::uint32_t topics, std::uint32_t partitions)> create_topics;
};

class KafkaStreams final : public harness::Streams {
public:
    explicit KafkaStreams(StreamHost host) : host_(std::move(host)) {}

    Result<harness::TopicFacts> inspect(const std::string& existing) override;
    Result<harness::TopicSet> open_topics(const harness::TopicPlan& plan) override;
    harness::Settings client_settings() const override;
    Result<std::vector<pid_t>> client_processes() override;
    std::vector<std::string> scrape_brokers() override;
    Result<std::vector<std::int64_t>> end_offsets(const harness::TopicSet& topics) override;
    Result<std::vector<std::int64_t>> committed_offsets(const harness::TopicSet& topics,
                                                        const std::string& group,
                                                        std::uint64_t timeout_ns) override;
    Result<std::unique_ptr<harness::Producer>> producer(const harness::TopicSet& topics,
                                                        harness::TopicRange range) override;
    Result<std::unique_ptr<harness::GroupConsumer>> consumer(
        const harness::TopicSet& topics, harness::TopicRange range, const std::string& group,
        harness::ConsumerListener& listener) override;
    Result<harness::ScanOutcome> scan(
        const harness::TopicSet& topics,
        const std::function<void(const harness::IncomingRecord&)>& visit) override;
    std::unique_ptr<harness::RequestClient> request_client() override;

    // Returns the name of the first topic of open_topics(), or "" before that call.
    const std::string& first_topic() const { return first_topic_; }

private:
    // Looks up the existing topic, and checks that it is what the scenario says it is.
    Result<harness::TopicSet> open_existing(const harness::TopicPlan& plan);

    StreamHost host_;
    ClientHost java_host_;  // Empty unless this object has started the JVM.
    std::string first_topic_;
};

}  // namespace walrus::compare
