#include "compare/kafka/cluster_view.h"

#include <fmt/format.h>
#include <httplib.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "compare/kafka/kafka_admin.h"
#include "compare/kafka/wait_until.h"
#include "harness/driver/supervised_process.h"

namespace walrus::compare {
namespace {

constexpr int kAdminTimeoutS = 2;
constexpr int kOperationTimeoutS = 10;  // It answers after a few seconds, done or not.
// A broker gathers its metrics for up to 5 s, and then writes a line for each committed offset.
constexpr int kMetricsTimeoutS = 15;

std::uint32_t id_of(std::int32_t id) {
    return id < 0 ? kNoBroker : static_cast<std::uint32_t>(id);
}

httplib::Result get_admin_path(const std::string& host, std::uint16_t admin_port,
                               const std::string& path, int read_timeout_s = kAdminTimeoutS) {
    httplib::Client client(host, admin_port);
    client.set_connection_timeout(kAdminTimeoutS);
    client.set_read_timeout(read_timeout_s);
    return client.Get(path);
}

// The cluster as the walrusd with this admin address sees it.
Result<nlohmann::json> ask_cluster(const std::string& host, std::uint16_t admin_port) {
    const auto answer = get_admin_path(host, admin_port, "/v1/cluster");
    const auto refused = [&](const std::string& why) {
        return Error{Errc::kIo,
                     fmt::format("ask {}:{} for its cluster: {}", host, admin_port, why)};
    };
    if (!answer) return refused(httplib::to_string(answer.error()));
    if (answer->status != 200) return refused(fmt::format("HTTP {}", answer->status));
    auto document = nlohmann::json::parse(answer->body, nullptr, false);
    if (!document.is_object()) return refused("the response is not a JSON object");
    return document;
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

Result<std::vector<std::uint32_t>> ask_voters(const std::string& host, std::uint16_t admin_port) {
    const auto cluster = ask_cluster(host, admin_port);
    if (!cluster) return cluster.error();
    return voters_in(*cluster);
}

Result<std::string> ask_operation(const std::string& host, std::uint16_t admin_port,
                                  const std::string& path) {
    httplib::Client client(host, admin_port);
    client.set_connection_timeout(kAdminTimeoutS);
    client.set_read_timeout(kOperationTimeoutS);
    const auto answer = client.Post(path);
    const std::string what = fmt::format("POST {}:{}{}", host, admin_port, path);
    if (!answer) return Error{Errc::kIo, what + ": " + httplib::to_string(answer.error())};
    const auto document = nlohmann::json::parse(answer->body, nullptr, false);
    if (answer->status == 200 && document.is_object() && document.contains("message")) {
        return document["message"].get<std::string>();
    }
    return Error{Errc::kBusy, fmt::format("{}: HTTP {}: {}", what, answer->status, answer->body)};
}

Result<std::string> ask_what_is_missing(const std::string& host, std::uint16_t admin_port,
                                        std::uint32_t id) {
    const auto cluster = ask_cluster(host, admin_port);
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

Status ask_may_stop(const std::string& host, std::uint16_t admin_port) {
    const auto answer = get_admin_path(host, admin_port, "/v1/may-stop");
    const std::string what = fmt::format("GET {}:{}/v1/may-stop", host, admin_port);
    if (!answer) return Error{Errc::kIo, what + ": " + httplib::to_string(answer.error())};
    if (answer->status == 200) return {};
    const auto document = nlohmann::json::parse(answer->body, nullptr, false);
    return Error{Errc::kBusy, fmt::format("{}: HTTP {}: {}", what, answer->status,
                                          document.contains("reasons") ? document["reasons"].dump()
                                                                       : answer->body)};
}

Status ask_for_checkpoint(const std::string& host, std::uint16_t admin_port,
                          std::uint64_t timeout_ms) {
    httplib::Client client(host, admin_port);
    client.set_connection_timeout(kAdminTimeoutS);
    client.set_read_timeout(kOperationTimeoutS);
    const auto document_of = [&](const httplib::Result& response) -> Result<nlohmann::json> {
        auto document = nlohmann::json::parse(response ? response->body : "", nullptr, false);
        if (response && response->status == 200 && document.is_object()) return document;
        return Error{Errc::kIo,
                     fmt::format("cannot take a checkpoint at {}:{}: {}", host, admin_port,
                                 response ? harness::output_excerpt(response->body)
                                          : httplib::to_string(response.error()))};
    };
    auto status = document_of(client.Post("/v1/object-store/checkpoint"));
    if (!status) return status.error();
    const auto index = status->value("index", std::uint64_t{0});
    const bool has_ended = wait_until(timeout_ms * 1'000'000, [&] {
        status = document_of(client.Get("/v1/object-store"));
        if (!status) return true;
        const nlohmann::json last = status->value("last_checkpoint", nlohmann::json());
        return last.is_object() && last.value("index", std::uint64_t{0}) > index;
    });
    if (!status) return status.error();
    if (has_ended) return {};
    return Error{Errc::kTimeout, fmt::format("the checkpoint was not complete after {} ms: {}",
                                             timeout_ms, status->value("checkpoint_progress", ""))};
}

Result<std::string> ask_broker_state(const std::string& host, std::uint16_t admin_port,
                                     std::uint32_t id) {
    const auto answer = get_admin_path(host, admin_port, "/v1/nodes");
    const auto document = nlohmann::json::parse(answer ? answer->body : "", nullptr, false);
    if (!document.is_object()) return Error{Errc::kIo, "no response to /v1/nodes"};
    for (const auto& broker : document.value("nodes", nlohmann::json::array())) {
        if (broker.is_object() && broker.value("node_id", kNoBroker) == id)
            return broker.value("state", "");
    }
    return Error{Errc::kNotFound, fmt::format("/v1/nodes does not list broker {}", id)};
}

std::string ask_metrics(const std::string& host, std::uint16_t admin_port) {
    auto answer = get_admin_path(host, admin_port, "/metrics", kMetricsTimeoutS);
    return answer && answer->status == 200 ? std::move(answer->body) : "";
}

}  // namespace walrus::compare
