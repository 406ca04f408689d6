// Coverage marks count rare branches, so that a simulation can show which ones it has reached.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <string_view>

namespace walrus {

// Returns the count of every mark in the program, including the marks that were never reached.  The
// names are registered before main(), and only the counts change afterwards.
inline std::map<std::string_view, std::atomic<std::uint64_t>>& coverage_marks() {
    static auto* const kMarks = new std::map<std::string_view, std::atomic<std::uint64_t>>();
    return *kMarks;  // It is never destroyed, because other threads may outlast main().
}

template <std::size_t Size>
struct MarkName {
    constexpr MarkName(const char (&literal)[Size]) { std::ranges::copy(literal, text.begin()); }
    std::array<char, Size> text = {};
};

template <MarkName Name>
inline std::atomic<std::uint64_t>& mark_count = coverage_marks()[Name.text.data()];

// Counts a visit to a rare branch, as in reached<"a move is cancelled">().  It is thread-safe.
template <MarkName Name>
void reached() {
    mark_count<Name>.fetch_add(1, std::memory_order_relaxed);
}

}  // namespace walrus
