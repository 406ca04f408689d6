// Asks an external cluster about a topic before a scenario is written for it.
#pragma once

#include <string>

#include "harness/driver/streams.h"
#include "harness/scenario/scenario.h"

namespace walrus::harness {

// Runs Streams::inspect() in a child process of the program `executable`.  If `topic` is empty, the
// child creates a topic with the cluster's defaults and deletes it again.
Result<TopicFacts> inspect_cluster(const std::string& executable, const SystemSpec& system,
                                   const std::string& topic);

}  // namespace walrus::harness
