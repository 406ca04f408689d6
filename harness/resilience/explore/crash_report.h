// The result of a crash point search, as text, as a page and as an exit code.
#pragma once

#include <string>

#include "harness/cli/commands.h"
#include "harness/resilience/crash_points/crash_search.h"

namespace walrus::harness {

// Returns a sentence such as "store cannot start when a crash tears or reorders writes to log".
std::string finding_title(const std::string& system, const CrashFinding& finding);
std::string crash_report_text(const std::string& system, const CrashSearchResult& result);
std::string crash_replay_text(const std::string& system, const CrashSearchResult& result);
// `setting` names the durability class, the disk model and the seed.
std::string crash_report_page(const std::string& system, const std::string& setting,
                              const CrashSearchResult& result);
// A search without findings passes only if it has tried every kind of state.
ExitCode crash_exit_code(const CrashSearchResult& result);

}  // namespace walrus::harness
