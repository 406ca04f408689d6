#include "harness/report/client_bound.h"

#include <fmt/format.h>

#include <utility>

#include "harness/driver/in_short.h"
#include "harness/workload/client_limit.h"
#include "harness/workload/window_limit.h"

namespace walrus::harness {
namespace {

// Returns the evidence and advice if a client's window or CPU limited the repetition, or "".
std::string limit_with_advice(const Repetition& repetition) {
    const auto window = repetition.write.counters.find(kWindowLimit);
    if (window != repetition.write.counters.end()) return window->second;
    const std::string evidence = client_limit_of(repetition.write, repetition.read);
    if (evidence.empty()) return "";
    return fmt::format(
        "{}. The system may be faster. Use more clients, and give them idle CPUs or other hosts",
        evidence);
}

}  // namespace

std::string usual_client_limit(const SystemResult& system) {
    std::string evidence;
    std::size_t measured = 0;
    std::size_t limited = 0;
    for (const Repetition& repetition : system.repetitions) {
        if (!repetition.measured()) continue;
        ++measured;
        std::string limit = limit_with_advice(repetition);
        if (limit.empty()) continue;
        ++limited;
        evidence = std::move(limit);
    }
    return 2 * limited < measured ? "" : evidence;
}

std::string client_bottleneck_of(const SystemResult& system) {
    for (const Repetition& repetition : system.repetitions) {
        const auto found = repetition.write.counters.find(kClientBottleneck);
        if (repetition.measured() && found != repetition.write.counters.end()) return found->second;
    }
    return usual_client_limit(system);
}

}  // namespace walrus::harness
