#include "walrus/cluster/segments/partition_window.h"

namespace walrus::cluster {

bool PartitionWindow::request(TopicId id) {
    if (contains(id)) return true;
    if (admitted_.size() >= size_ || !waiting_.empty()) {
        waiting_.insert(id);
        return false;
    }
    admitted_.emplace(id, ticks_);
    return true;
}

std::optional<TopicId> PartitionWindow::admit_next() {
    if (admitted_.size() >= size_ || waiting_.empty()) return {};
    const auto next = waiting_.upper_bound(last_admitted_);
    last_admitted_ = waiting_.extract(next == waiting_.end() ? waiting_.begin() : next).value();
    admitted_.emplace(last_admitted_, ticks_);
    return last_admitted_;
}

void PartitionWindow::leave(TopicId id) {
    admitted_.erase(id);
    waiting_.erase(id);
}

void PartitionWindow::tick() {
    ++ticks_;
    std::erase_if(admitted_,
                  [&](const auto& entry) { return ticks_ - entry.second >= timeout_ticks_; });
}

}  // namespace walrus::cluster
