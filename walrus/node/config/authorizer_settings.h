// The settings of Kafka's authorizer.
#pragma once

#include "walrus/node/config/config.h"

namespace walrus::node {

std::vector<Setting> authorizer_settings();

}  // namespace walrus::node
