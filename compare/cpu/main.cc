// walrus-cpu-load: the Kafka client of scripts/measure/scale/cpu_loads.py.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <iostream>
#include <map>

#include "compare/cpu/load.h"

namespace {

using namespace walrus::cpu_load;

void add_flags(CLI::App& app, LoadOptions& options) {
    using enum walrus::records::Compression;
    const std::map<std::string, walrus::records::Compression> codecs = {
        {"none", kNone}, {"gzip", kGzip}, {"snappy", kSnappy}, {"lz4", kLz4}, {"zstd", kZstd}};
    app.option_defaults()->always_capture_default()->take_last();
    const auto add_count = [&](const char* name, auto& value, const char* help) {
        app.add_option(name, value, help)->check(CLI::PositiveNumber);
    };
    app.add_option("--port", options.port, "Kafka port of broker 1 on 127.0.0.1")->required();
    app.add_option("--ca-file", options.ca_file, "Use TLS, and trust this certificate authority");
    app.add_option("--topic", options.topic, "Topic to create and to delete")->required();
    app.add_flag("--keep-topic", options.keeps_topic, "Accept an existing topic, and keep it");
    app.add_option("--durability", options.durability, "The topic's durability class in Walrus");
    app.add_option("--work", options.work, "Kind of work")
        ->check(CLI::IsMember({"produce", "catch-up", "commit", "transact"}));
    app.add_option("--compression", options.compression, "Compression of the batches")
        ->transform(CLI::CheckedTransformer(codecs));
    add_count("--partitions", options.partitions, "Partitions of the topic");
    add_count("--replicas", options.replicas, "Replication factor");
    add_count("--requests", options.requests, "Requests or transactions to measure");
    add_count("--request-partitions", options.request_partitions, "Partitions in each request");
    add_count("--batch-bytes", options.batch_bytes, "Minimum size of a batch before compression");
    add_count("--connections", options.connections, "Producers, or consumer groups that commit");
    add_count("--in-flight", options.in_flight, "Produce requests in flight per connection");
    app.add_option("--consumers", options.consumers, "Consumers that each read all records");
    app.add_option("--max-lag-bytes", options.max_lag_bytes,
                   "Producers pause at this consumer lag");
}

void print_and_wait(std::string line) {
    std::cout << line << '\n' << std::flush;
    std::getline(std::cin, line);
}

}  // namespace

int main(int argc, char** argv) {
    CLI::App app(
        "Loads a local Kafka broker with prepared batches. After warming up and after the work, "
        "it prints one line and waits for a line of input, so that the caller can read the "
        "broker's CPU time.");
    app.footer("Example:\n  walrus-cpu-load --port 9092 --topic load --consumers 3 </dev/null");
    LoadOptions options;
    add_flags(app, options);
    CLI11_PARSE(app, argc, argv);
    Load load(options);
    load.warm_up();
    print_and_wait("ready");
    const LoadCounts counts = load.run();
    print_and_wait(fmt::format(R"({{"requests": {}, "uncompressed_bytes": {}}})", counts.requests,
                               counts.uncompressed_bytes));
    if (!options.keeps_topic) load.delete_topic();
    return 0;
}
