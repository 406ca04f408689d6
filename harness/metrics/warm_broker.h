// The definition of a warm broker, which the warm-up and the reports share.
#pragma once

namespace walrus::harness {

// A broker is still warming up while its JIT compiler threads use more than this share of its CPU
// time.
inline constexpr double kMaxWarmCompilerShare = 0.10;

}  // namespace walrus::harness
