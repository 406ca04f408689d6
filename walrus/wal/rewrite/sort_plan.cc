#include "walrus/wal/rewrite/sort_plan.h"

#include <algorithm>

#include "walrus/base/assert.h"

namespace walrus::wal {
namespace {

// Runs of this length stay where they are.  A reader fetches whole blocks, which are then at most
// twice as large as its records.
constexpr std::uint64_t kLongRun = env::kBlockSize;
// A rewrite has to join this many runs of each topic, on average, to be worth it for readers.
constexpr std::uint64_t kMinRunsPerTopic = 4;
// While dead records take less than one part in this many of the log, they are left to wait for
// their neighbours, which usually expire soon after them.
constexpr std::uint64_t kToleratedWasteDivisor = 16;
constexpr std::size_t kMostSources = 64;
// On a nearly full disk, a file is rewritten if one part in this many is deleted.
constexpr std::uint64_t kFullDiskWasteDivisor = 32;

// A topic's part of a volume.
struct Part {
    std::uint64_t bytes = 0;
    std::uint64_t live_bytes = 0;
    std::uint64_t runs = 0;  // Live ones: what a reader must go to, one by one.
    std::uint64_t live_entries = 0;
};

Part part_of(std::span<const IndexEntry> entries, Offset topic_end, std::optional<Offset> start,
             std::uint64_t bytes) {
    Part part{.bytes = bytes};
    if (!start) return part;
    for (std::size_t i = 0; i < entries.size(); ++i) {
        const Offset end = i + 1 < entries.size() ? entries[i + 1].offset : topic_end;
        if (end <= *start) continue;
        ++part.live_entries;
        const bool goes_on = i > 0 && entries[i - 1].length != 0 &&
                             entries[i].lsn <= entries[i - 1].end() + env::kBlockSize;
        part.runs += goes_on && part.live_entries > 1 ? 0 : 1;
    }
    part.live_bytes = entries.empty() ? 0 : bytes * part.live_entries / entries.size();
    return part;
}

std::uint64_t covered(std::span<const IndexEntry> entries) {
    std::uint64_t bytes = 0;
    for (const IndexEntry& entry : entries) bytes += entry.length;
    return bytes;
}

bool is_small(const VolumeUse& use, std::uint64_t file_size) {
    return use.live_bytes <= file_size / 8;
}

bool wastes_space(const VolumeUse& use) {
    // Alone: its topic will give up the rest soon.
    return use.live_bytes < use.size_bytes / (use.alone ? 8 : 2);
}

// Returns the position of the volume whose rewrite frees the most per written byte, if any.
std::optional<std::size_t> emptiest_volume(const std::vector<std::optional<VolumeUse>>& uses) {
    std::optional<std::size_t> best;
    double best_gain = 0;
    for (std::size_t i = 0; i < uses.size(); ++i) {
        const std::optional<VolumeUse>& use = uses[i];
        if (!use || use->deleted_bytes <= use->size_bytes / kFullDiskWasteDivisor) continue;
        const double gain =
            static_cast<double>(use->deleted_bytes) / static_cast<double>(use->live_bytes + 1);
        if (gain <= best_gain) continue;
        best = i;
        best_gain = gain;
    }
    return best;
}

bool has_too_much_waste(const std::vector<std::optional<VolumeUse>>& uses) {
    std::uint64_t size_bytes = 0;
    std::uint64_t wasted_bytes = 0;
    for (const std::optional<VolumeUse>& use : uses) {
        if (!use) continue;
        size_bytes += use->size_bytes;
        if (wastes_space(*use)) wasted_bytes += use->size_bytes - use->live_bytes;
    }
    return wasted_bytes > size_bytes / kToleratedWasteDivisor;
}

}  // namespace

VolumeUse use_of(const FileIndex& index, const FileIndex* before, std::uint64_t file_size,
                 const LogStart& log_start) {
    VolumeUse use;
    std::uint64_t bytes = 0;
    std::uint64_t most_live = 0;
    std::uint64_t alone_bytes = 0;
    std::uint64_t alone_live = 0;
    std::uint64_t runs = 0;
    std::uint64_t spans = 0;
    std::uint64_t live_topics = 0;
    for (const IndexTopic& topic : index.topics()) {
        const std::span<const IndexEntry> entries = index.entries(topic);
        if (entries.empty()) continue;
        // Appended since the volume before it, of which a sorted file may have less; a first volume
        // does not know when its part began.
        const IndexTopic* earlier = before == nullptr ? nullptr : before->find(topic.topic_id);
        std::uint64_t own = topic.end_bytes - (earlier == nullptr ? 0 : earlier->end_bytes);
        const std::uint64_t span = covered(entries);
        if (span != 0) own = std::min(own, span);
        if (file_size != 0) own = std::min(own, file_size);
        const Part part = part_of(entries, topic.end_offset, log_start(topic.topic_id), own);
        bytes += part.bytes;
        use.live_bytes += part.live_bytes;
        use.deleted_bytes += part.bytes - part.live_bytes;
        // With what pads its groups.
        if (span >= file_size - file_size / 4 && file_size != 0) {
            alone_bytes = part.bytes;
            alone_live = file_size * part.live_entries / entries.size();
        }
        most_live = std::max(most_live, part.live_bytes);
        runs += part.runs;
        spans += span;
        live_topics += part.runs > 0 ? 1 : 0;
    }
    use.size_bytes = file_size == 0 ? bytes : file_size;
    if (file_size == 0) return use;
    use.alone = alone_bytes > 0 && alone_bytes >= bytes - bytes / 8;
    if (use.alone) {
        use.is_mostly_padding = bytes < file_size / 4;
        use.live_bytes = std::max(use.live_bytes, alone_live);
        return use;
    }
    const bool has_short_runs = runs * std::min(kLongRun, file_size / 8) > use.live_bytes &&
                                runs >= kMinRunsPerTopic * live_topics;
    const bool scattered = has_short_runs || spans > 2 * bytes;
    use.mixed = scattered && most_live < use.live_bytes - use.live_bytes / 8;
    return use;
}

SortChoice choose_volumes(const std::vector<Volume>& volumes,
                          const std::vector<std::optional<VolumeUse>>& uses,
                          std::uint64_t file_size, bool space_only, std::uint64_t catalog_from,
                          bool is_disk_full) {
    WALRUS_ASSERT(volumes.size() == uses.size());
    const bool needs_space = is_disk_full || has_too_much_waste(uses);
    const std::optional<std::size_t> emptiest = is_disk_full ? emptiest_volume(uses) : std::nullopt;
    const auto is_needed = [&](std::size_t i) {
        if (i == emptiest || (is_disk_full && uses[i]->is_mostly_padding)) return true;
        const bool is_nearly_dead =
            uses[i]->live_bytes < uses[i]->size_bytes / kToleratedWasteDivisor;
        return (uses[i]->mixed && uses[i]->has_large_index && !space_only) || is_nearly_dead ||
               (needs_space && wastes_space(*uses[i]));
    };
    const auto wanted = [&](std::size_t i) {
        return uses[i] && (is_needed(i) || (uses[i]->is_in_demand && !space_only));
    };
    // Worth taking along: it makes one file of several small ones.
    const auto may_join = [&](std::size_t i) {
        return uses[i] && (wanted(i) || (volumes[i].is_sorted() && is_small(*uses[i], file_size)));
    };
    std::uint64_t waiting_bytes = 0;
    std::uint64_t backlog_bytes = 0;
    for (std::size_t i = 0; i < volumes.size(); ++i) {
        if (!wanted(i)) continue;
        waiting_bytes += uses[i]->live_bytes;
        // A large backlog slows producers down, which a reader must not cause.
        if (is_needed(i)) backlog_bytes += uses[i]->size_bytes;
    }
    for (std::size_t i = emptiest.value_or(0); i < volumes.size(); ++i) {
        if (!wanted(i)) continue;
        SortChoice choice{i, i + 1, waiting_bytes, backlog_bytes};
        std::uint64_t live_bytes = uses[i]->live_bytes;
        const auto join = [&](std::size_t other) {
            if ((volumes[other].first < catalog_from) != (volumes[i].first < catalog_from))
                return false;
            if (!may_join(other) || choice.end - choice.begin >= kMostSources ||
                live_bytes + uses[other]->live_bytes > file_size / 2)
                return false;
            live_bytes += uses[other]->live_bytes;
            return true;
        };
        while (choice.begin > 0 && join(choice.begin - 1)) --choice.begin;
        while (choice.end < volumes.size() && join(choice.end)) ++choice.end;
        return choice;
    }
    return {};
}

}  // namespace walrus::wal
