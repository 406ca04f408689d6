// Saves a scenario so that it runs again without its command line and its directory, and loads it.
#pragma once

#include <string>
#include <vector>

#include "harness/driver/secrets.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {

// Returns the text of the task's scenario with its overrides, its seed and its driver files
// applied, and with absolute paths.  The text has only the systems that task.scenario has.  It
// still has its secrets.
Result<std::string> resolved_scenario_text(const ProofTask& task);

// Return the secrets in the scenario's settings and commands, and in the files that these name.
SecretValues secrets_of(const ProofTask& task);
SecretValues secrets_of(const Scenario& scenario);

// Writes the resolved scenario to `path` without its secrets, and copies the files that its
// commands name into the same directory (scenario_files.h).  If a file is left out, the saved
// scenario refers to the original directory instead.  `comment` is the first line of the file.
Status save_scenario(const ProofTask& task, const std::string& path, const std::string& comment);

// Copies the files that a benchmark names into its bundle, and writes the scenario with paths that
// fit the copies.  Writes nothing if the bundle's scenario.json can be replayed as it is.
Status save_benchmark_files(const Scenario& scenario, const std::string& bundle);

// Returns the overrides that complete the scenario.toml of a bundle.  Only the bundles of releases
// up to 0.6.0 need any.
Result<std::vector<Override>> recorded_overrides(const std::string& bundle);

// Returns the scenario of a benchmark's bundle.  Its paths start at `directory` unless that is
// empty.  The overrides can change only settings.
Result<Scenario> load_saved_benchmark(const std::string& bundle, const std::string& directory,
                                      const std::vector<Override>& overrides);

// Fail with the --set options to pass if a value is still masked.
Status check_secrets_supplied(const ProofTask& task);
Status check_secrets_supplied(const Scenario& scenario);

}  // namespace walrus::harness
