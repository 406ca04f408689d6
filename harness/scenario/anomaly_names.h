// The anomalies that a scenario can expect or allow.
#pragma once

#include <array>
#include <string_view>

namespace walrus::harness {

inline constexpr std::array<std::string_view, 23> kAnomalies = {"lost-write",
                                                                "duplicate",
                                                                "nonmonotonic-poll",
                                                                "corrupt",
                                                                "phantom",
                                                                "G1a",
                                                                "poll-skip",
                                                                "inconsistent-offsets",
                                                                "unseen",
                                                                "replica-divergence",
                                                                "stale-read",
                                                                "G1b",
                                                                "half-transaction",
                                                                "redelivery",
                                                                "unfinished",
                                                                "wrong-key",
                                                                "wrong-header",
                                                                "wrong-timestamp",
                                                                "lost-commit",
                                                                "phantom-commit",
                                                                "lost-output",
                                                                "duplicate-output",
                                                                "wrong-topic-state"};

}  // namespace walrus::harness
