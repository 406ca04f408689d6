#include "harness/scenario/scenario_steps.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/toml_document.h"

namespace walrus::harness {
namespace {

// Returns true if the step starts relative to another step, which it names.
bool refers_to_step(const toml::table& step, const toml::array& steps) {
    return std::ranges::any_of(steps, [&](const toml::node& other) {
        const std::string name = (*other.as_table())["name"].value_or(std::string());
        if (name.empty() || &other == &step) return false;
        for (const auto& [key, value] : step)
            if (key.str() != "kind" && key.str() != "target" &&
                value.value_or(std::string()) == name)
                return true;
        return false;
    });
}

std::string milliseconds_text(std::uint64_t ns) {
    return fmt::format("{}ms", (ns + 999'999) / 1'000'000);
}

// A step without a time of its own, or with after_acks, waits for the steps before it.  This
// function keeps such a step from moving closer to the others when a step before it is removed.
// It never adds the key `at`, because that would let the step overlap the one before it.
void keep_distances(const ResilienceScenario& scenario, const std::vector<bool>& is_kept,
                    toml::array& steps) {
    // A longer pause would apply to each repetition.
    if (std::ranges::any_of(scenario.faults, [](const FaultPlan& plan) { return plan.times > 1; }))
        return;
    std::uint64_t free_ns = 0;       // When all steps so far have ended.
    std::uint64_t kept_free_ns = 0;  // When the remaining steps so far have ended.
    std::uint64_t saved_ns = 0;      // How much earlier the first remaining step starts now.
    std::uint64_t latest_at_ns = 0;
    const FaultPlan* previous = nullptr;
    const auto position = [&](const FaultPlan* plan) {
        return static_cast<std::size_t>(plan - scenario.faults.data());
    };
    for (const DueFault& due : due_faults(scenario)) {
        toml::table& step = *steps[position(due.plan)].as_table();
        if (refers_to_step(step, steps)) continue;
        const bool waits = !step.contains("at") || due.plan->after_acks > 0;
        const std::uint64_t start_ns = waits ? std::max(free_ns, due.at_ns) : due.at_ns;
        const std::uint64_t end_ns = start_ns + due.plan->duration_ns + due.plan->settle_ns;
        free_ns = std::max(free_ns, end_ns);
        if (!is_kept[position(due.plan)]) continue;
        if (previous == nullptr) {
            saved_ns = start_ns - due.at_ns;
        } else if (start_ns > std::max(kept_free_ns, due.at_ns) && !previous->lasts) {
            steps[position(previous)].as_table()->insert_or_assign(
                "settle", milliseconds_text(previous->settle_ns + start_ns - kept_free_ns));
        }
        // Only a step that starts at its own time moves, so that the order by `at` stays.
        if (previous != nullptr && saved_ns > 0 && start_ns == due.at_ns &&
            due.at_ns > saved_ns + latest_at_ns) {
            latest_at_ns = due.at_ns - saved_ns;
            step.insert_or_assign("at", milliseconds_text(latest_at_ns));
        } else {
            latest_at_ns = due.at_ns;
        }
        kept_free_ns = std::max(kept_free_ns, end_ns);
        previous = due.plan;
    }
}

// Returns the position of the step during which this one runs, or else its own position.
std::size_t outer_step(const std::vector<FaultPlan>& plans, std::size_t step) {
    if (plans[step].during.empty()) return step;
    return static_cast<std::size_t>(std::ranges::find(plans, plans[step].during, &FaultPlan::name) -
                                    plans.begin());
}

// Removes the key `during` from a step, and gives it the start of the outermost step around it.
// Returns the position of that step.
std::size_t detach_step(const std::vector<FaultPlan>& plans, std::size_t step, toml::table& table) {
    std::size_t outermost = step;
    std::uint64_t at_ns = plans[step].at_ns;
    while (!plans[outermost].during.empty()) {
        outermost = outer_step(plans, outermost);
        at_ns += plans[outermost].at_ns;
    }
    table.erase("during");
    table.erase("at");
    if (plans[outermost].has_at) table.insert("at", milliseconds_text(at_ns));
    if (plans[outermost].after_acks > 0)
        table.insert("after_acks", static_cast<std::int64_t>(plans[outermost].after_acks));
    return outermost;
}

}  // namespace

Result<ScenarioSteps> ScenarioSteps::parse(std::string text, const std::string& path) {
    const auto scenario = parse_resilience(text, path);
    const auto root = scenario ? parse_toml(text, path, {}) : scenario.error();
    if (!root) return root.error();
    ScenarioSteps steps;
    steps.text_ = std::move(text);
    steps.step_count_ = scenario->faults.size();
    for (std::size_t i = 0; i < steps.step_count_; ++i) {
        const std::string kind(fault_name(scenario->faults[i].kind));
        steps.parts_.push_back(
            {fmt::format("step {} ({})", i + 1, (*root)["fault"][i]["name"].value_or(kind)), kind});
        if (scenario->faults[i].times > 1) steps.repeated_.push_back(i);
        if (!scenario->faults[i].during.empty()) steps.nested_.push_back(i);
    }
    for (const std::size_t step : steps.repeated_)
        steps.parts_.push_back({"the repetitions of " + steps.parts_[step].label, "times"});
    for (const std::size_t step : steps.nested_)
        steps.parts_.push_back({"the key during of " + steps.parts_[step].label, "during"});
    for (const char* table : {"operator", "churn"}) {
        if (!root->contains(table)) continue;
        steps.tables_.emplace_back(table);
        steps.parts_.push_back({fmt::format("[{}]", table), table});
    }
    steps.scenario_ = *scenario;
    return steps;
}

std::string ScenarioSteps::text_with(const std::vector<std::size_t>& kept) const {
    const auto keeps = [&](std::size_t part) { return std::ranges::count(kept, part) > 0; };
    toml::table root = parse_toml(text_, "", {}).value_or(toml::table());
    for (std::size_t i = 0; i < tables_.size(); ++i)
        if (!keeps(parts_.size() - tables_.size() + i)) root.erase(tables_[i]);
    toml::array* steps = root["fault"].as_array();
    if (steps == nullptr) return document_text(root);
    for (std::size_t i = 0; i < repeated_.size(); ++i) {
        if (keeps(step_count_ + i)) continue;
        for (const char* key : {"times", "every"}) (*steps)[repeated_[i]].as_table()->erase(key);
    }
    // A step that loses its `during` moves to the position after the step that was around it.
    std::vector<std::pair<std::size_t, bool>> ranks;
    ranks.reserve(step_count_);
    for (std::size_t step = 0; step < step_count_; ++step) ranks.emplace_back(step, false);
    for (std::size_t i = 0; i < nested_.size(); ++i) {
        const std::size_t step = nested_[i];
        const bool stays_nested =
            keeps(step_count_ + repeated_.size() + i) && keeps(outer_step(scenario_.faults, step));
        if (keeps(step) && !stays_nested)
            ranks[step] = {detach_step(scenario_.faults, step, *(*steps)[step].as_table()), true};
    }
    std::vector<std::size_t> order(step_count_);
    std::iota(order.begin(), order.end(), 0);
    std::ranges::stable_sort(order, {}, [&](std::size_t step) { return ranks[step]; });
    toml::array ordered;
    std::vector<bool> is_kept;
    for (const std::size_t step : order) {
        ordered.push_back(std::move(*(*steps)[step].as_table()));
        is_kept.push_back(keeps(step));
    }
    *steps = std::move(ordered);
    if (const auto changed = parse_resilience(document_text(root), scenario_.path))
        keep_distances(*changed, is_kept, *steps);
    for (std::size_t step = step_count_; step-- > 0;)
        if (!is_kept[step]) steps->erase(steps->begin() + static_cast<std::ptrdiff_t>(step));
    if (steps->empty()) root.erase("fault");
    return document_text(root);
}

}  // namespace walrus::harness
