#include "harness/scenario/stream_toml.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kMaxPartitionsPerTopic = 1'000'000;
constexpr std::uint64_t kMaxPartitions = 10'000'000;
constexpr std::uint64_t kMaxKeys = 1'000'000'000'000;
constexpr std::uint64_t kMaxTransactionRecords = 1'000'000;
constexpr std::uint64_t kMaxClients = 4096;
constexpr std::uint64_t kMaxPayloadPool = 1'000'000;
constexpr std::uint64_t kMaxPayloadPoolBytes = 1 << 30;
// So many that the client's buffer is the limit, as it is for an application.
constexpr std::uint64_t kDefaultOutstanding = 100'000;

// Any of these keys makes a workload a Kafka workload, and so does the spelling "groups".
constexpr std::array<std::string_view, 13> kStreamKeys = {"partitions",
                                                          "topic",
                                                          "keys",
                                                          "key_distribution",
                                                          "compressible_percent",
                                                          "payload_pool",
                                                          "payload_file",
                                                          "payload_format",
                                                          "consumers",
                                                          "rebalance_every",
                                                          "max_lag",
                                                          "clients_per_topic",
                                                          "transaction"};

std::uint32_t small_count(TomlTable& table, std::string_view key, std::uint64_t fallback,
                          std::uint64_t min, std::uint64_t max) {
    return static_cast<std::uint32_t>(table.count(key, fallback, min, max));
}

}  // namespace

void read_record_keys(TomlTable& table, Workload& workload) {
    StreamWorkload& stream = workload.stream;
    workload.payload_bytes_max =
        table.count("payload_bytes_max", workload.payload_bytes_max, 1, kMaxPayloadBytes);
    stream.keys = table.count("keys", stream.keys, 0, kMaxKeys);
    stream.key_distribution = enumerator(table, "key_distribution", stream.key_distribution,
                                         kKeyDistributions, key_distribution_name);
    stream.compressible_percent =
        small_count(table, "compressible_percent", stream.compressible_percent, 0, 100);
    stream.payload_pool =
        small_count(table, "payload_pool", stream.payload_pool, 0, kMaxPayloadPool);
    stream.payload_file = table.text("payload_file", stream.payload_file);
    stream.payload_format = enumerator(table, "payload_format", stream.payload_format,
                                       kPayloadFormats, payload_format_name);
}

void check_record_keys(const Workload& workload, TomlTable& table) {
    const StreamWorkload& stream = workload.stream;
    if (workload.payload_bytes_max != 0 && workload.payload_bytes_max < workload.payload_bytes) {
        table.problem("payload_bytes_max",
                      fmt::format("{} is less than payload_bytes, {}", workload.payload_bytes_max,
                                  workload.payload_bytes));
    }
    if (stream.keys == 0 && stream.key_distribution != KeyDistribution::kUniform)
        table.problem("key_distribution", "needs keys (the number of distinct keys)");
    const std::uint64_t largest = std::max(workload.payload_bytes, workload.payload_bytes_max);
    if (stream.payload_pool * largest > kMaxPayloadPoolBytes) {
        table.problem("payload_pool", fmt::format("{} values of {} exceed the limit of 1 GiB",
                                                  stream.payload_pool, format_bytes(largest)));
    }
    if (!stream.payload_file.empty() &&
        (stream.compressible_percent > 0 || stream.payload_pool > 0 ||
         workload.payload_bytes_max > 0)) {
        table.problem("payload_file",
                      "cannot be combined with compressible_percent, payload_pool or "
                      "payload_bytes_max");
    }
}

