// KafkaNodes: the connections of one client to the brokers of a cluster, with routing and retries.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/kafka_link.h"
#include "walrus/protocol/kafka/cluster_messages.h"

namespace walrus::client {

// The Metadata version of current client libraries.
inline constexpr std::int16_t kLibraryMetadataVersion = 12;

// One thread at a time.  Connections are made when they are needed.
class KafkaNodes {
public:
    // The metadata that refresh() reads.
    enum class Scope : std::uint8_t { kAllTopics, kBrokers };
    // kClosed, kTimeout: none of the bootstrap addresses answers.
    static Result<std::unique_ptr<KafkaNodes>> open(KafkaOptions options,
                                                    Scope scope = Scope::kAllTopics);
    // Makes a light client, of which a load generator can have thousands.  It looks up the brokers
    // and the leaders of `topics` only when it needs them, and keeps no other metadata and no
    // bootstrap connection.  It reports every failure of a connection as kNotLeader.  `topics` must
    // outlive it.
    KafkaNodes(KafkaOptions options, const std::vector<std::string>& topics)
        : options_(std::move(options)), topics_(&topics) {}

    // Makes each new connection start with ApiVersions, as that of a client library does.
    void negotiate_versions() { negotiates_ = true; }

    using Metadata = protocol::kafka::MetadataResponse;
    // Asks anew for brokers, topics and leaders.  Nothing is created by it.  It also forgets the
    // coordinators, even if it fails.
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
    // As leader_id(), but first looks up the leaders if they are not known.
    Result<std::int32_t> find_leader(const std::string& topic, std::int32_t partition);
    // Returns the ids of the brokers in ascending order, and looks them up if they are not known.
    Result<std::vector<std::int32_t>> brokers();
    // Returns the connection to a broker, and opens it if necessary.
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
    // Returns a connection to the coordinator of `group`.
    Result<KafkaLink*> coordinator(const std::string& group);
    // Returns the coordinator of a group or a transactional id.  The result is cached until
    // refresh() or forget_routes(), one of which persist() calls after NOT_COORDINATOR.
    Result<std::int32_t> find_coordinator(const std::string& key, bool is_transaction);
    // Caches the coordinators of many keys with few requests.  It fails only if a connection does.
    // The error of a single key, and a broker before Kafka 3.0, leave the lookup to
    // find_coordinator().
    Status look_up_coordinators(std::span<const std::string> keys, bool is_transaction);
    bool knows_coordinator(const std::string& key, bool is_transaction) const {
        return coordinators_.contains({is_transaction, key});
    }

    void close_link(std::int32_t id) { links_.erase(id); }
    // Closes the connections that are lost or still wait for a response.
    void close_busy_links();
    // Closes the busy connections of a light client, and makes it look up the leaders and the
    // coordinators again.  With `with_brokers`, it also looks up the brokers.
    void forget_routes(bool with_brokers);

    // Does `work` again, with fresh metadata, while it ends in an error that passes by itself
    // (kNotLeader, kClosed, kTimeout) and the options' time is not over since `moved` last grew.
    // A light client starts with shorter pauses, because they add to the latency that it measures.
    Status persist(const std::function<Status()>& work, const std::uint64_t* moved = nullptr);

    const KafkaOptions& options() const { return options_; }

private:
    explicit KafkaNodes(KafkaOptions options) : options_(std::move(options)) {}

    bool is_light() const { return topics_ != nullptr; }
    Error connection_error(const Error& error) const {
        return {is_light() ? Errc::kNotLeader : error.code, error.message};
    }
    Result<KafkaLink> connect_to(const Address& address) const;
    // Calls `use` with a new connection to one server after another, until it succeeds.  Each call
    // starts at another bootstrap server, so that a broker with an old view delays only one lookup.
    Status try_servers(const std::function<Status(KafkaLink&)>& use);
    // Returns a connection to any broker.
    Result<KafkaLink*> any();
    // Returns a connection for FindCoordinator.  A light client uses another broker each time.
    Result<KafkaLink*> link_for_coordinator_lookup();
    // Looks up the brokers for a light client, and the leaders if `with_leaders` is set.
    Status look_up(bool with_leaders);
    void note_leaders(const Metadata& metadata);
    // Updates the list of brokers, and returns a connection to the controller.
    Result<KafkaLink*> find_controller();

    KafkaOptions options_;
    const std::vector<std::string>* topics_ = nullptr;  // Set for a light client.
    Metadata metadata_;
    Scope scope_ = Scope::kAllTopics;
    bool follows_controller_ = false;
    bool negotiates_ = false;
    std::size_t lookups_ = 0;
    std::size_t coordinator_lookups_ = 0;
    std::map<std::string, std::vector<std::int32_t>> leaders_;  // By topic and partition.
    // By whether the key is a transactional id, and by the key.
    std::map<std::pair<bool, std::string>, std::int32_t> coordinators_;
    std::map<std::int32_t, KafkaLink> links_;  // By node; -1: of the bootstrap.
};

}  // namespace walrus::client
