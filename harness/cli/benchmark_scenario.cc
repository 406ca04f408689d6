#include "harness/cli/benchmark_scenario.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/scenario/expectation.h"
#include "harness/scenario/toml_text.h"
#include "harness/streams/record_source.h"

namespace walrus::harness {
namespace {

constexpr std::uint32_t kComparisonRounds = 5;  // The fewest that give a verdict.
constexpr std::uint64_t kMaxDefaultWarmupNs = 5'000'000'000;

Error bad_option(std::string_view option, std::string_view why) {
    return Error{Errc::kInvalidArgument, fmt::format("{}: {}", option, why)};
}

// The message never quotes an assignment, because it may hold a password.
Status add_assignments(const char* option, const std::vector<std::string>& assignments,
                       const std::string& prefix, Settings& settings) {
    for (const std::string& assignment : assignments) {
        const std::size_t equals = assignment.find('=');
        if (equals == std::string::npos || equals == 0)
            return bad_option(option, "must be name=value");
        const std::string name = assignment.substr(0, equals);
        const bool names_client =
            prefix == "client." && (name.starts_with("producer.") || name.starts_with("consumer."));
        settings[names_client ? name : prefix + name] = assignment.substr(equals + 1);
    }
    return {};
}

Result<std::string> payload_keys(const BenchArguments& arguments) {
    if (!arguments.payload_file.empty()) {
        return fmt::format("payload_file = {}\npayload_format = {}\n",
                           toml_string(std::filesystem::absolute(arguments.payload_file).string()),
                           toml_string(arguments.payload_format));
    }
    const std::size_t dash = arguments.payload_bytes.find('-');
    const auto smallest = parse_bytes(arguments.payload_bytes.substr(0, dash));
    if (!smallest) return bad_option("--payload-bytes", smallest.error().message);
    std::string text = fmt::format("payload_bytes = {}\n", *smallest);
    if (dash != std::string::npos) {
        const auto largest = parse_bytes(arguments.payload_bytes.substr(dash + 1));
        if (!largest) return bad_option("--payload-bytes", largest.error().message);
        text += fmt::format("payload_bytes_max = {}\n", *largest);
    }
    return text + fmt::format("compressible_percent = {}\n", arguments.compressible_percent);
}

// Returns the size of the largest value.  An invalid option gives 0, and is reported later.
std::uint64_t largest_value_bytes(const BenchArguments& arguments) {
    if (arguments.payload_file.empty()) {
        const std::string& range = arguments.payload_bytes;
        return parse_bytes(range.substr(range.find('-') + 1)).value_or(0);
    }
    std::error_code error;
    const std::uint64_t file_bytes = std::filesystem::file_size(arguments.payload_file, error);
    if (error || file_bytes > kMaxPayloadFileBytes) return 0;
    if (arguments.payload_format == "whole") return file_bytes;
    std::ifstream file(arguments.payload_file);
    std::size_t longest = 0;
    for (std::string line; std::getline(file, line);) longest = std::max(longest, line.size());
    return longest;
}

// Raises the size limits of the producer and of a new topic if the largest record needs it.  A
// limit that was given with -X or --topic-config stays as it is.
void allow_large_records(const BenchArguments& arguments, Settings& settings) {
    constexpr std::uint64_t kDefaultLimitBytes = 1'000'000;  // librdkafka's, just below Kafka's.
    constexpr std::uint64_t kOverheadBytes = 4'096;  // The key, the stamp and the batch header.
    const std::uint64_t value_bytes = largest_value_bytes(arguments);
    // A codec makes random bytes slightly larger.
    const std::uint64_t needed = value_bytes + value_bytes / 100 + kOverheadBytes;
    if (needed <= kDefaultLimitBytes) return;
    const bool has_client_limit = std::ranges::any_of(settings, [](const auto& setting) {
        return setting.first.ends_with(".message.max.bytes") ||
               setting.first.ends_with(".max.request.size");
    });
    if (!has_client_limit) settings.emplace("producer.max.request.size", std::to_string(needed));
    if (arguments.topic.empty())
        settings.emplace("topic.max.message.bytes", std::to_string(needed));
}

Result<std::string> workload_table(const BenchArguments& arguments, const TopicFacts& topic) {
    const auto duration_ns = parse_duration_ns(arguments.duration);
    if (!duration_ns) return bad_option("--duration", duration_ns.error().message);
    const auto keys = parse_count(arguments.keys);
    if (!keys) return bad_option("--keys", keys.error().message);
    auto payload = payload_keys(arguments);
    if (!payload) return payload;
    std::string text = "\n[workload]\n";
    if (!arguments.topic.empty()) text += fmt::format("topic = {}\n", toml_string(arguments.topic));
    text += fmt::format("partitions = {}\nproducers = {}\n", topic.partitions, arguments.producers);
    if (arguments.groups > 0 && arguments.consumers > 0) {
        text += fmt::format("groups = {}\nconsumers = {}\n", arguments.groups, arguments.consumers);
    }
    if (arguments.transaction > 0) text += fmt::format("transaction = {}\n", arguments.transaction);
    if (!arguments.rebalance_every.empty()) {
        text += fmt::format("rebalance_every = {}\n", toml_string(arguments.rebalance_every));
    }
    const std::string warmup =
        !arguments.warmup.empty() ? arguments.warmup
        : arguments.client_library == "java"
            ? "30s"
            : fmt::format("{}ms", std::min(*duration_ns / 5, kMaxDefaultWarmupNs) / 1'000'000);
    return text +
           fmt::format("keys = {:.0f}\nkey_distribution = {}\n{}warmup = {}\nduration = {}\n",
                       *keys, toml_string(arguments.key_distribution), *payload,
                       toml_string(warmup), toml_string(arguments.duration));
}

// Returns the lines of the row that searches for the highest rate within the limit on p99.
Result<std::string> rate_search_lines(const BenchArguments& arguments) {
    std::map<ExpectedMetric, double> limits_ns;
    for (const std::string& text : arguments.expect) {
        const auto expectation = parse_expectation(text);
        if (!expectation) return bad_option("--expect", expectation.error().message);
        if (!expectation->is_upper_limit) continue;
        double& lowest = limits_ns.emplace(expectation->metric, expectation->limit).first->second;
        lowest = std::min(lowest, expectation->limit);
    }
    auto limit = limits_ns.find(ExpectedMetric::kProduceP99);
    const bool is_end_to_end = limit == limits_ns.end();
    if (is_end_to_end) limit = limits_ns.find(ExpectedMetric::kEndToEndP99);
    if (limit == limits_ns.end())
        return bad_option("--rate auto", "needs a limit such as --expect 'p99<20ms'");
    std::string lines = fmt::format(
        "measure = \"max-rate\"\np99 = \"{:.0f}ns\"\nworkload = {{ load = \"open\" }}\n",
        limit->second);
    if (is_end_to_end) lines += "end_to_end = true\n";
    if (arguments.max_rate_per_s > 0)
        lines += fmt::format("max_rate_per_s = {}\n", arguments.max_rate_per_s);
    return lines;
}

// Returns each row's name and the lines that only this row has.
Result<std::vector<std::pair<std::string, std::string>>> bench_rows(
    const BenchArguments& arguments) {
    std::vector<std::pair<std::string, std::string>> rows;
    std::vector<std::string> rates = arguments.rates;
    if (rates.empty() && arguments.backlog.empty()) rates.emplace_back("max");
    if (arguments.max_rate_per_s > 0 && std::ranges::count(rates, "auto") == 0)
        return bad_option("--max-rate", "applies only to the search of --rate auto");
    for (const std::string& rate : rates) {
        if (rate == "max") {
            rows.emplace_back("maximum rate", "");
            continue;
        }
        if (rate == "auto") {
            auto search = rate_search_lines(arguments);
            if (!search) return std::move(search).error();
            rows.emplace_back("highest rate within the limit", std::move(*search));
            continue;
        }
        const auto per_s = parse_count(rate);
        if (!per_s || *per_s < 1 || *per_s > 1e9) {
            return bad_option("--rate",
                              fmt::format("\"{}\" is not a rate in records per second "
                                          "such as 500, 50k or 1M, and is neither max nor auto",
                                          rate));
        }
        const auto whole = static_cast<std::uint64_t>(std::llround(*per_s));
        rows.emplace_back(format_count(whole) + " records/s",
                          fmt::format("workload = {{ rate_per_s = {} }}\n", whole));
    }
    if (arguments.backlog.empty()) return rows;
    const auto bytes = parse_bytes(arguments.backlog);
    if (!bytes) return bad_option("--backlog", bytes.error().message);
    rows.emplace_back(
        "backlog of " + format_bytes(*bytes),
        fmt::format("measure = \"drain\"\nworkload = {{ max_bytes = {} }}\n", *bytes));
    return rows;
}

std::string toml_list(const std::vector<std::string>& texts) {
    std::string list;
    for (const std::string& text : texts) list += (list.empty() ? "" : ", ") + toml_string(text);
    return "[" + list + "]";
}

// The classes disk and quorum-disk differ only in the number of replicas.
Durability with_replicas(Durability durability, std::uint32_t replication) {
    if (durability < Durability::kDisk) return durability;
    return replication > 1 ? Durability::kQuorumDisk : Durability::kDisk;
}

}  // namespace

Result<Settings> bench_settings(const BenchArguments& arguments) {
    Settings common;
    if (!arguments.compression.empty()) common["producer.compression.type"] = arguments.compression;
    if (!arguments.client_library.empty()) common[kClientLibrary] = arguments.client_library;
    if (!arguments.name_prefix.empty()) common["name_prefix"] = arguments.name_prefix;
    if (!arguments.broker_pids.empty()) common["pid"] = arguments.broker_pids;
    if (!arguments.admin_token_file.empty())
        common["admin_token_file"] = std::filesystem::absolute(arguments.admin_token_file);
    WALRUS_RETURN_IF_ERROR(add_assignments("-X", arguments.properties, "client.", common));
    WALRUS_RETURN_IF_ERROR(
        add_assignments("--topic-config", arguments.topic_configs, "topic.", common));
    allow_large_records(arguments, common);
    return common;
}

Result<std::vector<SystemSpec>> bench_systems(const BenchArguments& arguments) {
    const std::vector<std::string>& files = arguments.client_files;
    if (files.size() > 1 && files.size() != arguments.addresses.size()) {
        return bad_option("-F", "give one file for all clusters, or one for each address");
    }
    if (!arguments.broker_pids.empty() && arguments.addresses.size() > 1) {
        return bad_option("--broker-pid", "applies to one cluster only");
    }
    if (!arguments.metrics.empty() && arguments.metrics.size() != arguments.addresses.size()) {
        return bad_option("--metrics",
                          "give it once for each cluster, with commas between the brokers");
    }
    const auto common = bench_settings(arguments);
    if (!common) return common.error();
    std::vector<SystemSpec> systems;
    std::set<std::string> names;
    for (const std::string& address : arguments.addresses) {
        if (address.empty()) return bad_option("address", "must be HOST:PORT");
        SystemSpec system{.name = address, .driver = "kafka", .settings = *common};
        if (!names.insert(address).second) system.name += fmt::format(" ({})", systems.size() + 1);
        system.settings["address"] = address;
        if (!arguments.metrics.empty())
            system.settings["metrics"] = arguments.metrics[systems.size()];
        if (!files.empty()) {
            system.settings["client_file"] =
                std::filesystem::absolute(files[files.size() > 1 ? systems.size() : 0]);
        }
        systems.push_back(std::move(system));
    }
    return systems;
}

Result<TopicFacts> common_topic(const BenchArguments& arguments,
                                const std::vector<TopicFacts>& clusters,
                                std::vector<std::string>& notes) {
    TopicFacts topic = clusters.front();
    for (const TopicFacts& other : clusters) {
        if (!arguments.topic.empty() && other != topic) {
            const auto shape = [](const TopicFacts& facts) {
                return fmt::format("{} partitions, {} replicas and durability class {}",
                                   facts.partitions, facts.replication,
                                   durability_name(facts.durability));
            };
            return bad_option("--topic",
                              fmt::format("'{}' has {} on one cluster, but {} on another; omit "
                                          "--topic to compare equal new topics",
                                          arguments.topic, shape(topic), shape(other)));
        }
        topic.replication = std::min(topic.replication, other.replication);
        topic.durability = std::min(topic.durability, other.durability);
    }
    if (!arguments.topic.empty()) return topic;
    topic.partitions = arguments.partitions;
    topic.replication = arguments.replication.value_or(topic.replication);
    if (!arguments.durability.empty()) {
        const auto chosen = parse_durability(arguments.durability);
        if (!chosen) return bad_option("--durability", chosen.error().message);
        topic.durability = *chosen;
    }
    const auto differs = [&](const TopicFacts& other) {
        return (!arguments.replication && other.replication != topic.replication) ||
               (arguments.durability.empty() &&
                with_replicas(other.durability, 1) != with_replicas(topic.durability, 1));
    };
    // With acks=1, a replicated and synced topic already has the class disk.
    const bool is_single_ack = topic.durability == Durability::kDisk &&
                               clusters.front().replication > 1 && arguments.durability.empty();
    if (!is_single_ack) topic.durability = with_replicas(topic.durability, topic.replication);
    if (std::ranges::any_of(clusters, differs)) {
        notes.push_back(fmt::format(
            "the clusters have different defaults, so all topics were created with replication "
            "factor {} and durability class {}",
            topic.replication, durability_name(topic.durability)));
    }
    return topic;
}

Result<std::string> bench_scenario_text(const BenchArguments& arguments,
                                        std::vector<SystemSpec> systems, const TopicFacts& topic) {
    auto workload = workload_table(arguments, topic);
    if (!workload) return workload;
    const auto rows = bench_rows(arguments);
    if (!rows) return rows.error();
    const bool compares = systems.size() > 1;
    std::string text = fmt::format(
        "name = \"bench\"\ntitle = {}\nrepetitions = {}\n{}",
        toml_string(fmt::format("Benchmark of {}", fmt::join(arguments.addresses, " and "))),
        arguments.repetitions.value_or(compares ? kComparisonRounds : 1), *workload);
    std::vector<std::string> names;
    for (SystemSpec& system : systems) {
        if (topic.replication > 0)
            system.settings["replication"] = std::to_string(topic.replication);
        text += system_toml(system);
        names.push_back(system.name);
    }
    for (const auto& [name, lines] : *rows) {
        text += fmt::format(
            "\n[[row]]\nname = {}\ndurability = \"{}\"\nending = \"keep\"\nsystems = {}\n",
            toml_string(name), durability_name(topic.durability), toml_list(names));
        if (compares) text += fmt::format("baseline = {}\n", toml_string(names.front()));
        if (!arguments.expect.empty())
            text += fmt::format("expect = {}\n", toml_list(arguments.expect));
        text += lines;
    }
    return text;
}

}  // namespace walrus::harness
