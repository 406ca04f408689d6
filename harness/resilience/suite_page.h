// The one page that summarises several resilience scenarios.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "harness/cli/prover.h"
#include "harness/resilience/proof_bundle.h"

namespace walrus::harness {

struct SuitePage {
    std::string directory;  // The links to the bundles are relative to it.
    std::string title = "Resilience scenarios";
    std::vector<SuiteRow> rows = {};
    std::size_t not_started = 0;      // Scenarios that a signal kept from starting.
    bool has_outage_picture = false;  // The directory holds availability.svg.
};

// Returns one row for each system of the scenario, including the skipped ones.
std::vector<SuiteRow> suite_rows(const ProofResult& result, const std::string& bundle);

// Returns the page, with the most alarming rows first.
std::string render_suite_page(SuitePage suite);

}  // namespace walrus::harness
