// The mutation matrix: which deliberate defect of a server was caught by which scenario, and as
// what.  A scenario counts when its [check] names the defective system (expect_of): that one must
// show exactly the anomalies that are expected of it, and every other system of the scenario, its
// controls, none.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "harness/cli/prover.h"
#include "harness/resilience/proof_bundle.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

// True: it is a scenario of the matrix.
bool is_mutant_scenario(const ResilienceScenario& scenario);
MatrixRow matrix_row(const ResilienceScenario& scenario, const ProofResult& result,
                     const std::string& bundle);

std::string matrix_text(const std::vector<MatrixRow>& rows);
nlohmann::json matrix_json(const std::vector<MatrixRow>& rows);
// A page of its own, with links to the bundles as seen from `directory`.
std::string matrix_page(const std::vector<MatrixRow>& rows, const std::string& directory);

}  // namespace walrus::harness
