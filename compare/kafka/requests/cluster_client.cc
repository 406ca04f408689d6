#include "compare/kafka/requests/cluster_client.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/protocol/kafka/cluster_messages.h"
#include "walrus/protocol/kafka/group_messages.h"

namespace walrus::compare {

Status status_of_code(kafka::ErrorCode code, kafka::ApiKey api) {
    using enum kafka::ErrorCode;
    if (code == kNone || code == kDuplicateSequenceNumber) return {};
    Error error = client::kafka_error(code, kafka::api_of(api).name);
    if (code == kMessageTooLarge)
        error.message += "; lower batch_bytes, or raise the topic config max.message.bytes";
    for (const auto passing : {kRequestTimedOut, kUnknownTopicOrPartition, kConcurrentTransactions,
                               kNotEnoughReplicasAfterAppend, kOutOfOrderSequenceNumber,
                               kOperationNotAttempted, kKafkaStorageError, kNetworkException,
                               kFetchSessionIdNotFound, kInvalidFetchSessionEpoch})
        if (code == passing) error.code = Errc::kNotLeader;
    return error;
}

Result<std::uint32_t> partition_number(const harness::TopicSet& topics, const std::string& name,
                                       std::int32_t index) {
    // The names of a run's topics are in ascending order.
    const auto found = std::ranges::lower_bound(topics.names, name);
    const auto within_topic = static_cast<std::uint32_t>(index);
    if (found == topics.names.end() || *found != name || within_topic >= topics.partitions)
        return Error{Errc::kIo,
                     fmt::format("a response names the unknown partition {}-{}", name, index)};
    return static_cast<std::uint32_t>(found - topics.names.begin()) * topics.partitions +
           within_topic;
}

Status ClusterClient::retry(const std::function<Status()>& attempt) {
    constexpr std::uint64_t kMaxBackoffNs = 50'000'000;
    const std::uint64_t deadline_ns = now_ns() + std::uint64_t{kRequestTimeoutMs} * 1'000'000;
    for (std::uint64_t backoff_ns = 0;;
         backoff_ns = std::min(kMaxBackoffNs, 2 * backoff_ns + 1'000'000)) {
        Status status = attempt();
        if (status || status.error().code != Errc::kNotLeader) return status;
        if (now_ns() > deadline_ns)
            return Error{Errc::kTimeout, "retried for two minutes: " + status.error().message};
        forget_routes(backoff_ns > 0);
        harness::machine_clock().wait_until(now_ns() + backoff_ns);
    }
}

void ClusterClient::forget_routes(bool with_brokers) {
    close_busy_links();
    leaders_.clear();
    coordinator_.reset();
    if (with_brokers) addresses_.clear();
}

void ClusterClient::close_busy_links() {
    std::erase_if(links_, [](const auto& entry) {
        return entry.second.lost() || entry.second.unanswered() > 0;
    });
}

Result<client::KafkaLink> ClusterClient::connect(const client::Address& address) const {
    auto connected = client::KafkaLink::connect(address, options_);
    if (connected && negotiates_)
        WALRUS_RETURN_IF_ERROR(connected->max_version(kafka::ApiKey::kMetadata));
    return connected;
}

Status ClusterClient::refresh(bool with_leaders) {
    const auto servers = client::parse_addresses(options_.bootstrap, client::kDefaultKafkaPort);
    if (!servers) return servers.error();
    kafka::MetadataRequest request{.allow_auto_topic_creation = false};
    request.topics.emplace();
    for (const std::string& name : topics_.names)
        if (with_leaders) request.topics->push_back({.name = name});
    const std::int16_t version = negotiates_ ? kLibraryMetadataVersion : std::int16_t{4};
    // Each refresh starts with another server, so that a broker with an old view delays only one.
    Result<kafka::MetadataResponse> response = Error{Errc::kClosed, "no bootstrap server"};
    for (std::size_t tries = 0; !response && tries < servers->size(); ++tries) {
        auto server = connect((*servers)[refreshes_++ % servers->size()]);
        response = server ? server->ask<kafka::MetadataResponse>(request, version) : server.error();
    }
    if (!response) return Error{Errc::kNotLeader, response.error().message};
    for (const kafka::MetadataBroker& broker : response->brokers)
        addresses_[broker.node_id] = {broker.host, static_cast<std::uint16_t>(broker.port)};
    if (with_leaders) leaders_.assign(topics_.partition_count(), -1);
    for (const auto& topic : response->topics)
        for (const auto& partition : topic.partitions)
            if (const auto number = partition_number(topics_, topic.name, partition.index))
                leaders_[*number] = partition.leader_id;
    return {};
}

Result<std::vector<std::int32_t>> ClusterClient::brokers() {
    if (addresses_.empty()) WALRUS_RETURN_IF_ERROR(refresh(false));
    std::vector<std::int32_t> ids;
    ids.reserve(addresses_.size());
    for (const auto& [id, address] : addresses_) ids.push_back(id);
    if (ids.empty()) return Error{Errc::kNotLeader, "the metadata lists no broker"};
    return ids;
}

Result<std::int32_t> ClusterClient::leader(std::uint32_t partition) {
    if (leaders_.empty()) WALRUS_RETURN_IF_ERROR(refresh(true));
    return leaders_[partition];
}

Result<std::int32_t> ClusterClient::coordinator(const std::string& key, bool is_transaction) {
    if (coordinator_) return *coordinator_;
    const auto all = brokers();
    if (!all) return all.error();
    const auto found = ask<kafka::FindCoordinatorResponse>(
        (*all)[refreshes_++ % all->size()], kafka::FindCoordinatorRequest{key, is_transaction}, 1);
    if (!found) return found.error();
    return coordinator_.emplace(found->node_id);
}

Result<client::KafkaLink*> ClusterClient::link(std::int32_t broker) {
    if (const auto open = links_.find(broker); open != links_.end()) return &open->second;
    if (addresses_.empty()) WALRUS_RETURN_IF_ERROR(refresh(false));
    const auto address = addresses_.find(broker);
    if (address == addresses_.end())
        return Error{Errc::kNotLeader, "a partition or group has no leader"};
    auto connected = connect(address->second);
    if (!connected) return Error{Errc::kNotLeader, connected.error().message};
    return &links_.emplace(broker, std::move(*connected)).first->second;
}

}  // namespace walrus::compare
