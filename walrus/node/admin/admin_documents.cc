#include "walrus/node/admin/admin_documents.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "walrus/base/version.h"
#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/node/admin/admin_json.h"
#include "walrus/node/admin/limit_usage.h"
#include "walrus/node/memory/memory_report.h"
#include "walrus/protocol/utf8.h"
#include "walrus/records/record_reader.h"

namespace walrus::node {
namespace {

using Json = nlohmann::ordered_json;

Json logs_json(const std::vector<broker::LogStats>& all) {
    Json logs = Json::array();
    for (const broker::LogStats& log : all)
        logs.push_back({{"name", log.name},
                        {"backend", log.stats.backend},
                        {"written_bytes", log.stats.written_bytes},
                        {"syncs", log.stats.syncs}});
    return logs;
}

// --- records ---

// Text as it is; anything else in hex.
Json bytes_json(const std::optional<Bytes>& bytes) {
    constexpr std::size_t kShown = 4096;
    if (!bytes) return nullptr;
    const bool is_cut = bytes->size() > kShown;
    const std::string_view text = as_text(*bytes);
    if (!is_cut && protocol::is_utf8(text)) return text;
    constexpr char kDigits[] = "0123456789abcdef";
    std::string hex;
    for (const std::byte byte : bytes->first(std::min(bytes->size(), kShown))) {
        hex += kDigits[std::to_integer<unsigned>(byte) >> 4];
        hex += kDigits[std::to_integer<unsigned>(byte) & 15];
    }
    return {{"size_bytes", bytes->size()}, {"hex", hex}, {"cut", is_cut}};
}

Json record_json(const records::Record& record) {
    Json headers = Json::array();
    for (const records::RecordHeader& header : record.headers)
        headers.push_back({{"key", header.key}, {"value", bytes_json(header.value)}});
    return {{"offset", record.offset},
            {"timestamp_ms", record.timestamp_ms},
            {"key", bytes_json(record.key)},
            {"value", bytes_json(record.value)},
            {"headers", std::move(headers)}};
}

// Instead of records that cannot be read.
Json unreadable_json(std::int64_t offset, const Error& error) {
    return {{"offset", offset}, {"error", error.to_string()}};
}

// Adds the records of a batch at or behind `offset` until there are `limit`.
void add_records(const records::RecordBatchView& batch, const MessagesQuery& query, Json& records) {
    const auto from = static_cast<std::int64_t>(query.offset);
    auto reader = records::RecordReader::open(batch);
    if (!reader) return records.push_back(unreadable_json(batch.base_offset(), reader.error()));
    reader->begin_at(from);
    records::Record record;
    record.offset = std::max(from, batch.base_offset()) - 1;
    while (records.size() < query.limit) {
        const std::int64_t next = record.offset + 1;
        const auto found = reader->next(record);
        if (found && !*found) return;
        if (found) {
            records.push_back(record_json(record));
            continue;
        }
        records.push_back(unreadable_json(next, found.error()));
        if (found.error().code != Errc::kTooLarge) return;
    }
}

Result<std::string> fetched_json(const MessagesQuery& query,
                                 const broker::FetchedBatches& fetched) {
    if (!fetched.status) return fetched.status.error();
    Json records = Json::array();
    broker::BatchCursor batches(fetched);
    while (records.size() < query.limit) {
        const auto batch = batches.next();
        if (!batch) return batch.error();
        if (!*batch) break;
        if (!(*batch)->is_control()) add_records(**batch, query, records);
    }
    return json_document({{"topic", query.topic},
                          {"partition", query.partition},
                          {"log_start_offset", fetched.log_start_offset.value},
                          {"high_watermark", fetched.high_watermark.value},
                          {"records", std::move(records)}});
}

}  // namespace

std::string node_json(const AdminSource& source) {
    const broker::ClusterDescription cluster = source.broker->cluster();
    const ProcessFacts process = process_facts();
    const broker::BrokerCounters counters = source.broker->counters();
    Json doors = Json::array();
    for (const Door& door : source.doors)
        doors.push_back({{"name", door.name},
                         {"address", door.address},
                         {"connections", door.server->stats().connections},
                         {"requests", door.server->stats().requests}});
    const Config& config = source.config.config;
    const DiskWatch& disk = source.disk();
    Json warnings = Json::array();
    for (const SecurityWarning& warning : source.warnings())
        warnings.push_back({{"id", warning.id}, {"message", warning.message}});
    Json limits = Json::array();
    for (const LimitUsage& limit : limit_usage(source))
        limits.push_back({{"name", limit.name},
                          {"used", limit.used},
                          {"max", limit.max},
                          {"state", limit_state_name(limit.state())},
                          {"message", limit.describe()}});
    return json_document(
        {{"node_id", cluster.self},
         {"cluster_id", cluster.cluster_id},
         {"version", kVersion},
         {"commit", build_commit()},
         {"up_ms", source.loop->now_ms() - source.started_ms},
         {"data_dir", config.node_dir()},
         {"durability", wal::durability_class_name(config.durability)},
         {"is_draining", source.is_draining},
         {"warnings", std::move(warnings)},
         {"limits", std::move(limits)},
         {"doors", std::move(doors)},
         {"process",
          {{"resident_bytes", process.resident_bytes},
           {"cpu_seconds", process.cpu_seconds},
           {"threads", process.threads},
           {"open_fds", process.open_fds},
           {"max_fds", process.max_fds}}},
         {"memory", memory_json(source)},
         {"disk_free_bytes", disk.space().free_bytes},
         {"topics", counters.topics},
         {"partitions", counters.partitions},
         {"produced",
          {{"batches", counters.appends},
           {"records", counters.append_records},
           {"bytes", counters.append_bytes},
           {"refused", counters.refused}}},
         {"fetched", {{"requests", counters.fetches}, {"bytes", counters.fetched_bytes}}},
         {"logs", logs_json(source.cluster->logs())},
         {"disk",
          {{"state", disk_state_name(disk.state())},
           {"text", disk.text()},
           {"free_bytes", disk.space().free_bytes},
           {"size_bytes", disk.space().size_bytes}}}});
}

std::string config_json(const AdminSource& source) {
    Json json = Json::object();
    for (const Setting& setting : settings()) {
        const auto origin = source.config.origins.find(setting.name);
        json[std::string(setting.name)] = {
            {"value", setting.show(source.config.config)},
            {"origin", origin == source.config.origins.end() ? "default" : origin->second}};
    }
    return json_document(json);
}

std::string version_json() {
    return json_document({{"name", "walrusd"},
                          {"version", kVersion},
                          {"commit", build_commit()},
                          {"compiler", "gcc " __VERSION__}});
}

std::string error_json(std::string_view message) {
    return json_document({{"error", message}});
}

// What is wrong is told, and does not keep clients away.
std::string storage_check(const AdminSource& source) {
    std::vector<std::string> offline;
    for (const std::uint32_t index : source.broker->offline_directories())
        offline.push_back(source.config.config.extra_data_dirs.at(index - 1));
    if (!offline.empty())
        return fmt::format(
            "offline data directories: {}; repair or replace their disks, and restart the broker; "
            "after replacing a disk, pass --forget-offline-data-dirs for that one start",
            fmt::join(offline, ", "));
    const std::uint64_t errors = source.syncs == nullptr ? 0 : source.syncs->totals().errors;
    if (errors == 0) return "ok: recovered";
    return fmt::format(
        "{} durable writes have failed since the start, because the disk was full or is failing; "
        "see the server log",
        errors);
}

Readiness readiness(const AdminSource& source) {
    const DiskWatch& disk = source.disk();
    const std::string accepting =
        source.is_draining ? "draining: the broker is shutting down" : "ok";
    const std::string missing = source.not_ready();
    const std::string few_files = why_few_files(source.config.config.max_connections);
    const Json checks = {{"loop", "ok"},
                         {"storage", storage_check(source)},
                         {"cluster", missing.empty() ? "ok: registered" : missing},
                         {"disk", disk.text()},
                         {"open_files", few_files.empty() ? "ok" : few_files},
                         {"accepting", accepting}};
    const bool is_ready =
        !source.is_draining && missing.empty() && disk.state() != DiskState::kFull;
    const Json document = {{"status", is_ready ? "ready" : "not ready"}, {"checks", checks}};
    return {is_ready, json_document(document)};
}

void messages_json(const AdminSource& source, const MessagesQuery& query,
                   std::function<void(Writing)> done) {
    broker::PartitionView* partition = source.broker->find(query.topic, query.partition);
    if (partition == nullptr)
        return done([query]() -> Result<std::string> {
            return Error{Errc::kNotFound, fmt::format("partition {} of topic '{}' was not found",
                                                      query.partition, query.topic)};
        });
    constexpr std::uint64_t kFetchBytes = 1 << 20;
    partition->read(
        Offset{query.offset}, kFetchBytes, false,
        [query, done = std::move(done)](broker::FetchedBatches fetched) {
            done([query, fetched = std::move(fetched)] { return fetched_json(query, fetched); });
        });
}

}  // namespace walrus::node
