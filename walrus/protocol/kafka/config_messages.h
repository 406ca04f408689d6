// DescribeConfigs, AlterConfigs, IncrementalAlterConfigs.
#pragma once

#include "walrus/protocol/kafka/api.h"
#include "walrus/protocol/kafka/error_code.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::protocol::kafka {

struct ConfigResource {
    std::int8_t type = 0;  // 2 a topic, 4 a broker.
    std::string name = {};
    std::optional<std::vector<std::string>> config_names = {};  // Nothing or none: all.

    static void fields(auto& io, auto& m) { io(m.type, m.name, m.config_names); }
};

struct DescribeConfigsRequest {
    static constexpr ApiKey kKey = ApiKey::kDescribeConfigs;
    std::vector<ConfigResource> resources = {};
    bool include_synonyms = false;
    bool include_documentation = false;

    static void fields(auto& io, auto& m) {
        io(m.resources);
        if (io.version() >= 1) io(m.include_synonyms);
        if (io.version() >= 3) io(m.include_documentation);
    }
};

struct ConfigSynonym {
    std::string name = {};
    std::optional<std::string> value = {};
    std::int8_t source = 0;

    static void fields(auto& io, auto& m) { io(m.name, m.value, m.source); }
};

struct DescribedConfig {
    std::string name = {};
    std::optional<std::string> value = {};
    bool is_read_only = false;
    bool is_default = false;
    std::int8_t source = -1;  // 1 of the topic, 4 of the broker's file, 5 a default.
    bool is_sensitive = false;
    std::vector<ConfigSynonym> synonyms = {};
    std::int8_t type = 0;  // 1 boolean, 2 string, 3 int, 5 long, 6 double, 7 list.
    std::optional<std::string> documentation = {};

    static void fields(auto& io, auto& m) {
        io(m.name, m.value, m.is_read_only);
        if (io.version() == 0) io(m.is_default);
        if (io.version() >= 1) io(m.source);
        io(m.is_sensitive);
        if (io.version() >= 1) io(m.synonyms);
        if (io.version() >= 3) io(m.type, m.documentation);
    }
};

struct DescribedResource {
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::int8_t type = 0;
    std::string name = {};
    std::vector<DescribedConfig> configs = {};

    static void fields(auto& io, auto& m) {
        io(m.error, m.error_message, m.type, m.name, m.configs);
    }
};

struct DescribeConfigsResponse {
    static constexpr ApiKey kKey = ApiKey::kDescribeConfigs;
    std::int32_t throttle_time_ms = 0;
    std::vector<DescribedResource> resources = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.resources); }
};

struct AlterableConfig {
    std::string name = {};
    std::optional<std::string> value = {};

    static void fields(auto& io, auto& m) { io(m.name, m.value); }
};

struct AlterConfigsResource {
    std::int8_t type = 0;  // As in ConfigResource.
    std::string name = {};
    std::vector<AlterableConfig> configs = {};

    static void fields(auto& io, auto& m) { io(m.type, m.name, m.configs); }
};

// What a resource has from now on: whatever is not named goes back to its default.
struct AlterConfigsRequest {
    static constexpr ApiKey kKey = ApiKey::kAlterConfigs;
    std::vector<AlterConfigsResource> resources = {};
    bool validate_only = false;

    static void fields(auto& io, auto& m) { io(m.resources, m.validate_only); }
};

struct AlteredResource {
    ErrorCode error = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::int8_t type = 0;
    std::string name = {};

    static void fields(auto& io, auto& m) { io(m.error, m.error_message, m.type, m.name); }
};

struct AlterConfigsResponse {
    static constexpr ApiKey kKey = ApiKey::kAlterConfigs;
    std::int32_t throttle_time_ms = 0;
    std::vector<AlteredResource> responses = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.responses); }
};

struct ConfigOperation {
    std::string name = {};
    std::int8_t operation = 0;  // 0 set, 1 back to the default, 2 and 3 append to and take from.
    std::optional<std::string> value = {};

    static void fields(auto& io, auto& m) { io(m.name, m.operation, m.value); }
};

struct IncrementalAlterConfigsResource {
    std::int8_t type = 0;
    std::string name = {};
    std::vector<ConfigOperation> configs = {};

    static void fields(auto& io, auto& m) { io(m.type, m.name, m.configs); }
};

struct IncrementalAlterConfigsRequest {
    static constexpr ApiKey kKey = ApiKey::kIncrementalAlterConfigs;
    std::vector<IncrementalAlterConfigsResource> resources = {};
    bool validate_only = false;

    static void fields(auto& io, auto& m) { io(m.resources, m.validate_only); }
};

struct IncrementalAlterConfigsResponse {
    static constexpr ApiKey kKey = ApiKey::kIncrementalAlterConfigs;
    std::int32_t throttle_time_ms = 0;
    std::vector<AlteredResource> responses = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.responses); }
};

struct ListedResource {
    std::string name = {};
    std::int8_t type = 0;

    static void fields(auto& io, auto& m) {
        io(m.name);
        if (io.version() >= 1) io(m.type);
    }
};

// No types: all.  Version 0 asks for subscriptions to metrics of clients.
struct ListConfigResourcesRequest {
    static constexpr ApiKey kKey = ApiKey::kListConfigResources;
    std::vector<std::int8_t> types = {};

    static void fields(auto& io, auto& m) {
        if (io.version() >= 1) io(m.types);
    }
};

struct ListConfigResourcesResponse {
    static constexpr ApiKey kKey = ApiKey::kListConfigResources;
    std::int32_t throttle_time_ms = 0;
    ErrorCode error = ErrorCode::kNone;
    std::vector<ListedResource> resources = {};

    static void fields(auto& io, auto& m) { io(m.throttle_time_ms, m.error, m.resources); }
};

}  // namespace walrus::protocol::kafka
