// Asks one broker which brokers lead the partitions and the metadata quorum.
//
// Each function uses its own connection, may be called from any thread, and returns nothing if the
// broker does not respond within about two seconds.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "compare/kafka/admin_api.h"
#include "compare/kafka/server_spec.h"
#include "harness/driver/leadership.h"

namespace walrus::compare {

// Returns the broker's view of `topics`, which have `partitions` partitions each.
std::optional<harness::LeadershipView> query_leadership(const ServerKind& kind,
                                                        const ServerSpec& spec,
                                                        const AdminEndpoint& admin,
                                                        const std::vector<std::string>& topics,
                                                        std::uint32_t partitions);

// Returns the KRaft epoch if this Kafka node is the active controller.  The controller id in a
// Metadata response is that of a random broker.
std::optional<std::uint64_t> query_active_controller_epoch(const Security& security,
                                                           const ServerSpec& spec);

}  // namespace walrus::compare
