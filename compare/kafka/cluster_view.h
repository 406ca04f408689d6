// What single servers say of their cluster: who is there, who leads.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "compare/kafka/admin_api.h"
#include "compare/kafka/kafka_options.h"
#include "harness/driver/nodes.h"
#include "walrus/base/result.h"

namespace walrus::compare {

// In a larger cluster, the other brokers stay learners.
inline constexpr std::size_t kWalrusVoters = 5;

inline constexpr std::uint32_t kNoBroker = UINT32_MAX;  // 0 is a valid broker id in Kafka.

// As one server sees it, by ids.
struct ClusterView {
    std::map<std::uint32_t, std::int32_t> ports = {};  // The advertised port of each broker.
    std::uint32_t controller = kNoBroker;              //  Kafka's brokers name any of them.
    // Of partition 0 of the topic that was asked for; nothing where it is not there.
    std::uint32_t leader = kNoBroker;
    std::vector<std::uint32_t> replicas = {};
};

// Asks the server at `address`, by Kafka's protocol.  kTimeout: no answer in time.
Result<ClusterView> ask_server(KafkaOptions options, const std::string& address,
                               const std::string& topic, std::uint64_t timeout_ms);

// Ids of the members that vote on metadata, as the walrusd with this admin address sees it.
Result<std::vector<std::uint32_t>> ask_voters(const AdminEndpoint& admin);

// Asks it for an operation, as an operator does; what it says when it was done.  kBusy: it was
// refused or is not done yet, kIo: no answer.
Result<std::string> ask_operation(const AdminEndpoint& admin, const std::string& path);

// What is missing, as that walrusd sees it, until node `id` votes, every topic has a leader and
// every segment all its copies on nodes that serve; "": nothing.
Result<std::string> ask_what_is_missing(const AdminEndpoint& admin, std::uint32_t id);

// Asks a walrusd whether it may be stopped now.  Fails with kBusy and its reasons if it may not,
// and with kIo if it does not respond.
Status ask_may_stop(const AdminEndpoint& admin);

// Asks a walrusd for a checkpoint in the object store, and waits until it is complete.  Fails with
// kIo if the broker rejects the request or does not respond, and with kTimeout and its progress.
Status ask_for_checkpoint(const AdminEndpoint& admin, std::uint64_t timeout_ms);

// Returns the state of the broker `id`, such as "live" or "draining", as that walrusd sees it.
Result<std::string> ask_broker_state(const AdminEndpoint& admin, std::uint32_t id);

// Returns the metrics of a walrusd, or "" if it does not respond.
std::string ask_metrics(const AdminEndpoint& admin);

}  // namespace walrus::compare
