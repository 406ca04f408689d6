// Repairs a recording of perf so that DWARF unwinding works in shared libraries.
//
// perf keeps the mappings of a process across exec, and takes the lowest mapping of a library for
// its base address.  With address space randomisation, that is the mapping of the previous program
// about half of the time.  Every stack of that process then ends at its first frame in the library.
#pragma once

#include <string>

#include "walrus/base/result.h"

namespace walrus::harness {

// Hides each mapping that an exec later replaces, whether the process made or inherited it.  `path`
// is a perf.data file.  A file of an unknown format stays as it is.
Status hide_stale_mappings(const std::string& path);

}  // namespace walrus::harness
