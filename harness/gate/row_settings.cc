#include "harness/gate/row_settings.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "harness/gate/gate_words.h"

namespace walrus::harness {
namespace {

ThresholdTarget target_of(const GatedRow& row) {
    ThresholdTarget target{.names = {row.name, row.id}, .is_tail = row.is_tail};
    target.names.insert(target.names.end(), row.benchmarks.begin(), row.benchmarks.end());
    return target;
}

ThresholdTarget target_of(const CountedProgram& program, const CountedCost& cost) {
    return {.names = {cost_title(program, cost), cost.id}};
}

}  // namespace

void apply_threshold(GatedRow& row, const GateOptions& options, std::optional<Accepted> accepted,
                     std::vector<std::string>& notes) {
    set_threshold(row, options.thresholds.of_row(target_of(row)), std::move(accepted), notes);
    if (options.focus) row.bar = options.focus->threshold;
}

void apply_exclusion(GatedRow& row, const GateOptions& options) {
    row.excluded = options.focus ? row.id != options.focus->id
                                 : options.thresholds.is_excluded(target_of(row));
    if (!row.excluded) return;
    row.left_out = "excluded";
    row.failed.clear();
    row.required = false;
}

void apply_cost_settings(const CountedProgram& program, CountedCost& cost,
                         const GateOptions& options) {
    const ThresholdTarget target = target_of(program, cost);
    cost.limit = options.focus ? 1 / (1 - options.focus->threshold) - 1
                               : options.thresholds.of_cost(target, options.cost_limit);
    cost.excluded =
        options.focus ? cost.id != options.focus->id : options.thresholds.is_excluded(target);
    if (cost.accepted) cost.limit = raise_threshold(cost.limit, *cost.accepted, true);
}

void note_unused_settings(const GateSubject& subject, const GateOptions& options,
                          GateResult& result) {
    std::set<std::string> ids;
    std::vector<ThresholdTarget> targets;
    for (const GatedRow& row : result.rows) {
        ids.insert(row.id);
        targets.push_back(target_of(row));
    }
    for (const CountedProgram& program : result.programs) {
        for (const CountedCost& cost : program.costs) {
            ids.insert(cost.id);
            targets.push_back(target_of(program, cost));
        }
    }
    for (const Accepted& accepted : subject.accepted.rows) {
        if (ids.contains(accepted.row)) continue;
        result.notes.push_back(fmt::format(
            "Perf-Accept: {}: the scenario has no such row, so the line is ignored", accepted.row));
    }
    if (options.focus) return;
    for (std::string& message : options.thresholds.unused_patterns(targets))
        result.add_doubt(std::move(message));
}

}  // namespace walrus::harness
