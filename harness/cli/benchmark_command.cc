#include "harness/cli/benchmark_command.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <set>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/secrets.h"
#include "harness/runner/child_process.h"
#include "harness/runner/cluster_inspection.h"
#include "harness/scenario/expectation.h"

namespace walrus::harness {
namespace {

constexpr const char* kBenchExamples = R"(
Examples:
  walrus-harness bench localhost:9092
  walrus-harness bench broker:9093 -F client.properties --topic orders --rate 5k
  walrus-harness bench broker:9092 --partitions 100 --keys 10k --compression lz4 \
      --payload-file events.jsonl --consumers 4 --rate 10k,50k,max
  walrus-harness bench broker:9092 --rate 20k --expect 'p99<20ms' --save nightly.toml
  walrus-harness bench broker:9092 --rate auto --expect 'p99<20ms'
  walrus-harness bench broker:9092 --client-library java -X batch.size=131072
  walrus-harness bench broker:9092 --rate 20k --metrics b1:9090,b2:9090,b3:9090
  walrus-harness bench old:9092 new:9092 --duration 10s

The harness deletes the topics and consumer groups that it creates. With --topic, it adds records
to that topic, which the topic's other consumers will also receive.

Exit codes: 0 ok, 1 a measurement failed or had errors, 2 usage, 11 the records were not verified,
a rate search did not finish, or the client could not offer the rate,
13 an expectation was missed, 20 records were lost, duplicated, reordered or skipped,
22 the cluster cannot be used, 130 interrupted.)";

// Returns the scenario, and checks it against `registry` unless that is null.  A problem is
// reported without its line, because the user has not seen the file.
Result<Scenario> bench_scenario(const BenchArguments& arguments,
                                const std::vector<SystemSpec>& systems, const TopicFacts& topic,
                                const Registry* registry) {
    const std::string path = "bench";
    const auto text = bench_scenario_text(arguments, systems, topic);
    if (!text) return text.error();
    auto scenario = parse_scenario(*text, path);
    Status valid = scenario ? Status() : scenario.error();
    if (valid && registry != nullptr) valid = check_against(*scenario, *registry);
    if (valid) return scenario;
    return first_problem(valid.error(), path);
}

void add_cluster_options(CLI::App& bench, BenchArguments& given) {
    bench
        .add_option("address", given.addresses,
                    "Bootstrap servers of a cluster, as HOST:PORT[,HOST:PORT]. A second cluster "
                    "is compared with the first, in alternating measurements")
        ->required();
    bench
        .add_option("-F,--config-file", given.client_files,
                    "Client properties file of librdkafka or of the Java client. Repeat it to "
                    "give each cluster its own")
        ->allow_extra_args(false);
    bench
        .add_option("-X,--property", given.properties,
                    "Client property as name=value. The prefix producer. or consumer. limits it "
                    "to these clients")
        ->allow_extra_args(false);
    CLI::Option* topic =
        bench.add_option("--topic", given.topic,
                         "Use this existing topic from its end. It is never altered or deleted");
    bench.add_option("--partitions", given.partitions, "Partitions of the new topic (default: 16)")
        ->check(CLI::Range(1, 1'000'000))
        ->excludes(topic);
    bench
        .add_option("--replication", given.replication,
                    "Replication factor of the new topic (default: the cluster's, or up to 3 if "
                    "the cluster's is 1)")
        ->check(CLI::Range(1, 9))
        ->excludes(topic);
    bench
        .add_option("--durability", given.durability,
                    "Whether the new topic syncs before it acknowledges: disk, or process for no "
                    "sync (default: the cluster's)")
        ->excludes(topic);
    bench
        .add_option("--topic-config", given.topic_configs, "Config of the new topic, as name=value")
        ->allow_extra_args(false)
        ->excludes(topic);
    bench.add_option("--name-prefix", given.name_prefix,
                     "Prefix of new topics and consumer groups, to match an ACL (default: bench-)");
    bench.add_option("--broker-pid", given.broker_pids,
                     "Process ids of the brokers, if they run on this machine, to report their CPU "
                     "time");
    CLI::Option* metrics =
        bench
            .add_option("--metrics", given.metrics,
                        "Prometheus endpoints of all brokers, as HOST:PORT or URL with commas, to "
                        "report their CPU time and memory. Give it once for each cluster")
            ->allow_extra_args(false);
    bench
        .add_option("--admin-token-file", given.admin_token_file,
                    "File with the bearer token that the endpoints of --metrics require")
        ->needs(metrics);
}

void add_load_options(CLI::App& bench, BenchArguments& given) {
    bench.add_option("--keys", given.keys, "Number of distinct record keys (default: no keys)");
    bench.add_option("--key-distribution", given.key_distribution,
                     "uniform (default), zipf for a few hot keys, or round-robin");
    CLI::Option* file = bench.add_option("--payload-file", given.payload_file,
                                         "Take the record values from this file");
    bench
        .add_option("--payload-format", given.payload_format,
                    "lines (default) for one value per line, or whole for one value per file")
        ->needs(file);
    bench
        .add_option("--payload-bytes", given.payload_bytes,
                    "Size of random values, or a range such as 200-8000 (default: 1000)")
        ->excludes(file);
    bench
        .add_option("--compressible", given.compressible_percent,
                    "Percentage of each random value that a codec can remove (default: 0)")
        ->check(CLI::Range(0, 100))
        ->excludes(file);
    bench
        .add_option("--compression", given.compression, "none (default), gzip, snappy, lz4 or zstd")
        ->check(CLI::IsMember({"none", "gzip", "snappy", "lz4", "zstd"}).description(""));
    bench
        .add_option("--client-library", given.client_library,
                    "Library of the producers and consumers: librdkafka (default), or java for "
                    "Kafka's own client, which needs 'walrus-harness fetch kafka'")
        ->check(CLI::IsMember({"librdkafka", "java"}).description(""));
    bench.add_option("--producers", given.producers, "Number of producers (default: 1)");
    bench.add_option("--transaction", given.transaction,
                     "Records per transaction. A record counts when its transaction has been "
                     "committed (default: no transactions)");
    bench.add_option("--consumers", given.consumers, "Consumers in each group (default: 1)");
    bench.add_option("--groups", given.groups,
                     "Number of consumer groups, or 0 to only produce (default: 1)");
    bench.add_option("--rebalance-every", given.rebalance_every,
                     "Make one consumer of each group leave and join again at this interval");
    bench
        .add_option("--rate", given.rates,
                    "Records per second of all producers, such as 10k,50k,max. Each rate is "
                    "measured separately. auto searches for the highest rate that meets the limit "
                    "on p99 or e2e-p99 of --expect (default: max)")
        ->delimiter(',')
        ->allow_extra_args(false);
    bench
        .add_option("--max-rate", given.max_rate_per_s,
                    "Highest rate that a search may offer, in records per second (default: no "
                    "limit)")
        ->check(CLI::Range(1, 1'000'000'000));
    bench.add_option("--backlog", given.backlog,
                     "Write this much, such as 5GiB, and measure how fast the groups read it");
}

}  // namespace

void add_bench_options(CLI::App& bench, BenchArguments& given) {
    add_cluster_options(bench, given);
    add_load_options(bench, given);
    for (const char* name : {"--partitions", "--producers", "--consumers", "--groups",
                             "--transaction", "--max-rate"}) {
        bench.get_option(name)->transform([](const std::string& text) {
            const auto count = parse_whole_count(text);
            return count ? std::to_string(*count) : text;
        });
    }
    for (const auto& [name, unit] : {std::pair{"--compressible", "%"}, {"--rate", "/s"}}) {
        bench.get_option(name)->transform([suffix = std::string(unit)](const std::string& text) {
            return text.ends_with(suffix) ? text.substr(0, text.size() - suffix.size()) : text;
        });
    }
}

Error first_problem(const Error& error, const std::string& path) {
    std::string first = error.message.substr(0, error.message.find('\n'));
    if (first.starts_with(path + ":")) first.erase(0, first.find(": ") + 2);
    for (const std::string_view table : {"[[row]] workload: ", "[[row]] ", "[workload] "}) {
        if (first.starts_with(table)) first.erase(0, table.size());
    }
    return Error{Errc::kInvalidArgument, first};
}

Result<std::vector<TopicFacts>> inspect_clusters(const std::vector<SystemSpec>& systems,
                                                 const std::string& topic) {
    std::vector<TopicFacts> clusters;
    for (const SystemSpec& system : systems) {
        const auto facts =
            inspect_cluster(std::filesystem::read_symlink("/proc/self/exe"), system, topic);
        if (!facts) return facts.error();
        if (noted_signal() != 0) return Error{Errc::kFenced, "interrupted"};
        clusters.push_back(*facts);
    }
    return clusters;
}

void add_worker_options(CLI::App& command, RunArguments& arguments) {
    CLI::Option* token = command.add_option("--token-file", arguments.token_file,
                                            "File with the token that the workers require");
    CLI::Option* workers =
        command
            .add_option("--workers", arguments.workers,
                        "Run the producers and consumers on these workers (HOST:PORT,...) instead "
                        "of on this machine")
            ->delimiter(',')
            ->allow_extra_args(false)
            ->needs(token);
    token->needs(workers);
}

BenchCommand::BenchCommand(CLI::App& app, std::string command_line, bool& quiet) {
    run_.command_line = std::move(command_line);
    // A broker on this machine counts as other load, so repeating a measurement would not help.
    run_.keep_disturbed = true;
    run_.gate_budget = "0s";
    CLI::App& bench =
        *app.add_subcommand("bench", "Benchmark a running Kafka cluster, or compare two");
    bench.footer(kBenchExamples);
    add_bench_options(bench, arguments_);
    bench.add_option("--duration", arguments_.duration,
                     "Length of each measurement (default: 30s)");
    bench.add_option("--warmup,--warm-up", arguments_.warmup,
                     "Unmeasured load before each measurement (default: a fifth of the duration, "
                     "at most 5s, or 30s with the Java client)");
    bench
        .add_option("--repetitions", arguments_.repetitions,
                    "Measurements of each rate (default: 1, or 5 to compare clusters)")
        ->check(CLI::Range(1, 1000));
    bench
        .add_option("--expect", arguments_.expect,
                    "Limit that every rate must meet, such as 'p99<20ms'. Metrics: p50, p99, "
                    "p99.9, max, e2e-p50, e2e-p99, e2e-p99.9, rate, throughput, lag")
        ->delimiter(',')
        ->allow_extra_args(false);
    bench.add_option("--save", save_, "Also save the benchmark as a scenario file for 'run'");
    bench.add_option("--out", run_.out,
                     "Directory for the result bundle (default: bundles/<date>-bench-<seed>)");
    bench.add_flag("--profile", run_.profile,
                   "Record the clients in an extra round with perf, and add flame graphs to the "
                   "report");
    add_worker_options(bench, run_);
    bench.add_flag("--quiet", quiet, "Do not show progress");
}

Status BenchCommand::save(std::vector<SystemSpec> systems, const TopicFacts& topic) const {
    std::set<std::string> omitted;
    for (SystemSpec& system : systems) {
        const Settings masked = mask_secrets(system.settings);
        std::erase_if(system.settings, [&](const auto& setting) {
            const bool has_secret = masked.at(setting.first) != setting.second;
            if (has_secret) omitted.insert(setting.first);
            return has_secret;
        });
    }
    const auto text = bench_scenario_text(arguments_, std::move(systems), topic);
    if (!text) return text.error();
    std::string header = "# Run this benchmark again with: walrus-harness run FILE\n";
    if (!omitted.empty()) {
        const std::string advice = fmt::format(
            "secrets are not saved ({}); put them into a properties file and name it in the "
            "setting client_file",
            fmt::join(omitted, ", "));
        header += "# Note that " + advice + ".\n";
        fmt::print(stderr, "walrus-harness: {}: {}\n", save_, advice);
    }
    return write_whole_file(save_, header + *text);
}

ExitCode BenchCommand::run(const Registry& registry, const Terminal& terminal) const {
    const auto fail = [](const Error& error, ExitCode code) {
        complain(error);
        return code;
    };
    const auto systems = bench_systems(arguments_);
    if (!systems) return fail(systems.error(), ExitCode::kUsage);
    const auto driver = registry.find("kafka");
    if (!driver) return fail(driver.error(), ExitCode::kSetupFailed);
    for (const SystemSpec& system : *systems) {
        const auto usable = (*driver)->capabilities(system.settings);
        if (!usable) return fail(usable.error(), ExitCode::kUsage);
    }
    // All options are checked with a stand-in for the topic before any cluster is contacted.
    std::vector<std::string> notes;
    auto topic = common_topic(arguments_, {{.partitions = 1, .replication = 1}}, notes);
    if (!topic) return fail(topic.error(), ExitCode::kUsage);
    auto scenario = bench_scenario(arguments_, *systems, *topic, nullptr);
    if (!scenario) return fail(scenario.error(), ExitCode::kUsage);

    note_signals_instead_of_dying();
    const auto clusters = inspect_clusters(*systems, arguments_.topic);
    if (const ExitCode code = exit_code_of_signal(); code != ExitCode::kOk) return code;
    if (!clusters) return fail(clusters.error(), ExitCode::kSetupFailed);
    topic = common_topic(arguments_, *clusters, notes);
    if (!topic) return fail(topic.error(), ExitCode::kUsage);
    scenario = bench_scenario(arguments_, *systems, *topic, &registry);
    if (!scenario) return fail(scenario.error(), ExitCode::kUsage);
    scenario->notes = std::move(notes);
    if (const Status saved = save_.empty() ? Status() : save(*systems, *topic); !saved) {
        return fail(saved.error(), ExitCode::kSetupFailed);
    }
    return run_benchmark(run_, *scenario, registry, terminal);
}

}  // namespace walrus::harness
