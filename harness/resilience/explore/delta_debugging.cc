#include "harness/resilience/explore/delta_debugging.h"

#include <algorithm>
#include <numeric>
#include <set>

namespace walrus::harness {

PartPositions minimize_parts(const std::vector<std::string>& groups,
                             const std::function<bool(const PartPositions& kept,
                                                      const PartPositions& removed)>& still_fails) {
    PartPositions kept(groups.size());
    std::iota(kept.begin(), kept.end(), 0);
    const auto try_without = [&](const auto& is_removed) {
        PartPositions candidate;
        PartPositions removed;
        for (std::size_t i = 0; i < kept.size(); ++i)
            (is_removed(i) ? removed : candidate).push_back(kept[i]);
        if (removed.empty() || !still_fails(candidate, removed)) return false;
        kept = std::move(candidate);
        return true;
    };
    // A run takes many seconds, so the removals that are most likely to succeed come first.
    try_without([](std::size_t) { return true; });
    for (const std::string& group : std::set(groups.begin(), groups.end()))
        try_without([&](std::size_t i) { return groups[kept[i]] == group; });
    const auto try_chunks = [&](std::size_t size) {
        const std::size_t before = kept.size();
        for (std::size_t begin = 0; begin < kept.size();) {
            if (!try_without([&](std::size_t i) { return i >= begin && i < begin + size; }))
                begin += size;
        }
        return kept.size() < before;
    };
    for (std::size_t size = kept.size() / 2; size > 1; size /= 2) try_chunks(size);
    // A part can become removable when a later part that refers to it is gone.
    for (bool has_shrunk = true; has_shrunk;) has_shrunk = try_chunks(1);
    return kept;
}

}  // namespace walrus::harness
