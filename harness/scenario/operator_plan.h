// The table [operator] of a fault injection scenario.  harness/docs/operator.md describes it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/driver/operator_client.h"

namespace walrus::harness {

struct OperatorPlan {
    std::vector<OperationKind> kinds = {};  // Empty if the run has no operator.
    std::uint64_t every_ns = 300'000'000;

    bool is_active() const { return !kinds.empty(); }
};

// Returns all kinds for an empty list.  Fails with kInvalidArgument for an unknown name.
Result<std::vector<OperationKind>> parse_operations(const std::vector<std::string>& names);
std::vector<std::string_view> operation_names(const OperatorPlan& plan);
// Returns the table [operator], or "" if the plan is not active.
std::string operator_toml(const OperatorPlan& plan);

}  // namespace walrus::harness
