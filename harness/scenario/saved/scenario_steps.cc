#include "harness/scenario/scenario_steps.h"

#include <fmt/format.h>

#include <algorithm>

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
    }
    for (const std::size_t step : steps.repeated_)
        steps.parts_.push_back({"the repetitions of " + steps.parts_[step].label, "times"});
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
        if (!keeps(step_count_ + repeated_.size() + i)) root.erase(tables_[i]);
    toml::array* steps = root["fault"].as_array();
    if (steps == nullptr) return document_text(root);
    for (std::size_t i = 0; i < repeated_.size(); ++i) {
        if (keeps(step_count_ + i)) continue;
        for (const char* key : {"times", "every"}) (*steps)[repeated_[i]].as_table()->erase(key);
    }
    std::vector<bool> is_kept(step_count_);
    for (std::size_t step = 0; step < step_count_; ++step) is_kept[step] = keeps(step);
    keep_distances(scenario_, is_kept, *steps);
    for (std::size_t step = step_count_; step-- > 0;)
        if (!is_kept[step]) steps->erase(steps->begin() + static_cast<std::ptrdiff_t>(step));
    if (steps->empty()) root.erase("fault");
    return document_text(root);
}

}  // namespace walrus::harness
