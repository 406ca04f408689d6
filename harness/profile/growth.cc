#include "harness/profile/growth.h"

#include <algorithm>
#include <cmath>
#include <functional>

namespace walrus::harness {

std::vector<GrownFunction> grown_functions(const Profile& base, const Profile& head) {
    constexpr std::size_t kMaxFunctions = 10;
    constexpr double kStandardErrors = 4;  // A profile has hundreds of functions.
    constexpr double kMinShare = 0.02;
    std::vector<GrownFunction> grown;
    if (base.work <= 0 || head.work <= 0) return grown;
    const double min_growth_ns = kMinShare * base.ns_per_unit(total_samples(base.stacks));
    SamplesByFunction of_base = self_samples(base.stacks);
    for (const auto& [frame, after] : self_samples(head.stacks)) {
        SelfSamples& before = of_base[frame];
        GrownFunction function{.frame = frame,
                               .caller = "",
                               .base_ns = base.ns_per_unit(before.samples),
                               .head_ns = head.ns_per_unit(after.samples)};
        // A count of samples has a Poisson distribution.  No sample is as uncertain as one.
        const double error_ns =
            std::sqrt(std::max(function.base_ns, base.ns_per_unit(1)) * base.ns_per_unit(1) +
                      function.head_ns * head.ns_per_unit(1));
        if (function.growth_ns() <= std::max(min_growth_ns, kStandardErrors * error_ns)) continue;
        const auto growth_under = [&](const auto& caller) {
            return head.ns_per_unit(caller.second) - base.ns_per_unit(before.callers[caller.first]);
        };
        function.caller = std::ranges::max_element(after.callers, {}, growth_under)->first;
        grown.push_back(std::move(function));
    }
    std::ranges::stable_sort(grown, std::greater(), &GrownFunction::growth_ns);
    grown.resize(std::min(grown.size(), kMaxFunctions));
    return grown;
}

}  // namespace walrus::harness
