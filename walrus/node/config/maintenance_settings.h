// The settings of a cluster's background work: repair, scrubbing, balancing and version changes.
#pragma once

#include <vector>

#include "walrus/node/config/config.h"

namespace walrus::node {

std::vector<Setting> maintenance_settings();

}  // namespace walrus::node
