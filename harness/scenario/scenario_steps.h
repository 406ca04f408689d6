// Removes parts of a fault injection scenario, for shrinking.  The functions work on the TOML
// tables, so they keep the keys that they do not know.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "harness/scenario/resilience.h"

namespace walrus::harness {

class ScenarioSteps {
public:
    // A [[fault]] table, the repetitions or the key `during` of one, or the table [operator] or
    // [churn].
    struct Part {
        std::string label;  // For example "step 3 (kill)".
        std::string group;  // Parts of the same kind have the same group.
    };

    // `text` is a resolved scenario (saved_scenario.h).  Fails if it is not valid.
    static Result<ScenarioSteps> parse(std::string text, const std::string& path);

    const std::vector<Part>& parts() const { return parts_; }

    // Returns the scenario with only the parts at these positions.  The planned times between the
    // remaining steps stay the same.  A step loses its `during` if the step that it names is
    // removed.
    std::string text_with(const std::vector<std::size_t>& kept) const;

private:
    std::string text_;
    std::vector<Part> parts_;  // The steps come first, in the order of their tables.
    std::size_t step_count_ = 0;
    std::vector<std::size_t> repeated_;  // The steps whose repetitions are the next parts.
    std::vector<std::size_t> nested_;    // The steps whose keys `during` are the next parts.
    std::vector<std::string> tables_;    // The names of the tables that are the last parts.
    ResilienceScenario scenario_;
};

}  // namespace walrus::harness
