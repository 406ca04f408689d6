// Sorting: what is kept of old files is written once more, by topic, so that their space comes back
// and a topic is read in long requests.
#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/wal/shard.h"

namespace walrus::wal {
namespace {

// Runs of a topic are as long as its part of this.
constexpr std::uint64_t kSortMemory = 32 << 20;

// One planning pass reads at most this much of the indexes.  Opening one counts as kIndexOpenBytes.
constexpr std::uint64_t kIndexBytesPerPass = 32 << 20;
constexpr std::uint64_t kIndexOpenBytes = 32 << 10;

// What will be true next time, too.
bool is_lasting(Errc code) {
    return code == Errc::kCorruption || code == Errc::kTooLarge || code == Errc::kIo ||
           code == Errc::kUnsupported;
}

}  // namespace

Result<bool> Shard::sort_some(bool space_only) {
    {
        const MutexLock lock(writer_->mutex());
        if (!writer_->state()) return false;
    }
    if (sorter_ == nullptr) {
        Result<std::optional<SortJob>> job = plan_sorting(space_only);
        if (!job) return std::move(job).error();
        if (!*job) return false;
        Result<std::unique_ptr<Sorter>> sorter = Sorter::begin(*files_, *std::move(*job));
        if (!sorter) return std::move(sorter).error();
        sorter_ = std::move(*sorter);
    }
    const Result<bool> whole = sorter_->step();
    if (whole && !*whole) return true;
    const std::unique_ptr<Sorter> done = std::move(sorter_);
    const Status placed = whole ? put_in_place(*done) : Status(whole.error());
    if (placed) return true;
    files_->abandon_sorted();
    if (cache_ != nullptr) cache_->evict_file(done->number());
    if (placed.error().code == Errc::kNotFound) return true;  // Retention was faster.
    if (!is_lasting(placed.error().code)) return placed.error();
    log(LogLevel::kWarn, "cannot rewrite old WAL files: " + placed.error().to_string() +
                             "; the files are unchanged");
    for (const Volume& source : done->job().sources) left_as_it_is_.insert(source.number);
    return true;
}

Result<bool> Shard::measure_volumes(std::span<const Volume> volumes, const FileRange& changed) {
    std::uint64_t read_bytes = 0;
    std::shared_ptr<const FileIndex> last;
    const auto measure = [&](std::size_t i) -> Result<std::optional<VolumeUse>> {
        const Result<std::shared_ptr<const FileIndex>> index = index_of(volumes[i].number, false);
        if (!index && !is_lasting(index.error().code)) return index.error();
        if (!index) {
            left_as_it_is_.insert(volumes[i].number);
            return std::optional<VolumeUse>{};
        }
        read_bytes += kIndexOpenBytes + (*index)->memory_bytes();
        // An index that lists all topics counts their bytes from the beginning of the log.
        std::shared_ptr<const FileIndex> before = std::exchange(last, *index);
        if (i == 0 || last->is_sparse() || left_as_it_is_.contains(volumes[i - 1].number)) {
            before = nullptr;
        } else if (before == nullptr || before->number() != volumes[i - 1].number) {
            const auto loaded = index_of(volumes[i - 1].number, false);
            before = loaded ? *loaded : nullptr;
        }
        return std::optional(use_of(*last, before.get(),
                                    volumes[i].is_sorted() ? 0 : config_.file_size,
                                    [this](std::uint32_t id) { return log_start_of(id); }));
    };
    return uses_.update(volumes, changed, measure,
                        [&] { return !threaded() || read_bytes < kIndexBytesPerPass; });
}

Result<std::optional<SortJob>> Shard::plan_sorting(bool space_only) {
    const std::shared_ptr<const Volumes> volumes = files_->volumes();
    std::uint64_t given_up = 0;
    std::uint64_t writing = 0;  // The file that is in use.
    {
        // Then all indexes were stored, too.
        const MutexLock lock(writer_->mutex());
        given_up = given_up_;
        writing = builder_->number();
        if (volumes == planned_for_ && writing == planned_writing_ &&
            given_up == planned_given_up_ && space_only == planned_space_only_)
            return std::optional<SortJob>{};
    }
    std::size_t stored = 0;  // Volumes whose index is stored.
    const Volumes left = left_volumes();
    FileRange changed;
    std::uint64_t catalog_from = 0;
    {
        const MutexLock lock(writer_->mutex());
        // Recovery needs only some of the newest files.
        for (stored = left.size(); stored > 0 && is_needed_for_recovery(left[stored - 1]);)
            --stored;
        changed = std::exchange(lost_records_, {});
        catalog_from = table_.catalog_from();
    }
    const Result<bool> measured = measure_volumes(std::span(left).first(stored), changed);
    if (!measured) return measured.error();
    std::vector<std::optional<VolumeUse>> uses = uses_.uses();
    uses.resize(left.size());
    for (std::size_t i = 0; i < stored; ++i)
        if (left_as_it_is_.contains(left[i].number)) uses[i].reset();
    const SortChoice choice =
        choose_volumes(left, uses, config_.file_size, space_only, catalog_from);
    {
        const MutexLock lock(writer_->mutex());
        stats_.sort_waiting_bytes = choice.waiting_bytes;
    }
    if (choice.empty()) {
        planned_for_ = stored == left.size() && *measured ? volumes : nullptr;
        planned_given_up_ = given_up;
        planned_writing_ = writing;
        planned_space_only_ = space_only;
        return std::optional<SortJob>{};
    }
    std::vector<std::uint64_t> to_read;
    std::uint64_t source_bytes = 0;
    for (std::size_t i = choice.begin; i < choice.end; ++i) {
        source_bytes += uses[i]->size_bytes;
        if (uses[i]->live_bytes > 0) to_read.push_back(left[i].number);
    }
    Result<SortJob> job = make_job({left.begin() + static_cast<long>(choice.begin),
                                    left.begin() + static_cast<long>(choice.end)},
                                   std::move(to_read));
    if (!job) return std::move(job).error();
    job->source_bytes = source_bytes;
    return std::optional<SortJob>(std::move(*job));
}

Result<SortJob> Shard::make_job(const Volumes& sources, std::vector<std::uint64_t> to_read) {
    const Result<std::shared_ptr<const FileIndex>> last = index_of(sources.back().number, false);
    if (!last) return last.error();
    SortJob job;
    job.sources = sources;
    job.to_read = std::move(to_read);
    job.left_wall_ms = (*last)->left_wall_ms();
    job.memory_bytes = kSortMemory;
    if (cache_ != nullptr && cache_->has_file(sources.back().number))
        job.on_write = std::bind_front(&CacheLoader::add_rewritten, cache_.get());
    if ((*last)->is_sparse()) {
        WALRUS_RETURN_IF_ERROR(link_topics(job));
        return job;
    }
    for (const IndexTopic& left : (*last)->topics()) {
        const MutexLock lock(writer_->mutex());
        const TopicPtr topic = table_.find(left.topic_id);
        if (topic == nullptr) continue;
        const TopicPtr kept = job.topics.create(topic->id, topic->name);
        kept->log_end = left.end_offset;
        kept->end_bytes = left.end_bytes;
        kept->log_start = std::min(topic->log_start, left.end_offset);
        kept->start_bytes = std::min(topic->start_bytes, left.end_bytes);
    }
    return job;
}

Status Shard::link_topics(SortJob& job) {
    job.links.emplace();
    for (const Volume& source : job.sources) {
        const Result<std::shared_ptr<const FileIndex>> index = index_of(source.number, false);
        if (!index) return index.error();
        const std::uint64_t inside = source.first - job.sources.front().first;
        for (const IndexTopic& topic : (*index)->topics()) {
            if (!log_start_of(topic.topic_id)) continue;
            const std::uint64_t distance = topic.previous_distance;
            job.links->try_emplace(topic.topic_id, distance - std::min(distance, inside));
        }
    }
    return {};
}

Status Shard::put_in_place(const Sorter& sorter) {
    if (config_.allow_sorted) WALRUS_RETURN_IF_ERROR(config_.allow_sorted());
    store_index(*sorter.index());
    // Neither what was given up nor the snapshot of the next file may be forgotten by a crash that
    // the removal survives.
    WALRUS_RETURN_IF_ERROR(sync());
    const Volumes& sources = sorter.job().sources;
    WALRUS_RETURN_IF_ERROR(files_->replace(sources, sorter.number()));
    if (!sorter.index()->is_sparse()) index_cache_.insert(sorter.index());
    std::uint64_t log_files = 0;
    for (const Volume& source : sources) {
        index_cache_.erase(source.number);
        if (cache_ != nullptr) cache_->evict_file(source.number);
        log_files += source.is_sorted() ? 0 : 1;
    }
    const MutexLock lock(writer_->mutex());
    stats_.files_recycled += log_files;
    const std::uint64_t written = sorter.written_bytes();
    stats_.sorted_bytes += written;
    stats_.sort_freed_bytes +=
        sorter.job().source_bytes - std::min(sorter.job().source_bytes, written);
    return {};
}

}  // namespace walrus::wal
