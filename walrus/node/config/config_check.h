// What no setting can tell of itself: whether they fit together.
#pragma once

#include <string>
#include <vector>

#include "walrus/node/config/config.h"

namespace walrus::node {

// A line for each problem, with the names of the settings.
std::vector<std::string> problems_of(const Config& config);

}  // namespace walrus::node
