#include "walrus/broker/remote/topics/history_loader.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/broker/outcomes.h"
#include "walrus/broker/remote/topics/stored_topic.h"
#include "walrus/broker/remote/upkeep/checkpoint_expiry.h"

namespace walrus::broker {
namespace {

constexpr const char* kTopicRestoreActivity = "restore of a topic";

}  // namespace

void HistoryLoader::tick() {
    if (core_.loop.now_ms() < next_attempt_ms_) return;
    const auto& restores = core_.state().data().topic_restores;
    if (restores.empty()) return remote_.forget(kTopicRestoreActivity);
    const auto next = restores.upper_bound(topic_);
    topic_ = (next == restores.end() ? restores.begin() : next)->first;
    next_attempt_ms_ = UINT64_MAX;
    load();
}

void HistoryLoader::load() {
    using Commands = std::deque<cluster::RestoreHistory>;
    const cluster::ClusterData& data = core_.state().data();
    if (!data.topic_restores.contains(topic_)) return end({});
    const cluster::TopicRecord& record = *cluster::find_record(data, core_.topic(topic_)->name);
    if (record.prepared_count < record.growth.partition_count) return end({});
    const cluster::TopicRestore& restore = data.topic_restores.at(topic_);
    if (has_expired(core_.state(), restore.checkpoint))
        return end(Error{Errc::kNotFound, fmt::format("checkpoint {} has expired",
                                                      remote_name(restore.checkpoint))});
    fence_version_ = core_.state().note(cluster::kCleanupFenceNote).version;
    auto work = [&store = remote_.store(), restore, claim = *bucket_claim(core_.state()),
                 is_loaded = !commands_.empty(),
                 target = RestoreTarget{record.partitions, restore.with_groups,
                                        core_.loop.wall_ms()}]() -> Result<Commands> {
        // In a wrong location, the checkpoint would look deleted.
        WALRUS_RETURN_IF_ERROR(check_claim(store, claim));
        if (is_loaded) {
            const auto byte =
                store.get(manifest_key(restore.checkpoint), objectstore::ByteRange{0, 1});
            return byte ? Result<Commands>(Commands()) : byte.error();
        }
        const Result<StoredTopic> stored = load_topic(store, restore.checkpoint, restore.source);
        if (!stored) return stored.error();
        if (stored->partitions.size() != target.partitions.size())
            return Error{Errc::kCorruption, "the checkpoint has changed"};
        return plan_history(*stored, target);
    };
    jobs_.run(std::move(work), scope_.guard([this](Result<Commands> commands) {
        if (!commands) return end(commands.error());
        if (commands_.empty()) commands_ = *std::move(commands);
        propose_next();
    }));
}

void HistoryLoader::propose_next() {
    if (commands_.empty()) return end({});
    std::erase_if(commands_.front().notes, [&](const cluster::Note& note) {
        return note.expect_version && core_.state().note(note.name).version != 0;
    });
    if (!core_.state().has(cluster::Feature::kExtentChecksums))
        for (cluster::HistorySlice& slice : commands_.front().slices)
            for (cluster::Extent& extent : slice.extents) extent.checksum = 0;
    commands_.front().fence_version = fence_version_;
    core_.member->propose(
        commands_.front(), scope_.guard([this](const Result<cluster::CommandResult>& result) {
            if (!result) return end(result.error());
            if (result->outcome == cluster::Outcome::kStaleVersion) return load();
            if (!result->applied())
                return end(Error{Errc::kCorruption,
                                 command_error("metadata update", result->outcome).message});
            commands_.pop_front();
            propose_next();
        }));
}

void HistoryLoader::end(const Status& status) {
    commands_.clear();
    const std::uint64_t now_ms = core_.loop.now_ms();
    next_attempt_ms_ = now_ms + (status ? 0 : 1'000);
    if (status || !core_.state().data().topic_restores.contains(topic_)) return;
    const bool is_final = is_unusable(status.error()) || status.error().code == Errc::kTooLarge;
    remote_.report(
        kTopicRestoreActivity,
        Error{is_final ? Errc::kCorruption : Errc::kIo,
              fmt::format("the restore of topic '{}' {}: {}", core_.topic(topic_)->name,
                          is_final ? "is abandoned" : "will be retried", status.error().message)},
        now_ms);
    if (is_final)
        core_.member->propose(cluster::RestoreHistory{.topic = topic_, .abandons = true},
                              [](const auto&) {});
}

}  // namespace walrus::broker
