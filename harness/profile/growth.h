// Finds the functions that need more CPU time for the same work.  This code is pure.
#pragma once

#include <string>
#include <vector>

#include "harness/profile/profile.h"

namespace walrus::harness {

// The CPU time in a function itself, without its callees, for one unit of work.
struct GrownFunction {
    std::string frame;
    std::string caller;  // The caller under which it grew most, or "".
    double base_ns = 0;
    double head_ns = 0;

    double growth_ns() const { return head_ns - base_ns; }
};

// Returns at most ten functions, the largest growth first.  A growth counts if it exceeds both the
// sampling error and a fiftieth of the base's whole CPU time.
std::vector<GrownFunction> grown_functions(const Profile& base, const Profile& head);

}  // namespace walrus::harness
