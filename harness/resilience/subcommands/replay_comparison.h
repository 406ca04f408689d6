// Compares the runs of a replay with those that its bundle recorded.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "harness/resilience/proof_bundle.h"

namespace walrus::harness {

class ReplayComparison {
public:
    ReplayComparison(const ProofResult& recorded, const ProofResult& replayed);

    // Returns true if a system had a violation, and now has another outcome.
    bool misses_violation() const;
    // Returns one line for each system.
    std::string text() const;
    nlohmann::json json() const;

private:
    struct System {
        std::string name;
        std::string recorded;
        std::string replayed;
        bool was_violation = false;
        bool is_same = false;
    };

    std::vector<System> systems_;
};

}  // namespace walrus::harness
