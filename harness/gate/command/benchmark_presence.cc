#include "harness/gate/command/benchmark_presence.h"

#include <fmt/format.h>

namespace walrus::harness {

void BenchmarkPresence::Runs::add(const BenchmarkFigure* figure) {
    if (figure == nullptr) return;
    if (figure->error.empty()) {
        ++results;
    } else {
        error = figure->error;
    }
}

std::string BenchmarkPresence::Runs::describe_gap(std::string_view build,
                                                  std::uint32_t pairs) const {
    return fmt::format("the {} has no result in {} of {} runs: {}", build, pairs - results, pairs,
                       error.empty() ? "the output lacks this benchmark" : error);
}

void BenchmarkPresence::add(const BenchmarkFigure* base, const BenchmarkFigure* head) {
    base_.add(base);
    head_.add(head);
}

void BenchmarkPresence::judge(std::uint32_t pairs, const Accepted* removal, GatedRow& row) const {
    if (base_.results == pairs && head_.results == pairs) return;
    if (row.outcome.verdict == GateVerdict::kRegressed) return;
    row.outcome.verdict = GateVerdict::kInconclusive;
    const bool is_new = base_.results == 0 && base_.error.empty();
    if (head_.results == 0 && removal != nullptr) {
        row.left_out =
            "only the base has this benchmark; its removal is accepted: " + removal->reason;
        row.required = false;
    } else if (is_new && head_.results == pairs) {
        row.left_out = "only the head has this benchmark";
        row.required = false;
    } else if (base_.results == pairs) {
        row.failed = head_.describe_gap("head", pairs);
        row.vanished = head_.results == 0;
    } else {
        row.left_out =
            is_new ? head_.describe_gap("head", pairs) : base_.describe_gap("base", pairs);
    }
}

}  // namespace walrus::harness
