#include "harness/scenario/operator_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "harness/driver/settings.h"

namespace walrus::harness {

Result<std::vector<OperationKind>> parse_operations(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
        if (std::ranges::count(kOperationNames, name) > 0) continue;
        return Error{Errc::kInvalidArgument, fmt::format("unknown operation \"{}\"{}", name,
                                                         did_you_mean(name, kOperationNames))};
    }
    std::vector<OperationKind> kinds;
    for (std::size_t i = 0; i < kOperationNames.size(); ++i) {
        if (names.empty() || std::ranges::count(names, kOperationNames[i]) > 0)
            kinds.push_back(static_cast<OperationKind>(i));
    }
    return kinds;
}

std::vector<std::string_view> operation_names(const OperatorPlan& plan) {
    std::vector<std::string_view> names(plan.kinds.size());
    std::ranges::transform(plan.kinds, names.begin(), operation_name);
    return names;
}

std::string operator_toml(const OperatorPlan& plan) {
    if (!plan.is_active()) return "";
    return fmt::format("\n[operator]\nevery = \"{}ms\"\noperations = [\"{}\"]\n",
                       plan.every_ns / 1'000'000, fmt::join(operation_names(plan), "\", \""));
}

}  // namespace walrus::harness