void read_stream_keys(TomlTable& table, WorkloadSweep& sweep) {
    Workload& base = sweep.base;
    StreamWorkload& stream = base.stream;
    sweep.has_load = sweep.has_load || table.has("load");
    sweep.has_outstanding = sweep.has_outstanding || table.has("outstanding");
    const auto partitions = table.counts("partitions", 1, 1, kMaxPartitionsPerTopic);
    const auto is_given = [&](std::string_view key) { return table.has(key); };
    if (table.has("partitions") && !partitions.empty()) {
        sweep.partitions = partitions;
    } else if (sweep.partitions.front() == 0 &&
               (table.has_exactly("groups") || std::ranges::any_of(kStreamKeys, is_given))) {
        sweep.partitions = {1};
    }
    sweep.has_producers = sweep.has_producers || table.has_exactly("producers");
    stream.consumers = small_count(table, "consumers", stream.consumers, 1, kMaxClients);
    stream.topic = table.text("topic", stream.topic);
    read_record_keys(table, base);
    stream.clients_per_topic = table.flag("clients_per_topic", stream.clients_per_topic);
    stream.rebalance_every_ns = table.duration_ns("rebalance_every", stream.rebalance_every_ns);
    stream.transaction =
        small_count(table, "transaction", stream.transaction, 0, kMaxTransactionRecords);
    stream.max_lag = table.count("max_lag", stream.max_lag, 0, kMaxKeys);
}

WorkloadSweep with_stream_defaults(WorkloadSweep sweep) {
    const bool has_rate = sweep.rate_per_s.front() > 0 || sweep.searches_rate;
    if (!sweep.has_load && has_rate) sweep.base.load = Load::kOpen;
    if (sweep.partitions.front() == 0) return sweep;
    if (!sweep.has_load && !has_rate) sweep.base.load = Load::kWindow;
    if (!sweep.has_outstanding && sweep.base.load != Load::kClosed) {
        sweep.outstanding = {kDefaultOutstanding};
    }
    return sweep;
}

void check_stream_workload(const Row& row, TomlTable& table) {
    const Workload& workload = row.workload;
    const StreamWorkload& stream = workload.stream;
    const auto problem = [&](const std::string& what) { table.problem("workload", what); };
    if (row.measure == Measure::kScan || row.measure == Measure::kRestart ||
        row.measure == Measure::kFootprint) {
        problem(fmt::format("measure = \"{}\" does not support partitions, keys or groups",
                            measure_name(row.measure)));
    }
    if (workload.batch > 1) {
        problem(
            "batch does not apply to a Kafka workload, because the client forms the batches; use "
            "the settings linger_ms and batch_bytes");
    }
    if (workload.load == Load::kBurst || workload.read_topics > 0) {
        problem("load = \"burst\" and read_topics do not apply to a Kafka workload");
    }
    if (!stream.topic.empty() && workload.topics > 1) {
        problem("topic names one existing topic and cannot be combined with topics");
    }
    if (std::uint64_t{workload.topics} * stream.partitions > kMaxPartitions) {
        problem(fmt::format("{} topics of {} partitions exceed the limit of {} partitions",
                            workload.topics, stream.partitions, format_count(kMaxPartitions)));
    }
    if (producer_count(workload) + consumer_count(workload) > 2 * kMaxPartitions) {
        problem(fmt::format("the workload exceeds the limit of {} clients",
                            format_count(2 * kMaxPartitions)));
    }
    if (workload.readers == 0 &&
        (stream.consumers > 1 || stream.rebalance_every_ns > 0 || stream.max_lag > 0)) {
        problem("consumers, rebalance_every and max_lag need groups (the number of groups)");
    }
    if (stream.max_lag > 0 && (workload.load == Load::kOpen || row.measure != Measure::kTail)) {
        problem("max_lag needs measure = \"tail\" and cannot be combined with rate_per_s");
    }
    std::error_code error;
    if (!stream.payload_file.empty() &&
        !std::filesystem::is_regular_file(stream.payload_file, error))
        problem(fmt::format("payload_file: there is no file {}", stream.payload_file));
}

std::string find_payload_file(const std::string& file, const std::string& scenario_path) {
    namespace fs = std::filesystem;
    std::error_code error;
    if (file.empty() || fs::path(file).is_absolute()) return file;
    const fs::path beside = fs::path(scenario_path).parent_path() / file;
    if (fs::is_regular_file(beside, error)) return beside;
    if (fs::is_regular_file(file, error)) return file;
    for (fs::path above = fs::absolute(scenario_path, error).parent_path();
         above.has_relative_path(); above = above.parent_path()) {
        if (fs::is_regular_file(above / file, error)) return above / file;
    }
    return file;
}

}  // namespace walrus::harness
