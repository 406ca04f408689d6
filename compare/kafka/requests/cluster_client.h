// ClusterClient: a client::KafkaNodes for the numbered partitions of a step.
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
#include "walrus/client/kafka_nodes.h"

namespace walrus::compare {

namespace kafka = protocol::kafka;

inline constexpr std::int32_t kRequestTimeoutMs = 120'000;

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

// Used by one thread at a time.  `topics` must outlive it.
class ClusterClient : private client::KafkaNodes {
public:
    ClusterClient(const client::KafkaOptions& options, const harness::TopicSet& topics)
        : KafkaNodes(options, topics.names), numbered_(topics) {}

    using KafkaNodes::brokers;
    using KafkaNodes::close_busy_links;
    using KafkaNodes::close_link;
    using KafkaNodes::forget_routes;
    using KafkaNodes::knows_coordinator;
    using KafkaNodes::look_up_coordinators;
    using KafkaNodes::negotiate_versions;

    // Calls `attempt` until it succeeds, or has failed for the options' two minutes.
    Status retry(const std::function<Status()>& attempt) {
        Status status = persist(attempt);
        if (status || status.error().code != Errc::kNotLeader) return status;
        return Error{Errc::kTimeout, "retried for two minutes: " + status.error().message};
    }
    Result<client::KafkaLink*> link(std::int32_t broker) {
        return broker < 0 ? Error{Errc::kNotLeader, "a partition or group has no leader"}
                          : node(broker);
    }
    // Returns the broker that leads the partition, or -1.
    Result<std::int32_t> leader(std::uint32_t partition) {
        return find_leader(numbered_.names[partition / numbered_.partitions],
                           static_cast<std::int32_t>(partition % numbered_.partitions));
    }
    Result<std::int32_t> coordinator(const std::string& key, bool is_transaction) {
        return find_coordinator(key, is_transaction);
    }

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
    const harness::TopicSet& numbered_;
};

}  // namespace walrus::compare
