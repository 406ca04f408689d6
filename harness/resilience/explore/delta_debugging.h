// Finds a small set of parts that still fails.  This code is pure.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

namespace walrus::harness {

using PartPositions = std::vector<std::size_t>;

// Removes parts for as long as `still_fails` returns true for what remains, and returns the rest.
// `groups` has the kind of each part.  Each part of the result was tried alone for removal from
// the result.  `still_fails` also gets the removed parts, and can get the same candidate again.
PartPositions minimize_parts(const std::vector<std::string>& groups,
                             const std::function<bool(const PartPositions& kept,
                                                      const PartPositions& removed)>& still_fails);

}  // namespace walrus::harness
