// Profile: where one system spent CPU time in one row, and its files in a bundle.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/profile/stacks.h"
#include "walrus/base/result.h"

namespace walrus::harness {

struct Profile {
    std::string row;
    std::string system;           // In a gate, it is "base" or "head".
    std::string unit = "record";  // The unit of `work`: "record", "run" or "operation".
    double work = 0;
    std::uint64_t window_ns = 0;  // The length of all recorded windows.
    std::uint64_t period_ns = 0;  // The CPU time that one sample stands for.
    bool has_kernel = false;      // If it is false, CPU time in the kernel was not sampled.
    std::string error = {};       // Why there are no stacks, or "".
    std::vector<std::string> notes = {};
    FoldedStacks stacks = {};

    // Returns the CPU time of `samples` for one unit of work.
    double ns_per_unit(std::uint64_t samples) const {
        return work > 0 ? static_cast<double>(samples) * static_cast<double>(period_ns) / work : 0;
    }
};

// Returns the path of the stacks of the `index`-th profile, relative to the bundle.
std::string folded_path(std::size_t index, const Profile& profile);

// Fails with the first error among the profiles.
Status check_all_recorded(const std::vector<Profile>& profiles);

// Writes profile/profile.json and the folded stacks below `bundle`.  Replaces earlier profiles.
Status save_profiles(const std::string& bundle, const std::vector<Profile>& profiles);
// Returns no profiles if the bundle has none.  Fails if a file is missing or malformed.
Result<std::vector<Profile>> load_profiles(const std::string& bundle);

}  // namespace walrus::harness
