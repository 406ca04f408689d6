// GeneratorPool: several load generators that act as one.
#pragma once

#include <memory>
#include <vector>

#include "harness/streams/load_generator.h"

namespace walrus::harness {

// Returns a generator that divides the clients among `members` and merges their results.
std::unique_ptr<LoadGenerator> make_generator_pool(
    std::vector<std::unique_ptr<LoadGenerator>> members);

}  // namespace walrus::harness
