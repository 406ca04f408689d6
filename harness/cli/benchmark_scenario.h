// Turns the arguments of `walrus-harness bench` into a scenario file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/streams.h"
#include "harness/scenario/scenario.h"

namespace walrus::harness {

struct BenchArguments {
    std::vector<std::string> addresses;     // One bootstrap list for each cluster.
    std::vector<std::string> client_files;  // None, one for all clusters, or one for each.
    std::vector<std::string> properties;    // "name=value".
    std::vector<std::string> topic_configs;
    std::string topic;
    std::uint32_t partitions = 16;
    std::optional<std::uint32_t> replication;
    std::string durability;
    std::string name_prefix;
    std::string broker_pids;
    std::vector<std::string> metrics;  // For each cluster, the list of its brokers' endpoints.
    std::string admin_token_file;
    std::string keys = "0";
    std::string key_distribution = "uniform";
    std::string payload_bytes = "1000";  // A size, or a range such as "200-8000".
    std::uint32_t compressible_percent = 0;
    std::string payload_file;
    std::string payload_format = "lines";
    std::string compression;
    std::string client_library;
    std::uint32_t producers = 1;
    std::uint32_t consumers = 1;
    std::uint32_t groups = 1;
    std::uint32_t transaction = 0;
    std::string rebalance_every;
    std::vector<std::string> rates;
    std::uint64_t max_rate_per_s = 0;  // For a rate search.  0 means no limit.
    std::string backlog;
    std::string duration = "30s";
    std::string warmup;
    std::optional<std::uint32_t> repetitions;
    std::vector<std::string> expect;
};

// Returns the settings that all systems have in common.  Fails with kInvalidArgument.
Result<Settings> bench_settings(const BenchArguments& arguments);

// Returns one system for each address.  Fails with kInvalidArgument.
Result<std::vector<SystemSpec>> bench_systems(const BenchArguments& arguments);

// Returns the shape of the topic that all clusters are measured with.  `clusters` has what each
// cluster's existing topic has, or what a new topic gets by default.  Where defaults differ, the
// weakest is chosen for all, and a sentence is appended to `notes`.  Fails with kInvalidArgument if
// the existing topics differ, because unlike topics must not be compared.
Result<TopicFacts> common_topic(const BenchArguments& arguments,
                                const std::vector<TopicFacts>& clusters,
                                std::vector<std::string>& notes);

// Returns the text of the scenario.  Fails with kInvalidArgument, and names the option.  A
// replication factor of 0 leaves the choice to the driver.
Result<std::string> bench_scenario_text(const BenchArguments& arguments,
                                        std::vector<SystemSpec> systems, const TopicFacts& topic);

}  // namespace walrus::harness
