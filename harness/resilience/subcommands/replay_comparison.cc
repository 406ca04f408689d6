#include "harness/resilience/subcommands/replay_comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "harness/resilience/explore/failure_signature.h"
#include "harness/resilience/run_headline.h"

namespace walrus::harness {

ReplayComparison::ReplayComparison(const ProofResult& recorded, const ProofResult& replayed) {
    const auto describe = [](const ProofRun& run) {
        return is_judged(run) ? FailureSignature(run.judgement).text() : "setup failed";
    };
    for (const ProofRun& before : recorded.runs) {
        const auto now = std::ranges::find(replayed.runs, before.system, &ProofRun::system);
        if (now == replayed.runs.end()) continue;
        const FailureSignature signature(before.judgement);
        systems_.push_back(
            {.name = before.system,
             .recorded = describe(before),
             .replayed = describe(*now),
             .was_violation = signature.is_violation(),
             .is_same = is_judged(before) == is_judged(*now) && signature.matches(now->judgement)});
    }
}

bool ReplayComparison::misses_violation() const {
    return std::ranges::any_of(
        systems_, [](const System& each) { return each.was_violation && !each.is_same; });
}

std::string ReplayComparison::text() const {
    std::string text;
    for (const System& each : systems_) {
        if (each.is_same) {
            text += fmt::format("{}: the outcome is the same as recorded: {}.\n", each.name,
                                each.recorded);
            continue;
        }
        text += fmt::format("{}: the outcome differs. Recorded: {}. Now: {}.\n", each.name,
                            each.recorded, each.replayed);
        if (each.replayed == "setup failed") {
            text +=
                "If its commands need files that they do not name, pass --files with their "
                "directory.\n";
        } else if (each.was_violation && each.replayed == "passed") {
            text +=
                "A seed does not fix the timing of processes, so one pass does not show that the "
                "failure is gone.\n";
        }
    }
    return text;
}

nlohmann::json ReplayComparison::json() const {
    nlohmann::json systems = nlohmann::json::array();
    for (const System& each : systems_) {
        systems.push_back({{"system", each.name},
                           {"recorded", each.recorded},
                           {"replayed", each.replayed},
                           {"same", each.is_same}});
    }
    return systems;
}

}  // namespace walrus::harness
