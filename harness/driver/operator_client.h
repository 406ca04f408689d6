// OperatorClient: the requests with which an operator changes topics, and the state that results.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

enum class OperationKind : std::uint8_t {
    kCreate,    // CreateTopics
    kAlter,     // IncrementalAlterConfigs
    kGrow,      // CreatePartitions
    kPurge,     // DeleteRecords
    kDelete,    // DeleteTopics
    kReassign,  // AlterPartitionReassignments
    kMove,      // AlterReplicaLogDirs
    kWrite,     // Produce, with one record whose value is the operation's id.
};
inline constexpr std::array<std::string_view, 8> kOperationNames = {
    "create", "alter", "grow", "purge", "delete", "reassign", "move", "write"};

inline std::string_view operation_name(OperationKind kind) {
    return kOperationNames[static_cast<std::size_t>(kind)];
}

enum class OperationOutcome : std::uint8_t {
    kUnknown,  // The request may take effect at any later time, or never.
    kAccepted,
    kRejected,  // The request must have no effect.
};

// One request, which is sent once, and its outcome.
struct Operation {
    std::uint64_t id = 0;
    OperationKind kind = OperationKind::kCreate;
    std::string topic = {};
    std::int32_t broker = -1;     // The broker that gets the request.
    std::int32_t partition = 0;   // For kPurge, kReassign, kMove and kWrite.
    std::int32_t partitions = 0;  // The new number of partitions, for kCreate and kGrow.
    // kCreate and kAlter set this value, which no other request of the run sets.  For kWrite, it is
    // the value that the leader reported just before the write.
    std::int64_t retention_ms = 0;
    bool has_invalid_config = false;  // kCreate or kAlter also sets a config that cannot be parsed.
    std::int64_t offset = -1;  // The first offset that kPurge keeps, or the one that kWrite got.
    std::vector<std::int32_t> replicas = {};  // For kReassign.  An empty list cancels.
    std::string directory = {};               // For kMove.
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
    OperationOutcome outcome = OperationOutcome::kUnknown;
    std::string error = {};
};

struct InspectedPartition {
    std::int32_t leader = -1;
    std::vector<std::int32_t> replicas = {};
    bool is_reassigning = false;
    bool is_moving = false;                                // A broker lists a future replica.
    std::map<std::int32_t, std::string> directories = {};  // By broker.
    std::map<std::int64_t, std::string> records = {};      // The values by offset.
};

struct InspectedTopic {
    std::string name = {};
    std::vector<std::int32_t> brokers = {};           // The live brokers of the cluster.
    std::vector<InspectedPartition> partitions = {};  // Empty if the topic does not exist.
    std::int64_t retention_ms = 0;
};

// Used by one thread at a time.  No method retries.
class OperatorClient {
public:
    virtual ~OperatorClient() = default;

    // Returns the replication factor of new topics, which is also that of the load's topics.
    virtual std::uint32_t replication_factor() const = 0;
    // Sends the request, and stores its outcome in `operation`.  Fails if nothing was sent.
    virtual Status send(Operation& operation) = 0;
    // Returns only the brokers, leaders and replicas, from one broker whose view may be stale.
    virtual Result<InspectedTopic> locate(const std::string& topic) = 0;
    // Returns the paths of the broker's online log directories.
    virtual Result<std::vector<std::string>> directories(std::int32_t broker) = 0;
    // Asks every broker that accepts connections.  Fails if the brokers disagree about the number
    // of partitions or the retention, or if a partition cannot be read.
    virtual Result<InspectedTopic> inspect(const std::string& topic, bool with_records) = 0;
};

}  // namespace walrus::harness
