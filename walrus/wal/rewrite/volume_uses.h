// VolumeUses: remembers how much of each closed file is live, so that planning a rewrite reads only
// the indexes of new files and of files that have lost records.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <span>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/wal/rewrite/sort_plan.h"

namespace walrus::wal {

// The WAL files from `first` to `last`.  The default is empty.
struct FileRange {
    std::uint64_t first = std::numeric_limits<std::uint64_t>::max();
    std::uint64_t last = 0;

    static FileRange all() { return {0, std::numeric_limits<std::uint64_t>::max()}; }
    void extend(const FileRange& other) {
        first = std::min(first, other.first);
        last = std::max(last, other.last);
    }
};

// Used by one thread at a time.
class VolumeUses {
public:
    // Measures the volume at a position.  Returns nothing if the volume must stay as it is.
    using Measure = std::function<Result<std::optional<VolumeUse>>(std::size_t position)>;

    // Measures the volumes that are new, or that overlap a range which was ever passed as
    // `changed`, while `may_continue` returns true.  The next call continues where this one has
    // stopped.  Returns true if all volumes are up to date.
    Result<bool> update(std::span<const Volume> volumes, const FileRange& changed,
                        const Measure& measure, const std::function<bool()>& may_continue);
    // Returns the uses of the volumes of the last update().  A use that is out of date overstates
    // the live bytes.
    std::vector<std::optional<VolumeUse>> uses() const;

private:
    struct Known {
        Volume volume;
        std::optional<VolumeUse> use = {};
        bool is_current = false;
    };

    std::vector<Known> known_;  // In the order of the log.
    std::size_t next_ = 0;      // The position that update() examines next.
};

}  // namespace walrus::wal
