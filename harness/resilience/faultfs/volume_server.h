// The part of walrus-faultfs that backs a Volume (volume.h).
#pragma once

#include <string>

#include "walrus/base/result.h"

namespace walrus::harness {

// Mounts a throttled view of the file `image` over that file, in a new mount namespace, and prints
// "ready".  Returns when the view is no longer used.  Once the standard input is closed, the limits
// end, and the process exits after 30 s at the latest.
Status serve_volume(const std::string& image, const std::string& throttle_path);

}  // namespace walrus::harness
