#include "compare/kafka/leader_queries.h"

#include <fmt/format.h>

#include <map>
#include <nlohmann/json.hpp>

#include "compare/kafka/properties/tls_settings.h"
#include "walrus/client/kafka_link.h"
#include "walrus/protocol/kafka/cluster_messages.h"
#include "walrus/protocol/kafka/layout_messages.h"

namespace walrus::compare {
namespace {

namespace kafka_wire = protocol::kafka;

constexpr std::uint32_t kLeaderQueryTimeoutMs = 2'000;

// The key is the partition's name in the admin API of walrusd.
using LeadersByName = std::map<std::string, harness::PartitionLeader>;

std::string admin_partition_name(const std::string& topic, std::int64_t partition) {
    return partition == 0 ? topic : fmt::format("{}/{}", topic, partition);
}

Result<client::KafkaLink> connect_for_query(const std::string& host, std::uint16_t port,
                                            harness::Settings properties) {
    WALRUS_RETURN_IF_ERROR(take_tls_settings(properties));
    return client::KafkaLink::connect({host, port},
                                      {.timeout_ms = kLeaderQueryTimeoutMs,
                                       .properties = {properties.begin(), properties.end()}});
}

bool read_walrusd_leaders(const AdminEndpoint& admin, harness::LeadershipView& view,
                          LeadersByName& leaders) {
    const auto get = [&](const char* path) {
        const auto response = admin_get(admin, path, kLeaderQueryTimeoutMs);
        return response ? nlohmann::json::parse(response->body) : nlohmann::json();
    };
    try {
        const nlohmann::json cluster = get("/v1/cluster");
        view.broker = cluster.at("self");
        view.controller_epoch = cluster.at("metadata").at("term").get<std::uint64_t>();
        const nlohmann::json segments = get("/v1/segments");
        for (const nlohmann::json& segment : segments.at("segments")) {
            const harness::PartitionLeader found{segment.at("leader"), segment.at("segment")};
            harness::PartitionLeader& newest = leaders[segment.at("topic").get<std::string>()];
            if (found.version > newest.version) newest = found;
        }
    } catch (const nlohmann::json::exception&) {
        return false;  // The broker sent an error or no response.
    }
    view.has_segments = true;
    return true;
}

bool read_kafka_leaders(const KafkaOptions& options, const ServerSpec& spec,
                        harness::LeadershipView& view, LeadersByName& leaders) {
    constexpr std::int16_t kVersionWithLeaderEpochs = 7;
    auto link = connect_for_query(spec.place.host, spec.ports.clients, admin_properties(options));
    if (!link) return false;
    const auto metadata = link->ask<kafka_wire::MetadataResponse>(kafka_wire::MetadataRequest{},
                                                                  kVersionWithLeaderEpochs);
    if (!metadata) return false;
    for (const auto& topic : metadata->topics) {
        for (const auto& partition : topic.partitions) {
            leaders[admin_partition_name(topic.name, partition.index)] = {partition.leader_id,
                                                                          partition.leader_epoch};
        }
    }
    view.broker = spec.id;
    view.controller_epoch = query_active_controller_epoch(options.security, spec);
    return true;
}

}  // namespace

std::optional<harness::LeadershipView> query_leadership(const ServerKind& kind,
                                                        const ServerSpec& spec,
                                                        const AdminEndpoint& admin,
                                                        const std::vector<std::string>& topics,
                                                        std::uint32_t partitions) {
    harness::LeadershipView view{.replication = kind.options.replication};
    LeadersByName leaders;
    const bool has_responded = kind.brand == Brand::kWalrusd
                                   ? read_walrusd_leaders(admin, view, leaders)
                                   : read_kafka_leaders(kind.options, spec, view, leaders);
    if (!has_responded) return std::nullopt;
    for (const std::string& topic : topics) {
        for (std::uint32_t partition = 0; partition < partitions; ++partition) {
            view.partitions.push_back(leaders[admin_partition_name(topic, partition)]);
        }
    }
    return view;
}

std::optional<std::uint64_t> query_active_controller_epoch(const Security& security,
                                                           const ServerSpec& spec) {
    auto link = connect_for_query(spec.place.host, spec.ports.controller,
                                  security.kafka_controller_properties());
    if (!link) return std::nullopt;
    kafka_wire::DescribeQuorumRequest request;
    request.topics.push_back({.name = "__cluster_metadata", .partitions = {{.index = 0}}});
    const auto quorum = link->ask<kafka_wire::DescribeQuorumResponse>(request, 0);
    if (!quorum || quorum->topics.empty() || quorum->topics[0].partitions.empty())
        return std::nullopt;
    const auto& partition = quorum->topics[0].partitions[0];
    if (partition.error != kafka_wire::ErrorCode::kNone) return std::nullopt;
    return static_cast<std::uint64_t>(partition.leader_epoch);
}

}  // namespace walrus::compare
