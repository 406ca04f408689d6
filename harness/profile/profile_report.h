// What reports say about profiles.  Everything follows from the files that profile.h saves.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "harness/profile/profile.h"
#include "harness/report/appendix.h"

namespace walrus::harness {

// Returns the section of a benchmark's report with the flame graphs and the top functions.  It is
// empty if there are no profiles.
ReportAppendix profile_appendix(const std::vector<Profile>& profiles);
// Returns that section for the profiles of a bundle.  Fails as load_profiles() does.
Result<ReportAppendix> read_profile_appendix(const std::string& bundle);

// Both sides of one row of a gate.
struct ProfilePair {
    Profile base;
    Profile head;
    bool has_regressed = false;  // The gate's verdict on the row.
};

// Returns the functions that grew.  The HTML is a whole page, with the flame graphs of both sides.
ReportAppendix growth_report(const std::vector<ProfilePair>& pairs);
// Returns the same as a list, for gate.json.  It refers to the files of base and head in turn.
nlohmann::json growth_json(const std::vector<ProfilePair>& pairs);

}  // namespace walrus::harness
