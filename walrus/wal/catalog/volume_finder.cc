#include "walrus/wal/catalog/volume_finder.h"

#include <algorithm>
#include <utility>

namespace walrus::wal {
namespace {

constexpr std::size_t kRememberedSearches = 64;

}  // namespace

Result<std::shared_ptr<const FileIndex>> VolumeFinder::find(const std::vector<Volume>& volumes,
                                                            std::uint32_t topic_id, Offset offset) {
    std::optional<std::uint64_t> start = recall(topic_id, offset);
    if (!start) start = catalog_.file_at_or_after(topic_id, offset);
    Search search{.topic_id = topic_id, .steps = {}};
    for (std::uint64_t file = start.value_or(0);
         !catalog_.empty() && file >= catalog_.first_file();) {
        const auto volume = std::ranges::lower_bound(volumes, file, {}, &Volume::last);
        if (volume == volumes.end() || volume->first > file || !catalog_.contains(topic_id))
            return Error{Errc::kNotFound, "the WAL file of offset " + std::to_string(offset.value) +
                                              " was deleted while it was read"};
        Result<std::shared_ptr<const FileIndex>> index = load_(volume->number);
        if (!index) return index;
        const IndexTopic* topic = (*index)->find(topic_id);
        std::uint64_t distance = 1;
        if (topic != nullptr && topic->entry_count > 0) {
            const Offset begin = (*index)->entries(*topic).front().offset;
            search.steps.push_back({file, begin, topic->end_offset});
            if (begin <= offset) {
                if (search.steps.size() > 1) remember(std::move(search));
                return index;
            }
            distance = std::max<std::uint64_t>(topic->previous_distance, 1);
        }
        file = volume->first - std::min(distance, volume->first);
    }
    return std::shared_ptr<const FileIndex>();
}

std::optional<std::uint64_t> VolumeFinder::recall(std::uint32_t topic_id, Offset offset) {
    const std::lock_guard lock(mutex_);
    for (const Search& search : searches_) {
        if (search.topic_id != topic_id) continue;
        for (const Step& step : search.steps)
            if (step.begin <= offset && offset < step.end) return step.file;
    }
    return std::nullopt;
}

void VolumeFinder::remember(Search search) {
    const std::lock_guard lock(mutex_);
    searches_.push_front(std::move(search));
    if (searches_.size() > kRememberedSearches) searches_.pop_back();
}

}  // namespace walrus::wal
