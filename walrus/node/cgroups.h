// Finds the control groups whose limits apply to this process.
#pragma once

#include <string>
#include <vector>

namespace walrus::node {

struct Cgroup {
    std::string directory;
    bool is_v2 = false;
};

// Returns the process's cgroup and its visible ancestors, in the v2 hierarchy and in the v1
// hierarchy of `controller`.  `root` is prepended to all paths.
std::vector<Cgroup> find_cgroups(const std::string& controller, const std::string& root);

}  // namespace walrus::node
