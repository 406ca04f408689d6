// Servers that the drivers start and own, one at a time: a real Kafka broker, or walrusd.
#pragma once

#include <cstdint>
#include <string>

#include "compare/kafka/admin_api.h"
#include "compare/kafka/server_spec.h"
#include "harness/launch/node_group.h"

namespace walrus::compare {

// kUnsupported, with what to do about it: something is not on this machine.
Status check_parts(Brand brand, const KafkaParts& parts, const KafkaOptions& options);

// Parses the settings of a broker, and checks that its program is installed.
Result<KafkaOptions> installed_broker_options(Brand brand, const KafkaParts& parts,
                                              const harness::Settings& settings);

// Formats the broker's storage if that is new, and returns how to start the broker as a node.
Result<harness::NodeLaunch> prepare_broker(const ServerKind& kind, const ServerSpec& spec,
                                           std::uint32_t node);
// Returns true if Kafka's storage is formatted, or if walrusd has the files of a cluster member.
bool has_broker_data(Brand brand, const ServerSpec& spec);
// Where a server with this directory keeps its data, when nobody says otherwise.
std::string server_data_directory(Brand brand, const std::string& directory);

// Text of the broker's configuration files.
std::string kafka_server_properties(const ServerSpec& spec);
// Returns the lines for security and for the settings broker.*.  They follow, and so override,
// those of kafka_server_properties().
std::string kafka_server_overrides(const KafkaOptions& options);
std::string kafka_log4j_properties();
// 16 random bytes as Kafka writes them: base64 for URLs, without padding.
std::string random_kafka_cluster_id();
// A Java program among the broker's jars, with its arguments.
std::vector<std::string> java_command(const KafkaParts& parts, const KafkaOptions& options,
                                      std::vector<std::string> more);

// The version in the name of the broker's main jar; "" when there is none.
std::string kafka_version(const std::string& libs);
// Bytes of the program: walrusd, or all jars (Java's own are not counted).
std::uint64_t installed_bytes(Brand brand, const KafkaOptions& options);

// The command line of walrusd, without the words of its place.
std::vector<std::string> walrusd_command(const KafkaOptions& options, const ServerSpec& spec);
// Returns how to reach the admin API of a walrusd that was started with that command line.
AdminEndpoint walrusd_admin_endpoint(const KafkaOptions& options, const ServerSpec& spec);
// The "kafka" port in the line with which walrusd says that it is ready; 0: none yet.
std::uint16_t walrusd_kafka_port(const std::string& output);

}  // namespace walrus::compare
