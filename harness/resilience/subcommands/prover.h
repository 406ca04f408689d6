// The harness's proving half for the command line (harness/cli/prover.h).
#pragma once

#include <memory>

#include "harness/cli/prover.h"

namespace walrus::harness {

std::unique_ptr<Prover> make_prover();

}  // namespace walrus::harness
