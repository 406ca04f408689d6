// The JSON form of an operator's requests and of the inspected topics.  Only for this folder.
#pragma once

#include <nlohmann/json.hpp>

#include "harness/driver/operator_client.h"

namespace walrus::harness {

NLOHMANN_JSON_SERIALIZE_ENUM(OperationKind, {{OperationKind::kCreate, "create"},
                                             {OperationKind::kAlter, "alter"},
                                             {OperationKind::kGrow, "grow"},
                                             {OperationKind::kPurge, "purge"},
                                             {OperationKind::kDelete, "delete"},
                                             {OperationKind::kReassign, "reassign"},
                                             {OperationKind::kMove, "move"},
                                             {OperationKind::kWrite, "write"}})
NLOHMANN_JSON_SERIALIZE_ENUM(OperationOutcome, {{OperationOutcome::kUnknown, "unknown"},
                                                {OperationOutcome::kAccepted, "accepted"},
                                                {OperationOutcome::kRejected, "rejected"}})
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Operation, id, kind, topic, broker, partition, partitions,
                                   retention_ms, has_invalid_config, offset, replicas, directory,
                                   begin_ns, end_ns, outcome, error)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(InspectedPartition, leader, replicas, is_reassigning, is_moving,
                                   directories, records)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(InspectedTopic, name, brokers, partitions, retention_ms)

}  // namespace walrus::harness
