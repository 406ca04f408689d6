#include "harness/report/client_bound.h"

#include <fmt/format.h>

#include <utility>

#include "harness/driver/in_short.h"
#include "harness/workload/client_limit.h"

namespace walrus::harness {

std::string usual_client_limit(const SystemResult& system) {
    std::string evidence;
    std::size_t measured = 0;
    std::size_t limited = 0;
    for (const Repetition& repetition : system.repetitions) {
        if (!repetition.measured()) continue;
        ++measured;
        std::string limit = client_limit_of(repetition.write, repetition.read);
        if (limit.empty()) continue;
        ++limited;
        evidence = std::move(limit);
    }
    if (limited == 0 || 2 * limited < measured) return "";
    return fmt::format(
        "{}. The system may be faster. Use more clients, and give them idle CPUs or other hosts",
        evidence);
}

std::string client_bottleneck_of(const SystemResult& system) {
    for (const Repetition& repetition : system.repetitions) {
        const auto found = repetition.write.counters.find(kClientBottleneck);
        if (repetition.measured() && found != repetition.write.counters.end()) return found->second;
    }
    return usual_client_limit(system);
}

}  // namespace walrus::harness
