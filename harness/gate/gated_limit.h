// Checks the `expect` limits of a row in each pair of the gate.  This code is pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace walrus::harness {

struct Reading;
struct Row;

enum class LimitVerdict { kMet, kMissed, kInconclusive };

struct GatedLimit {
    std::string expectation = {};  // As the user wrote it.
    std::uint32_t pairs = 0;
    std::uint32_t base_misses = 0;
    std::uint32_t head_misses = 0;
    std::string last_miss = {};  // The head's value, with its unit.

    // The limit is missed if the head misses it in three quarters of at least three pairs.  It is
    // met if the head meets it in most pairs, and about as often as the base.
    LimitVerdict verdict() const;
    // Returns "met", "missed" or "inconclusive".
    std::string verdict_text() const;
    // Returns the verdict with its evidence.
    std::string text() const;
};

// Adds one pair to the limits of the row and its steps.  `limits` is empty before the first pair.
void check_limits(const Row& row, const Reading& base, const Reading& head,
                  std::vector<GatedLimit>& limits);

}  // namespace walrus::harness
