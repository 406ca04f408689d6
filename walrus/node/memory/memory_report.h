// Shows the memory budget in /metrics and in /v1/node.
#pragma once

#include <nlohmann/json_fwd.hpp>

namespace walrus::node {

struct AdminSource;
class Exposition;

void add_memory_metrics(const AdminSource& source, Exposition& out);
// Returns null if the source has no memory manager.
nlohmann::ordered_json memory_json(const AdminSource& source);

}  // namespace walrus::node
