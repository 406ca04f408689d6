// ApiVersions, Metadata and DescribeCluster: what a server can do, and who leads what.
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

struct ApiVersionsRequest {
    static constexpr ApiKey kKey = ApiKey::kApiVersions;
    std::string client_software_name = {};
    std::string client_software_version = {};
    // The broker that the client means to reach, if the client knows it (KIP-1242).
    std::optional<std::string> cluster_id = {};
    std::int32_t node_id = -1;

    static void fields(auto& io, auto& m) {
        if (io.version() >= 3) io(m.client_software_name, m.client_software_version);
        if (io.version() >= 5) io(m.cluster_id, m.node_id);
    }
};

// Both ends included.
struct ApiVersionRange {
    std::int16_t key = 0;
    std::int16_t min_version = 0;
    std::int16_t max_version = 0;

    static void fields(auto& io, auto& m) { io(m.key, m.min_version, m.max_version); }
};

// A feature (KIP-584) of which exactly one level is supported and finalized.
struct FeatureLevel {
    std::string name = {};
    std::int16_t level = 0;

    // The protocol has a range of levels here.
    static void fields(auto& io, auto& m) { io(m.name, m.level, m.level); }
};

struct ApiVersionsResponse {
    static constexpr ApiKey kKey = ApiKey::kApiVersions;
    ErrorCode error = ErrorCode::kNone;
    std::vector<ApiVersionRange> api_keys = {};
    std::int32_t throttle_time_ms = 0;
    std::vector<FeatureLevel> features = {};  // Written from version 3 on, and never read.
    std::int64_t features_epoch = 0;  // Clients use the features of the broker with the highest.

    static void fields(auto& io, auto& m) {
        io(m.error, m.api_keys);
        if (io.version() >= 1) io(m.throttle_time_ms);
    }
    void write_tags(Writer& out) const {
        if (features.empty()) return out.tags();
        out.uvarint(3);
        out.tagged(0, features);        // SupportedFeatures
        out.tagged(1, features_epoch);  // FinalizedFeaturesEpoch
        out.tagged(2, features);        // FinalizedFeatures
    }
};

struct MetadataTopic {
    std::string name = {};  // "" (version 10): the id says which.
    Uuid id = {};

    static void fields(auto& io, auto& m) {
        if (io.version() <= 9) return io(m.name);
        io(m.id);
        io.nullable(m.name);
    }
};

struct MetadataRequest {
    static constexpr ApiKey kKey = ApiKey::kMetadata;
    std::optional<std::vector<MetadataTopic>> topics =
        {};  // Nothing, and in version 0 an empty list: all topics.
    bool allow_auto_topic_creation = true;
    bool include_cluster_authorized_operations = false;
    bool include_topic_authorized_operations = false;

    static void fields(auto& io, auto& m) {
        io(m.topics);
        if (io.version() >= 4) io(m.allow_auto_topic_creation);
        if (io.version() >= 8 && io.version() <= 10) io(m.include_cluster_authorized_operations);
        if (io.version() >= 8) io(m.include_topic_authorized_operations);
    }
};

struct MetadataBroker {
    std::int32_t node_id = 0;
    std::string host = {};
    std::int32_t port = 0;
    std::optional<std::string> rack = {};

    static void fields(auto& io, auto& m) {
        io(m.node_id, m.host, m.port);
        if (io.version() >= 1) io(m.rack);
    }
};

struct MetadataPartition {
    ErrorCode error = ErrorCode::kNone;
    std::int32_t index = 0;
    std::int32_t leader_id = -1;
    std::int32_t leader_epoch = -1;
    std::vector<std::int32_t> replica_nodes = {};
    std::vector<std::int32_t> isr_nodes = {};
    std::vector<std::int32_t> offline_replicas = {};

    static void fields(auto& io, auto& m) {
        io(m.error, m.index, m.leader_id);
        if (io.version() >= 7) io(m.leader_epoch);
        io(m.replica_nodes, m.isr_nodes);
        if (io.version() >= 5) io(m.offline_replicas);
    }
};

struct MetadataTopicResponse {
    ErrorCode error = ErrorCode::kNone;
    std::string name = {};  // "" (version 12): the id is of no topic.
    Uuid id = {};
    bool is_internal = false;
    std::vector<MetadataPartition> partitions = {};
    std::int32_t authorized_operations = kNoAuthorizedOperations;

    static void fields(auto& io, auto& m) {
        io(m.error);
        if (io.version() <= 11) io(m.name);
        if (io.version() >= 12) io.nullable(m.name);
        if (io.version() >= 10) io(m.id);
        if (io.version() >= 1) io(m.is_internal);
        io(m.partitions);
        if (io.version() >= 8) io(m.authorized_operations);
    }
};

struct MetadataResponse {
    static constexpr ApiKey kKey = ApiKey::kMetadata;
    std::int32_t throttle_time_ms = 0;
    std::vector<MetadataBroker> brokers = {};
    std::optional<std::string> cluster_id = {};
    std::int32_t controller_id = -1;
    std::vector<MetadataTopicResponse> topics = {};
    std::int32_t cluster_authorized_operations = kNoAuthorizedOperations;
    ErrorCode error = ErrorCode::kNone;

    static void fields(auto& io, auto& m) {
        if (io.version() >= 3) io(m.throttle_time_ms);
        io(m.brokers);
        if (io.version() >= 2) io(m.cluster_id);
        if (io.version() >= 1) io(m.controller_id);
        io(m.topics);
        if (io.version() >= 8 && io.version() <= 10) io(m.cluster_authorized_operations);
        if (io.version() >= 13) io(m.error);
    }
};

struct DescribeClusterRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeCluster;
    bool include_authorized_operations = false;
    std::int8_t endpoint_type = 1;  // 1 brokers, 2 controllers.
    bool include_fenced_brokers = false;

    static void fields(auto& io, auto& m) {
        io(m.include_authorized_operations);
        if (io.version() >= 1) io(m.endpoint_type);
        if (io.version() >= 2) io(m.include_fenced_brokers);
    }
};

struct DescribedBroker {
    std::int32_t id = 0;
    std::string host = {};
    std::int32_t port = 0;
    std::optional<std::string> rack = {};
    bool is_fenced = false;

    static void fields(auto& io, auto& m) {
        io(m.id, m.host, m.port, m.rack);
        if (io.version() >= 2) io(m.is_fenced);
    }
};

struct DescribeClusterResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeCluster;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::int8_t endpoint_type = 1;
    std::string cluster_id = {};
    std::int32_t controller_id = -1;
    std::vector<DescribedBroker> brokers = {};
    std::int32_t authorized_operations = kNoAuthorizedOperations;

    static void fields(auto& io, auto& m) {
        io(m.throttle_time_ms, m.error, m.error_message);
        if (io.version() >= 1) io(m.endpoint_type);
        io(m.cluster_id, m.controller_id, m.brokers, m.authorized_operations);
    }
};

}  // namespace walrus::protocol::kafka
