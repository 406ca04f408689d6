#include "harness/report/result_json.h"

#include <fmt/format.h>

#include <charconv>
#include <string_view>

#include "harness/scenario/json_keys.h"
#include "harness/scenario/scenario_json.h"

namespace walrus::harness {

WALRUS_JSON_KEYS(DeviceCounters) {
    io("reads", v.reads);
    io("read_bytes", v.read_bytes);
    io("writes", v.writes);
    io("written_bytes", v.written_bytes);
    io("discards", v.discards);
    io("flushes", v.flushes);
    io.later("active_ms", v.active_ms, v.active_ms > 0);
    io.later("request_ms", v.request_ms, v.request_ms > 0);
}

WALRUS_JSON_KEYS(ThreadCpu) {
    io("name", v.name);
    io("cpu_ns", v.cpu_ns);
    io.later("wait_ns", v.wait_ns, v.wait_ns > 0);
    io.later("polling_ns", v.polling_ns, v.polling_ns > 0);
}

WALRUS_JSON_KEYS(DiskUse) {
    io("name", v.name);
    io("device", v.device);
    io("system_bytes", v.system_bytes);
}

WALRUS_JSON_KEYS(ConnectionUse) {
    io("name", v.name);
    io("sent_bytes", v.sent_bytes);
    io("sending_ns", v.sending_ns);
    io("receiver_limited_ns", v.receiver_limited_ns);
    io("unsent_bytes", v.unsent_bytes);
}

WALRUS_JSON_KEYS(ResourceUse) {
    io("elapsed_ns", v.elapsed_ns);
    io("host_busy_ns", v.host_busy_ns);
    io("system_cpu_ns", v.system_cpu_ns);
    io("client_cpu_ns", v.client_cpu_ns);
    io("threads", v.threads);
    io.optional("disk", v.disk);
    io.optional("connection", v.connection);
}

WALRUS_JSON_KEYS(SyncCalls) {
    io("fsync", v.fsync);
    io("fdatasync", v.fdatasync);
    io("synced_writes", v.synced_writes);
    io("other", v.other);
}

WALRUS_JSON_KEYS(SearchStep) {
    io("rate_per_s", v.rate_per_s);
    io("achieved_per_s", v.achieved_per_s);
    io("p99_ns", v.p99_ns);
    io("lag_ns", v.lag_ns);
    io("backlog", v.backlog);
    io("backlog_growth", v.backlog_growth);
    io("sustained", v.sustained);
    io("confirms", v.confirms);
    io.later("reason", v.reason, !v.reason.empty());
    io.later("saturated_client", v.saturated_client, !v.saturated_client.empty());
    io.later("resources", v.resources, v.resources.elapsed_ns > 0);
    io("latency_ns", v.latency_ns);
}

WALRUS_JSON_KEYS(FootprintFigures) {
    io("first_ack_ns", v.first_ack_ns);
    io("idle_ns", v.idle_ns);
    io("idle_cpu_ns", v.idle_cpu_ns);
    io("resident_bytes", v.resident_bytes);
}

WALRUS_JSON_KEYS(StepFigures) {
    io("name", v.name);
    io("values", v.values);
    io.later("resources", v.resources, v.resources.elapsed_ns > 0);
}

WALRUS_JSON_KEYS(ClientCost) {
    io("name", v.name);
    io("is_remote", v.is_remote);
    io("elapsed_ns", v.elapsed_ns);
    io("cpu_ns", v.cpu_ns);
    io("threads", v.threads);
}

WALRUS_JSON_KEYS(BrokerCost) {
    io("cpu_ns", v.cpu_ns);
    io("written_bytes", v.written_bytes);
    io.optional("read_bytes", v.read_bytes);
    io.later("compiler_cpu_ns", v.compiler_cpu_ns, v.compiler_cpu_ns > 0);
    io.later("threads", v.threads, !v.threads.empty());
    io.later("resident_bytes", v.resident_bytes, v.resident_bytes > 0);
    io.later("scraped_brokers", v.scraped_brokers, v.scraped_brokers > 0);
}

WALRUS_JSON_KEYS(Repetition) {
    io("round", v.round);
    io("position", v.position);
    io("seed", v.seed);
    io("error", v.error);
    io("disturbance", v.disturbance);
    io("checked", v.checked);
    io("write", v.write);
    io.later("attempt", v.attempt);
    io.later("rejected", v.rejected);
    io.later("warnings", v.warnings);
    io.later("floor", v.floor, v.floor.measured());
    io.later("read", v.read, v.read.readers > 0);
    if (v.checked) io("read_back", v.read_back);
}

namespace {

using nlohmann::json;

// Buckets as "index:count index:count ...": short, and one line in a file people read.
std::string buckets_text(const Histogram& histogram) {
    std::string text;
    for (const auto& [index, count] : histogram.buckets()) {
        if (!text.empty()) text += ' ';
        text += fmt::format("{}:{}", index, count);
    }
    return text;
}

[[noreturn]] void reject(const std::string& what) {
    throw json::other_error::create(600, what, nullptr);
}

std::vector<Histogram::Bucket> parse_buckets(std::string_view text) {
    std::vector<Histogram::Bucket> buckets;
    while (!text.empty()) {
        const std::string_view item = text.substr(0, text.find(' '));
        text.remove_prefix(std::min(text.size(), item.size() + 1));
        Histogram::Bucket bucket;
        const char* end = item.data() + item.size();
        const auto index = std::from_chars(item.data(), end, bucket.first);
        if (index.ec != std::errc{} || index.ptr == end || *index.ptr != ':') {
            reject("histogram: a bucket is not index:count");
        }
        const auto count = std::from_chars(index.ptr + 1, end, bucket.second);
        if (count.ec != std::errc{} || count.ptr != end) {
            reject("histogram: a bucket is not index:count");
        }
        buckets.push_back(bucket);
    }
    return buckets;
}

}  // namespace

void to_json(json& document, const Histogram& histogram) {
    document = {{"count", histogram.count()},
                {"min", histogram.min()},
                {"max", histogram.max()},
                {"sum", histogram.sum()},
                {"buckets", buckets_text(histogram)}};
}

void from_json(const json& document, Histogram& histogram) {
    const auto text = document.at("buckets").get<std::string>();
    const bool ok = histogram.restore(parse_buckets(text), document.at("min"), document.at("max"),
                                      document.at("sum"));
    if (!ok || histogram.count() != document.at("count").get<std::uint64_t>()) {
        reject("histogram: the buckets do not add up to the count");
    }
}

WALRUS_JSON_KEYS(ActivityDelta) {
    io("elapsed_ns", v.elapsed_ns);
    io("cpu_user_us", v.total.user_us);
    io("cpu_system_us", v.total.system_us);
    io("voluntary_switches", v.total.voluntary_switches);
    io("involuntary_switches", v.total.involuntary_switches);
    io("peak_rss_bytes", v.total.peak_rss_bytes);
    io("machine_busy_us", v.total.busy_us);
    io("kernel_threads_us", v.total.kernel_threads_us);
    io("harness_us", v.total.ours_us);
    io("steal_us", v.total.steal_us);
    io("cpu_pressure_us", v.total.cpu_pressure_us);
    io("io_pressure_us", v.total.io_pressure_us);
    io("memory_pressure_us", v.total.memory_pressure_us);
    io("other_cpu_share", v.other_cpu_share);
    io("steal_share", v.steal_share);
    io("device", v.total.device);
    io.later("read_bytes", v.total.read_bytes);
    io.later("written_bytes", v.total.written_bytes);
    io.later("other_processes_us", v.total.others_us);
    io.later("other_io_bytes", v.total.others_io_bytes);
    io.later("unexplained_cpu_share", v.unexplained_cpu_share);
    io.later("sync_calls", v.total.sync_calls);
}

WALRUS_JSON_KEYS(Anomaly) {
    io("count", v.count);
    io("examples", v.examples);
}

WALRUS_JSON_KEYS(Verdict) {
    io("acknowledged", v.acknowledged);
    io("read", v.read);
    io("unknown_found", v.unknown_found);
    auto anomalies = io.inside("anomalies");
    for (std::size_t i = 0; i < v.anomalies.size(); ++i) {
        const std::string name(anomaly_name(static_cast<AnomalyKind>(i)));
        anomalies.later(name.c_str(), v.anomalies[i], v.anomalies[i].count > 0);
    }
}

WALRUS_JSON_KEYS(WriteFigures) {
    io("open_ns", v.open_ns);
    io("window_ns", v.window_ns);
    io("appends", v.appends);
    io("records", v.records);
    io("latency_ns", v.latency_ns);
    io("series_interval_ns", v.series_interval_ns);
    io("series", v.series);
    io("activity", v.activity);
    io("effective_config", v.effective_config);
    io("counters", v.counters);
    io("version", v.version);
    io.later("series_p50_ns", v.series_p50_ns);
    io.later("series_p99_ns", v.series_p99_ns);
    io.later("series_max_ns", v.series_max_ns);
    io.later("sent", v.sent);
    io.later("failed", v.failed);
    io.later("unknown", v.unknown);
    io.later("in_flight_at_end", v.in_flight_at_end);
    const bool is_open = v.offered_rate_per_s > 0;
    io.later("offered_rate_per_s", v.offered_rate_per_s, is_open);
    io.later("delay_ns", v.delay_ns, is_open);
    io.later("service_ns", v.service_ns, is_open);
    io.later("late_after_ns", v.late_after_ns, is_open);
    io.later("late_sends", v.late_sends, is_open);
    io.later("unsent_at_end", v.unsent_at_end, is_open);
    io.later("search", v.search, !v.search.empty());
    io.later("sustained_rate_per_s", v.sustained_rate_per_s, !v.search.empty());
    io.later("footprint", v.footprint, v.footprint.first_ack_ns > 0);
    io.later("steps", v.steps, !v.steps.empty());
    io.later("bytes", v.bytes, v.bytes > 0);
    io.later("client_errors", v.client_errors, v.client_errors > 0);
    io.later("first_client_error", v.first_client_error, v.client_errors > 0);
    io.later("after_window_ns", v.after_window_ns, v.after_window_ns.count() > 0);
    io.later("cut_short", v.cut_short, !v.cut_short.empty());
    io.later("clients", v.clients, !v.clients.empty());
    io.later("resources", v.resources, v.resources.elapsed_ns > 0);
    io.later("broker", v.broker, v.broker.cpu_ns > 0);
}

WALRUS_JSON_KEYS(ReadFigures) {
    io("readers", v.readers);
    io("backlog_records", v.backlog_records);
    io("backlog_bytes", v.backlog_bytes);
    io("ns", v.ns);
    io("caught_up", v.caught_up);
    io("records", v.records);
    io("bytes", v.bytes);
    io("latency_ns", v.latency_ns);
    io("series_interval_ns", v.series_interval_ns);
    io("series", v.series);
    io("backlog", v.backlog);
    io.later("memory_state", v.memory_state);
    io.later("rebalances", v.rebalances, v.rebalances > 0);
    io.later("redelivered", v.redelivered, v.redelivered > 0);
    io.later("broker", v.broker, v.broker.cpu_ns > 0);
}

WALRUS_JSON_KEYS(HostWindow) {
    named(io, "traffic", v.traffic,
          std::array{Traffic::kNone, Traffic::kBulk, Traffic::kSmall, Traffic::kSynced},
          traffic_name);
    io("elapsed_ns", v.elapsed_ns);
    io("steal_us", v.steal_us);
    io("device", v.device);
}

WALRUS_JSON_KEYS(FloorResult) {
    io("overwrite_ns", v.overwrite_ns);
    io("append_ns", v.append_ns);
    io.later("host", v.host, !v.host.empty());
}

WALRUS_JSON_KEYS(ReadBackFigures) {
    io("open_ns", v.open_ns);
    io("verdict", v.verdict);
    io("scan_bytes", v.scan_bytes);
    io("scan_ns", v.scan_ns);
    io.later("scan_device_bytes", v.scan_device_bytes);
    io("plain_bytes", v.plain_bytes);
    io("plain_ns", v.plain_ns);
    io("memory_state", v.memory_state);
    io.later("activity", v.activity);
}

WALRUS_JSON_KEYS(SystemResult) {
    io("system", v.system);
    if (io.has("level"))
        named(io, "level", v.level, std::array{Level::kEngine, Level::kServer}, level_name);
    io("skipped", v.skipped);
    io.later("no_verdict", v.no_verdict);
    io("repetitions", v.repetitions);
}

WALRUS_JSON_KEYS(RowResult) {
    io("row", v.row);
    io("systems", v.systems);
}

WALRUS_JSON_KEYS(RunResult) {
    std::string schema = kResultSchema;
    io("schema", schema);
    if (schema != kResultSchema) reject(fmt::format("schema is not {}", kResultSchema));
    auto run = io.inside("run");
    run("uuid", v.uuid);
    run("started_at", v.started_at);
    run("finished_at", v.finished_at);
    run("revision", v.revision);
    run("command_line", v.command_line);
    run("quick", v.quick);
    run("complete", v.complete);
    run("notes", v.notes);
    io("host", v.host);
    io("scenario", v.scenario);
    io("floor", v.floor);
    io("rows", v.rows);
}

Result<RunResult> parse_result(const std::string& text) {
    try {
        return json::parse(text).get<RunResult>();
    } catch (const json::exception& error) {
        return Error{Errc::kCorruption, fmt::format("result.json: {}", error.what())};
    }
}

}  // namespace walrus::harness
