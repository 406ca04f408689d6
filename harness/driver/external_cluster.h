// Support for running against an external cluster, which is one that the harness did not start.
//
// The harness deletes only the topics that it created.  A driver records each name in the job's
// directory before it sends the create request, so the record is complete even if the process is
// killed.  System::delete_topics() deletes exactly the recorded names.
#pragma once

#include <string>
#include <vector>

#include "harness/driver/driver.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// Returns the bootstrap address of the external cluster that a scenario's `settings` name, or ""
// if the harness starts the system itself.
std::string external_address(const Settings& settings);

// Returns the topics that are recorded in `directory`, or an empty list if there is no record.
Result<std::vector<std::string>> recorded_topics(const std::string& directory);

// Atomically replaces the record in `directory` with `topics`.
Status record_topics(const std::string& directory, const std::vector<std::string>& topics);

// The same two functions for consumer groups.
Result<std::vector<std::string>> recorded_groups(const std::string& directory);
Status record_groups(const std::string& directory, const std::vector<std::string>& groups);

}  // namespace walrus::harness
