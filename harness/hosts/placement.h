// Puts the nodes of a system on the hosts of a hosts file.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "harness/driver/node_place.h"

namespace walrus::harness {

// Connects to the first `nodes` hosts of the file, and returns a place on each.  `directory` is the
// absolute path of the job's local directory.  The calling thread must outlive the nodes.
Result<std::vector<NodePlace>> place_on_hosts(const std::string& hosts_file, std::uint32_t nodes,
                                              const std::string& directory);

// Fails if the connection to a host was lost at any time.  Local places are ignored.
Status check_hosts_intact(std::span<const NodePlace> places);

// Removes everything of the job from its hosts.  Returns the first failure.
Status release_hosts(std::span<const NodePlace> places);

}  // namespace walrus::harness
