#include "compare/kafka/cluster_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "compare/kafka/kafka_admin.h"
#include "compare/kafka/wait_until.h"

namespace walrus::compare {
namespace {

constexpr std::uint64_t kOperationTimeoutMs =
    10'000;  // It answers after a few seconds, done or not.
// A broker gathers its metrics for up to 5 s, and then writes a line for each committed offset.
constexpr std::uint64_t kMetricsTimeoutMs = 15'000;

std::uint32_t id_of(std::int32_t id) {
    return id < 0 ? kNoBroker : static_cast<std::uint32_t>(id);
}

// Returns the JSON object of a successful response.  Fails with `code` for any other response.
Result<nlohmann::json> document_of(const Result<AdminResponse>& response, Errc code = Errc::kIo) {
    if (!response) return response.error();
    auto document = nlohmann::json::parse(response->body, nullptr, false);
    if (response->is_ok() && document.is_object()) return document;
    return response->as_error(code);
}

// The cluster as the walrusd with this admin address sees it.
Result<nlohmann::json> ask_cluster(const AdminEndpoint& admin) {
    return document_of(admin_get(admin, "/v1/cluster"));
}

Result<std::vector<std::uint32_t>> voters_in(const nlohmann::json& cluster) {
    const nlohmann::json::json_pointer voters("/metadata/voters");
    if (!cluster.contains(voters)) return Error{Errc::kIo, "no voters in the cluster's document"};
    std::vector<std::uint32_t> ids;
    for (const auto& voter : cluster.at(voters)) {
        if (!voter.is_number_unsigned()) return Error{Errc::kIo, "a voter id is not a number"};
        ids.push_back(voter.get<std::uint32_t>());
    }
    return ids;
}

}  // namespace

Result<ClusterView> ask_server(KafkaOptions options, const std::string& address,
                               const std::string& topic, std::uint64_t timeout_ms) {
    options.address = address;
    const auto admin =
        open_admin(admin_properties(options), static_cast<std::uint32_t>(timeout_ms));
    if (!admin) return admin.error();
    const auto cluster = (*admin)->cluster();
    if (!cluster) return Error{cluster.error().code, address + ": " + cluster.error().message};
    ClusterView view{.controller = id_of(cluster->controller)};
    for (const client::BrokerInfo& broker : cluster->brokers)
        view.ports[id_of(broker.id)] = broker.port;
    for (const client::TopicInfo& found : cluster->topics) {
        if (found.name != topic || found.partitions.empty()) continue;
        view.leader = id_of(found.partitions[0].leader);
        for (const std::int32_t id : found.partitions[0].replicas)
            view.replicas.push_back(id_of(id));
    }
    return view;
}

Result<std::vector<std::uint32_t>> ask_voters(const AdminEndpoint& admin) {
    const auto cluster = ask_cluster(admin);
    if (!cluster) return cluster.error();
    return voters_in(*cluster);
}

Result<std::string> ask_operation(const AdminEndpoint& admin, const std::string& path) {
    const auto document = document_of(admin_post(admin, path, kOperationTimeoutMs), Errc::kBusy);
    if (!document) return document.error();
    return document->value("message", "");
}

Result<std::string> ask_what_is_missing(const AdminEndpoint& admin, std::uint32_t id) {
    const auto cluster = ask_cluster(admin);
    if (!cluster) return cluster.error();
    const auto voters = voters_in(*cluster);
    if (!voters) return voters.error();
    std::string missing;
    if (voters->size() < kWalrusVoters && std::ranges::find(*voters, id) == voters->end()) {
        missing = fmt::format("node {} is not a voter yet; ", id);
    }
    for (const char* what : {"under_replicated_segments", "segments_without_leader"}) {
        const std::uint64_t count = cluster->value(what, std::uint64_t{1});
        if (count > 0) missing += fmt::format("{}: {}; ", what, count);
    }
    return missing;
}

Status ask_may_stop(const AdminEndpoint& admin) {
    auto answer = admin_get(admin, "/v1/may-stop");
    if (!answer) return answer.error();
    if (answer->is_ok()) return {};
    const auto document = nlohmann::json::parse(answer->body, nullptr, false);
    if (document.contains("reasons")) answer->body = document["reasons"].dump();
    return answer->as_error(Errc::kBusy);
}

Status ask_for_checkpoint(const AdminEndpoint& admin, std::uint64_t timeout_ms) {
    auto status =
        document_of(admin_post(admin, "/v1/object-store/checkpoint", kOperationTimeoutMs));
    if (!status)
        return Error{status.error().code, "cannot take a checkpoint: " + status.error().message};
    const auto index = status->value("index", std::uint64_t{0});
    const bool has_ended = wait_until(timeout_ms * 1'000'000, [&] {
        status = document_of(admin_get(admin, "/v1/object-store", kOperationTimeoutMs));
        if (!status) return true;
        const nlohmann::json last = status->value("last_checkpoint", nlohmann::json());
        return last.is_object() && last.value("index", std::uint64_t{0}) > index;
    });
    if (!status) return status.error();
    if (has_ended) return {};
    return Error{Errc::kTimeout, fmt::format("the checkpoint was not complete after {} ms: {}",
                                             timeout_ms, status->value("checkpoint_progress", ""))};
}

Result<std::string> ask_broker_state(const AdminEndpoint& admin, std::uint32_t id) {
    const auto document = document_of(admin_get(admin, "/v1/nodes"));
    if (!document) return document.error();
    for (const auto& broker : document->value("nodes", nlohmann::json::array())) {
        if (broker.is_object() && broker.value("node_id", kNoBroker) == id)
            return broker.value("state", "");
    }
    return Error{Errc::kNotFound, fmt::format("/v1/nodes does not list broker {}", id)};
}

std::string ask_metrics(const AdminEndpoint& admin) {
    auto answer = admin_get(admin, "/metrics", kMetricsTimeoutMs);
    return answer && answer->is_ok() ? std::move(answer->body) : "";
}

}  // namespace walrus::compare
