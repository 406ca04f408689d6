#include "walrus/node/admin/survey.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

namespace walrus::node {
namespace {

// Of one turn of the loop: less than a millisecond.
constexpr std::size_t kPerTurn = 500;

}  // namespace

Survey::Survey(const AdminSource& source, Extent extent)
    : broker_(*source.broker), store_(*source.offsets), has_offsets_(extent == Extent::kTopics) {}

// What was read is told before how far the partitions reach, so that nobody is ahead of them.
bool Survey::gather() {
    if (!has_offsets_) return gather_offsets();
    if (std::exchange(has_names_, true)) return gather_partitions();
    for (std::string& name : broker_.topic_names()) topics_.push_back({std::move(name)});
    return !topics_.empty();
}

bool Survey::gather_offsets() {
    std::vector<broker::GroupOffset> slice;
    for (std::size_t pieces = 0; pieces < kPerTurn && slice.size() < kPerTurn && !has_offsets_;
         ++pieces)
        has_offsets_ = !store_.next_offsets(offsets_at_, slice);
    std::ranges::move(slice, std::back_inserter(offsets_));
    return true;
}

bool Survey::gather_partitions() {
    std::size_t left = kPerTurn;
    for (; next_ < topics_.size(); ++next_) {
        Topic& topic = topics_[next_];
        for (;;) {
            if (left-- == 0) return true;
            const auto index = static_cast<std::int32_t>(topic.partitions.size());
            const broker::PartitionView* const partition = broker_.find(topic.name, index);
            if (partition == nullptr) break;
            topic.partitions.push_back(partition->info());
        }
    }
    // Those that were deleted meanwhile.
    std::erase_if(topics_, [](const Topic& topic) { return topic.partitions.empty(); });
    return false;
}

std::deque<broker::GroupOffset> Survey::take_offsets() {
    const auto key = [](const broker::GroupOffset& offset) {
        return std::tie(offset.group, offset.commit.topic, offset.commit.partition);
    };
    if (!std::ranges::is_sorted(offsets_, {}, key)) std::ranges::sort(offsets_, {}, key);
    return std::move(offsets_);
}

const broker::PartitionInfo* Survey::find(std::string_view topic, std::int32_t partition) const {
    const auto found = std::ranges::lower_bound(topics_, topic, {}, &Topic::name);
    if (found == topics_.end() || found->name != topic || partition < 0) return nullptr;
    const auto index = static_cast<std::size_t>(partition);
    return index < found->partitions.size() ? &found->partitions[index] : nullptr;
}

}  // namespace walrus::node
