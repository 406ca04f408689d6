// The settings of the server log.
#pragma once

#include <vector>

#include "walrus/node/config/config.h"

namespace walrus::node {

std::vector<Setting> logging_settings();

}  // namespace walrus::node
