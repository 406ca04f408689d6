// The table of lost records by system and fault, for scenarios that have a `fault_title`.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "harness/cli/prover.h"
#include "harness/resilience/proof_bundle.h"

namespace walrus::harness {

// Returns one cell for each system of the scenario, or none if it has no `fault_title`.
std::vector<LossCell> loss_cells(const ResilienceScenario& scenario, const ProofResult& result);

// Each fault has its own section, which lists the systems that ran under it in the order given.
std::string loss_table_text(const std::vector<LossCell>& cells);
// Returns a complete SVG document that needs no style sheet.
std::string loss_table_svg(const std::vector<LossCell>& cells);
nlohmann::json loss_table_json(const std::vector<LossCell>& cells);

}  // namespace walrus::harness
