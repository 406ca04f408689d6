// ClusterClient: the connections of one client to the brokers, with routing and retries.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/parallel.h"
#include "harness/driver/steps.h"
#include "harness/metrics/paced_clock.h"
#include "walrus/base/clock.h"
#include "walrus/client/kafka_link.h"

namespace walrus::compare {

namespace kafka = protocol::kafka;

inline constexpr std::int32_t kRequestTimeoutMs = 120'000;
// The Metadata version of current client libraries.
inline constexpr std::int16_t kLibraryMetadataVersion = 12;

// Returns the first error of a response or of its partitions.  An error that a retry can cure has
// the code kNotLeader.
Status status_of_code(kafka::ErrorCode code, kafka::ApiKey api);
template <class Response>
Status status_of_response(const Response& response) {
    if constexpr (requires { response.topics.front().partitions.front().error; }) {
        for (const auto& topic : response.topics)
            for (const auto& partition : topic.partitions)
                WALRUS_RETURN_IF_ERROR(status_of_code(partition.error, Response::kKey));
    }
    if constexpr (requires { response.error; })
        return status_of_code(response.error, Response::kKey);
    return {};
}

// Appends an entry for the partition `number` to a request's topics, and returns the entry.
template <class Topic>
auto& add_partition(std::vector<Topic>& entries, const harness::TopicSet& topics,
                    std::uint32_t number) {
    const std::string& name = topics.names[number / topics.partitions];
    if (entries.empty() || entries.back().name != name) entries.emplace_back().name = name;
    auto& entry = entries.back().partitions.emplace_back();
    const auto index = static_cast<std::int32_t>(number % topics.partitions);
    if constexpr (requires { entry.index; }) {
        entry.index = index;
    } else {
        entry = index;
    }
    return entry;
}

// Returns the number of a partition that a response names.  Fails if it is not among `topics`.
Result<std::uint32_t> partition_number(const harness::TopicSet& topics, const std::string& name,
                                       std::int32_t index);

using harness::run_in_parallel;

inline std::uint64_t now_ns() {
    return harness::machine_clock().monotonic_ns();
}

inline std::int64_t wall_time_ms() {
    return static_cast<std::int64_t>(system_clock().wall_ms());
}

// Used by one thread at a time.  Both arguments must outlive it.
class ClusterClient {
public:
    ClusterClient(const client::KafkaOptions& options, const harness::TopicSet& topics)
        : options_(options), topics_(topics) {}

    // Makes each new connection start with ApiVersions, as that of a client library does.
    void negotiate_versions() { negotiates_ = true; }
    // Calls `attempt` until it succeeds.  After an error that a retry can cure, the leaders and the
    // coordinator are looked up again.  Fails after two minutes of such errors.
    Status retry(const std::function<Status()>& attempt);
    // Returns the connection to a broker, and opens it if necessary.
    Result<client::KafkaLink*> link(std::int32_t broker);
    Result<std::vector<std::int32_t>> brokers();
    // Returns the broker that leads the partition, or -1.
    Result<std::int32_t> leader(std::uint32_t partition);
    Result<std::int32_t> coordinator(const std::string& key, bool is_transaction);
    // Closes the connections that still wait for a response.
    void close_busy_links();
    void close_link(std::int32_t broker) { links_.erase(broker); }
    // Closes the busy connections, and makes the next calls look up the leaders and the coordinator
    // again.  With `with_brokers`, they also look up the brokers.
    void forget_routes(bool with_brokers);

    // Sends one request without retries.  An error in the response is returned as an error.
    template <class Response, class Request>
    Result<Response> ask(const Result<std::int32_t>& broker, const Request& request,
                         std::int16_t version) {
        if (!broker) return broker.error();
        const auto connection = link(*broker);
        if (!connection) return connection.error();
        auto response = (*connection)->ask<Response>(request, version);
        if (!response) return Error{Errc::kNotLeader, response.error().message};
        WALRUS_RETURN_IF_ERROR(status_of_response(*response));
        return response;
    }

    // Sends a request to the coordinator of `key`, with retries.
    template <class Response, class Request>
    Result<Response> ask_coordinator(const std::string& key, bool is_transaction,
                                     const Request& request, std::int16_t version) {
        Result<Response> response = Response{};
        WALRUS_RETURN_IF_ERROR(retry([&] {
            response = ask<Response>(coordinator(key, is_transaction), request, version);
            return response ? Status() : response.error();
        }));
        return response;
    }

private:
    // Asks a bootstrap server for the brokers, and for the leaders if they are needed.
    Status refresh(bool with_leaders);
    // Opens a new connection.
    Result<client::KafkaLink> connect(const client::Address& address) const;

    const client::KafkaOptions& options_;
    const harness::TopicSet& topics_;
    std::map<std::int32_t, client::Address> addresses_;
    std::map<std::int32_t, client::KafkaLink> links_;
    std::vector<std::int32_t> leaders_;
    // The coordinator of the last key is tried first, because a walrusd has one for all keys.
    std::optional<std::int32_t> coordinator_;
    std::size_t refreshes_ = 0;
    bool negotiates_ = false;
};

}  // namespace walrus::compare
