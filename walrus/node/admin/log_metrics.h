// What /metrics says of the logs under a broker.
#pragma once

#include <vector>

#include "walrus/broker/counters.h"

namespace walrus::node {

class Exposition;

void add_logs(const std::vector<broker::LogStats>& logs, Exposition& out);

}  // namespace walrus::node
