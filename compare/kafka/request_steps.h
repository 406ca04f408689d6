// Where the time of produce requests goes inside walrusd, by its /v1/trace.
#pragma once

#include <string>
#include <vector>

#include "compare/kafka/admin_api.h"

namespace walrus::compare {

// Returns the traces of the brokers that respond.  The brokers trace from now on, or with `stops`
// no more.  Fails if a broker rejects the credentials.
Result<std::vector<std::string>> ask_traces(const std::vector<AdminEndpoint>& admins, bool stops);

// The share of each step in the time of all their batches; "": there are none.
std::string step_shares(const std::vector<std::string>& traces);

}  // namespace walrus::compare
