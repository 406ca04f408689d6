#include "walrus/simulator/broker/operator/report_workload.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "walrus/node/admin/listings.h"
#include "walrus/simulator/broker/operator/admin_client.h"

namespace walrus::broker_sim {
namespace {

constexpr const char* kReportedTopic = "reported";
constexpr const char* kReportedGroup = "auditors";
constexpr const char* kMinInSyncConfig = "min.insync.replicas";

}  // namespace

ReportWorkload::ReportWorkload(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()) {
    const std::string records = context_.one_in(2) ? "10" : "1000";
    cluster.create_topic({kReportedTopic, 1, 0, {{"walrus.segment.records", records}}});
    configs_["walrus.segment.records"] = {.accepted = records, .seen = {records}};
    const auto next_record = [this] {
        ++written_;
        return SimRecord();
    };
    partition_.emplace(cluster, broker::TopicPartition{kReportedTopic, 0},
                       CheckedPartition::Options{next_record, 150});
    step();
}

void ReportWorkload::step() {
    if (is_stopped_) return;
    context_.after_ms(context_.between(1, 400), [this] { step(); });
    check_configs(cluster_.random_host());
    if (context_.one_in(2)) return check_lag(cluster_.random_host());
    context_.one_in(4) ? alter() : commit();
}

void ReportWorkload::commit() {
    const std::uint64_t offset = context_.between(0, partition_->checker().known_end());
    commits_.insert(offset);
    ++in_flight_;
    coordinator_.send(
        commit_request(cluster_, kReportedGroup, kReportedTopic, static_cast<std::int64_t>(offset)),
        {}, [this](ErrorCode error, const auto&) {
            --in_flight_;
            coordinator_.should_retry(error);
        });
}

// A minimum below the majority would allow the loss of records with one disk.  A minimum above the
// replication factor must be rejected.
void ReportWorkload::alter() {
    if (std::exchange(is_altering_, true)) return;
    const std::string name =
        context_.pick(std::array{kMinInSyncConfig, kMinInSyncConfig, "max.message.bytes"});
    const std::uint64_t number =
        name == kMinInSyncConfig
            ? context_.between(cluster_.replicas() / 2 + 1, cluster_.replicas() + 1)
            : context_.between(50'000, 50'009);
    const std::string value = context_.one_in(3) ? "" : std::to_string(number);
    const bool is_possible =
        value.empty() || name != kMinInSyncConfig || number <= cluster_.replicas();
    if (is_possible) configs_[name].seen.insert(value);
    const std::int8_t operation = value.empty() ? 1 : 0;  // DELETE or SET.
    any_broker_.send(
        wire::IncrementalAlterConfigsRequest{
            {{kTopicResource, kReportedTopic, {{name, operation, value}}}}},
        {.timeout_ms = 4'000}, [this, name, value, is_possible](ErrorCode error, const auto&) {
            is_altering_ = false;
            any_broker_.disconnect();
            if (error == ErrorCode::kNone && !is_possible)
                context_.fail("wrong-config", "{}={} was accepted with replication factor {}", name,
                              value, cluster_.replicas());
            if (error == ErrorCode::kNone) configs_[name].accepted = value;
            if (is_retriable(error) && is_possible) configs_[name].undecided.insert(value);
        });
}

void ReportWorkload::check_lag(BrokerHost& host) {
    ++in_flight_;
    read_admin_page(
        context_, host,
        [](const node::AdminSource& source) {
            return node::groups_page(source, {.group = kReportedGroup});
        },
        [this, id = host.id(),
         known_end = partition_->checker().known_end()](const Result<std::string>& page) {
            --in_flight_;
            if (page) compare_lag(id, *page, known_end);
        });
}

void ReportWorkload::compare_lag(NodeId broker, const std::string& page, std::uint64_t known_end) {
    const nlohmann::json groups = nlohmann::json::parse(page).at("groups");
    if (groups.empty()) return is_stopped_ ? commit() : void();
    // A topic that was restored under another name brings further offsets of the group.
    const nlohmann::json& rows = groups.at(0).at("offsets");
    const auto row = std::find_if(rows.begin(), rows.end(), [](const nlohmann::json& each) {
        return each.at("topic") == kReportedTopic;
    });
    if (row == rows.end()) return is_stopped_ ? commit() : void();
    if (row->at("lag").is_null()) return;
    const std::uint64_t lag = row->at("lag");
    const std::uint64_t offset = row->at("offset");
    context_.count("reported lags compared");
    if (!commits_.contains(offset) || offset + lag < known_end || offset + lag > written_)
        context_.fail("wrong-lag",
                      "broker {} reports a lag of {} after offset {}, but the partition has {} to "
                      "{} records",
                      broker, lag, offset, known_end, written_);
    if (is_stopped_ && known_end == written_) exact_brokers_.insert(broker);
}

bool ReportWorkload::check_configs(BrokerHost& host) {
    if (!host.is_ready()) return false;
    const auto topic = host.broker().describe(kReportedTopic);
    if (!topic) return false;
    if (topic->spec.replication_factor != cluster_.replicas())
        context_.fail("wrong-config", "broker {} reports replication factor {} instead of {}",
                      host.id(), topic->spec.replication_factor, cluster_.replicas());
    bool is_current = true;
    for (const broker::ConfigEntry& entry : topic->spec.configs) {
        if (entry.name == cluster::kRemoteStorageConfig) continue;  // BucketOperator sets it.
        const ConfigHistory& history = configs_[entry.name];
        const std::string value = entry.is_default ? "" : entry.value;
        if (!history.seen.contains(value))
            context_.fail("wrong-config",
                          "broker {} reports '{}' as the override of {}, which no request has set",
                          host.id(), value, entry.name);
        is_current = is_current && (value == history.accepted || history.undecided.contains(value));
    }
    context_.count("reported configs compared");
    return is_current;
}

std::string ReportWorkload::check_quorum(BrokerHost& host) {
    const std::vector<broker::ConfigEntry> configs =
        host.broker().describe(kReportedTopic).value().spec.configs;
    const std::string& minimum =
        std::ranges::find(configs, kMinInSyncConfig, &broker::ConfigEntry::name)->value;
    const cluster::Segment& last = host.member().state().find_topic(kReportedTopic)->last();
    if (last.ack_quorum >= std::stoul(minimum)) return "";
    return fmt::format("min.insync.replicas is {}, but the open segment has an ack quorum of {}",
                       minimum, last.ack_quorum);
}

std::string ReportWorkload::finish() {
    is_stopped_ = true;
    if (!partition_->stop_writing() || !partition_->verify()) return "a reported record is missing";
    if (in_flight_ > 0 || is_altering_) return "a request for the reported topic has no response";
    for (BrokerHost* const host : cluster_.members()) {
        if (!check_configs(*host)) return fmt::format("broker {} reports old configs", host->id());
        if (std::string missing = check_quorum(*host); !missing.empty()) return missing;
        if (exact_brokers_.contains(host->id())) continue;
        check_lag(*host);
        return fmt::format("broker {} reports no lag", host->id());
    }
    return "";
}

}  // namespace walrus::broker_sim
