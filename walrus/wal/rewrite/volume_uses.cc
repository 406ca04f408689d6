#include "walrus/wal/rewrite/volume_uses.h"

#include <utility>

namespace walrus::wal {

Result<bool> VolumeUses::update(std::span<const Volume> volumes, const FileRange& changed,
                                const Measure& measure, const std::function<bool()>& may_continue) {
    const std::vector<Known> former = std::exchange(known_, {});
    known_.reserve(volumes.size());
    auto old = former.begin();
    for (const Volume& volume : volumes) {
        while (old != former.end() && old->volume.first < volume.first) ++old;
        const bool is_known = old != former.end() && old->volume == volume;
        known_.push_back(is_known ? *old : Known{volume});
        if (volume.first <= changed.last && changed.first <= volume.last)
            known_.back().is_current = false;
    }
    for (std::size_t step = 0; step < known_.size(); ++step, ++next_) {
        if (next_ >= known_.size()) next_ = 0;
        Known& known = known_[next_];
        if (known.is_current) continue;
        if (!may_continue()) return false;
        const Result<std::optional<VolumeUse>> use = measure(next_);
        if (!use) return use.error();
        known.use = *use;
        known.is_current = true;
    }
    return true;
}

std::vector<std::optional<VolumeUse>> VolumeUses::uses() const {
    std::vector<std::optional<VolumeUse>> uses;
    uses.reserve(known_.size());
    for (const Known& known : known_) uses.push_back(known.use);
    return uses;
}

}  // namespace walrus::wal
