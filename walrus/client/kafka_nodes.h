// KafkaNodes: the servers of a cluster, each over a connection of its own (kafka_link.h), and who
// leads what.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/kafka_link.h"
#include "walrus/protocol/kafka/cluster_messages.h"

namespace walrus::client {

// One thread at a time.  Connections are made when they are needed.
class KafkaNodes {
public:
    // kClosed, kTimeout: none of the bootstrap addresses answers.
    static Result<std::unique_ptr<KafkaNodes>> open(KafkaOptions options);

    using Metadata = protocol::kafka::MetadataResponse;
    // Asks anew for brokers, topics and leaders.  Nothing is created by it.
    Status refresh();
    // Makes every later refresh() read the topics from the controller of a Walrus cluster, because
    // another broker may not know all of them yet.  Without a controller, it fails with kNotLeader.
    void follow_controller() { follows_controller_ = true; }
    // Of the last refresh().
    const Metadata& metadata() const { return metadata_; }
    // Returns null if the last refresh() did not list the topic.
    const protocol::kafka::MetadataTopicResponse* topic(const std::string& name) const;
    // Returns true if the cluster supports any version of `api`.
    Result<bool> offers(protocol::kafka::ApiKey api);

    // A connection to the partition's leader.  kNotLeader: it has none at the moment.  kNotFound:
    // the last refresh() did not tell of it.
    Result<KafkaLink*> leader(const std::string& topic, std::int32_t partition);
    // -1: there is none.
    std::int32_t leader_id(const std::string& topic, std::int32_t partition) const;
    Result<KafkaLink*> node(std::int32_t id);
    // One more, for who sends without waiting for answers.
    Result<KafkaLink> connect(std::int32_t id) const;
    // Returns a connection to the controller, or to any broker if no controller is known.
    Result<KafkaLink*> controller();
    template <class Response>
    Result<Response> ask_controller(const auto& request, std::int16_t version) {
        const Result<KafkaLink*> link = controller();
        if (!link) return link.error();
        return (*link)->ask<Response>(request, version);
    }
    // Returns a connection to the coordinator of `group`.  In Walrus, one broker coordinates all
    // groups and transactions.  In Kafka, each group has its own coordinator.
    static constexpr std::string_view kAnyGroup = "any";
    Result<KafkaLink*> coordinator(std::string_view group = kAnyGroup);

    // Does `work` again, with fresh metadata, while it ends in an error that passes by itself
    // (kNotLeader, kClosed, kTimeout) and the options' time is not over since `moved` last grew.
    Status persist(const std::function<Status()>& work, const std::uint64_t* moved = nullptr);

    const KafkaOptions& options() const { return options_; }

private:
    explicit KafkaNodes(KafkaOptions options) : options_(std::move(options)) {}

    Result<KafkaLink*> any();
    // Updates the list of brokers, and returns a connection to the controller.
    Result<KafkaLink*> find_controller();

    KafkaOptions options_;
    std::vector<Address> bootstrap_;
    Metadata metadata_;
    bool follows_controller_ = false;
    std::map<std::pair<std::string, std::int32_t>, std::int32_t> leaders_;
    std::map<std::int32_t, std::unique_ptr<KafkaLink>> links_;  // By node; -1: of the bootstrap.
};

}  // namespace walrus::client
