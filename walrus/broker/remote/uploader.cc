#include "walrus/broker/remote/uploader.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/partition/partition_trim.h"
#include "walrus/broker/remote/object_commit.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kCompactionHoldMs = 60'000;
constexpr std::uint64_t kDeletionHoldMs = 20'000;
constexpr std::uint64_t kGoalNoticeMs = 300;
constexpr std::uint64_t kOwnershipCacheMs = 60'000;
constexpr std::uint64_t kLongestUploadBackoffMs = 30'000;

}  // namespace

Uploader::Uploader(MainCore& core, FindPartition find)
    : core_(core),
      remote_(*core.options.remote),
      find_(std::move(find)),
      offloader_(core),
      jobs_(core.loop, remote_.options().run_upload) {}

void Uploader::close() {
    filler_.reset();
    jobs_.stop();
    offloader_.close();
    claim_.reset();
    release_deletions();
    remote_.holds_compaction = false;
}

void Uploader::tick(std::optional<BucketClaim> claim) {
    if (std::exchange(claim_, claim) != claim) owner_until_ms_ = retry_at_ms_ = 0;
    update_compaction_hold();
    release_deletions();
    if (!claim_) offloader_.resume(claim_);
    if (pass_next_ || core_.loop.now_ms() < next_pass_ms_) return resume();
    pass_next_ = 0;
    pass_lag_bytes_ = 0;
    continue_pass();
}

// --- finding work ---

std::optional<LedPartition> Uploader::view_of(cluster::TopicId id) const {
    const cluster::Topic* const topic = core_.topic(id);
    const ClusterPartitionView* const partition = find_(id);
    if (topic == nullptr || partition == nullptr || !core_.leads(*topic)) return std::nullopt;
    const ReadableOffsets offsets = partition->readable_offsets();
    if (!offsets.stable) return std::nullopt;
    return LedPartition{*topic, core_.state().data().remote_log(id), offsets.high_watermark,
                        *offsets.stable, offsets.open_bytes};
}

std::optional<UploadRange> Uploader::plan(const LedPartition& partition) const {
    const cluster::TopicConfig& config = partition.topic.config;
    if (!allows_uploads(core_.configs, config)) return std::nullopt;
    const auto goal = goals_.find(partition.topic.id);
    return plan_upload(
        partition,
        tiering_goal(partition, tiering_rules(core_.configs, config), core_.loop.wall_ms()),
        goal == goals_.end() ? std::nullopt : std::optional(goal->second),
        remote_.options().object_bytes);
}

void Uploader::set_goal(cluster::TopicId id, UploadGoal goal) {
    const cluster::Topic* const topic = core_.topic(id);
    if (topic == nullptr) return;
    goals_[id] = goal;
    if (core_.configs.is_compacted(topic->config)) compacted_goals_.insert(id);
    consider(id);
}

// The controller repeats a goal that cannot be reached yet.
void Uploader::consider(cluster::TopicId id) {
    if (uploading_.contains(id) || queued_.contains(id)) return;
    const std::optional<LedPartition> partition = view_of(id);
    if (!partition || !plan(*partition)) return drop_goal(id);
    queued_.insert(id);
    compacted_goals_.contains(id) ? queue_.push_front(id) : queue_.push_back(id);
}

void Uploader::drop_goal(cluster::TopicId id) {
    if (goals_.erase(id) > 0)
        needed_until_ms_[id] =
            core_.loop.now_ms() + kGoalNoticeMs + core_.state().data().topics.size() / 50;
    if (compacted_goals_.erase(id) > 0) update_compaction_hold();
}

void Uploader::begin_cut() {
    ++running_cuts_;
    hold_until_ms_ = core_.loop.now_ms() + kCompactionHoldMs;
    update_compaction_hold();
}

void Uploader::end_cut() {
    --running_cuts_;
    update_compaction_hold();
    resume();
}

void Uploader::update_compaction_hold() {
    remote_.holds_compaction =
        (running_cuts_ > 0 || !compacted_goals_.empty()) && core_.loop.now_ms() < hold_until_ms_;
}

bool Uploader::is_needed_by_checkpoint(cluster::TopicId id) const {
    const auto reached = needed_until_ms_.find(id);
    return claim_ && backoff_ms_ == 0 &&
           (running_cuts_ > 0 || goals_.contains(id) ||
            (reached != needed_until_ms_.end() && core_.loop.now_ms() < reached->second));
}

void Uploader::hold_deletion(cluster::TopicId id, std::function<void()> proceed) {
    if (!is_needed_by_checkpoint(id)) return proceed();
    held_deletions_.push_back({id, core_.loop.now_ms() + kDeletionHoldMs, std::move(proceed)});
    if (queued_.contains(id)) queue_.push_front(id);  // next_task() skips its other entry.
}

void Uploader::release_deletions() {
    for (HeldDeletion& held : std::exchange(held_deletions_, {})) {
        if (is_needed_by_checkpoint(held.id) && core_.loop.now_ms() < held.deadline_ms)
            held_deletions_.push_back(std::move(held));
        else
            held.proceed();
    }
}

void Uploader::continue_pass() {
    constexpr std::size_t kPartitionsPerVisit = 1'000;
    if (core_.member == nullptr) return;
    const auto& topics = core_.state().data().topics;
    auto at = topics.lower_bound(*pass_next_);
    for (std::size_t i = 0; i < kPartitionsPerVisit && at != topics.end(); ++i, ++at)
        visit(at->second);
    if (at != topics.end()) {
        pass_next_ = at->first;
        return core_.later([this] { continue_pass(); }, 1);
    }
    pass_next_.reset();
    std::erase_if(needed_until_ms_, [now_ms = core_.loop.now_ms()](const auto& each) {
        return each.second <= now_ms;
    });
    offloader_.end_pass();
    offloader_.resume(claim_);
    lag_bytes_ = pass_lag_bytes_;
    next_pass_ms_ = core_.loop.now_ms() + remote_.options().check_interval_ms;
    resume();
}

void Uploader::visit(const cluster::Topic& topic) {
    if (!topic.has_remote_history && !cluster::has_remote_storage(topic.config)) return;
    const std::optional<LedPartition> partition = view_of(topic.id);
    if (!partition) return;
    // The next pass repeats a command that fails.
    if (const Offset start = size_retention_start(*partition);
        start > topic.log_start_offset() && cluster::may_clean_up(core_.state().data(), topic))
        core_.trims->add({topic.id, start, cluster::cleanup_condition(core_.state(), topic)},
                         [](const Status&) {});
    const TieringRules rules = tiering_rules(core_.configs, topic.config);
    if (!rules.is_tiered) return;
    pass_lag_bytes_ += upload_lag_bytes(*partition);
    if (const auto first_kept = plan_offload(*partition, rules, core_.loop.wall_ms()))
        offloader_.add({topic.id, *first_kept, cluster::cleanup_condition(core_.state(), topic)});
    consider(topic.id);
}

// --- uploading ---

bool Uploader::is_owner() {
    const bool is_recent = core_.loop.now_ms() < owner_until_ms_;
    if (is_recent || std::exchange(is_checking_owner_, true)) return is_recent;
    jobs_.run([&store = remote_.store(), claim = *claim_] { return check_ownership(store, claim); },
              [this](const Status& status) {
                  is_checking_owner_ = false;
                  if (!status) return note_result(status);
                  owner_until_ms_ = core_.loop.now_ms() + kOwnershipCacheMs;
                  resume();
              });
    return is_recent;
}

// The queue waits for the end of a pass, so that the small segments of all partitions share
// objects.
void Uploader::resume() {
    if (core_.member == nullptr || !claim_ || pass_next_ || running_cuts_ > 0 ||
        core_.loop.now_ms() < retry_at_ms_)
        return;
    if (queue_.empty()) {
        if (running_uploads_ == 0 && filler_ == nullptr && !is_checking_owner_)
            remote_.forget("upload");
        return;
    }
    if (!is_owner()) return;
    if (filler_ != nullptr || running_uploads_ >= remote_.options().parallel_uploads) return;
    std::optional<UploadTask> task = next_task();
    if (!task) return;
    filler_ = std::make_shared<ObjectFiller>(
        core_, jobs_, remote_.options().object_bytes, [this] { return next_task(); },
        [this](FilledObject object) { upload(std::move(object)); });
    filler_->start(*std::move(task));
}

std::optional<UploadTask> Uploader::next_task() {
    while (!queue_.empty()) {
        const cluster::TopicId id = queue_.front();
        queue_.pop_front();
        if (queued_.erase(id) == 0) continue;
        const std::optional<LedPartition> partition = view_of(id);
        const std::optional<UploadRange> range = partition ? plan(*partition) : std::nullopt;
        if (!range) {
            drop_goal(id);
            continue;
        }
        uploading_.insert(id);
        const cluster::Topic& topic = partition->topic;
        return UploadTask{find_(id)->shared_from_this(),
                          topic.name,
                          *range,
                          {id, topic.last().number, topic.compacted.companion}};
    }
    return std::nullopt;
}

void Uploader::upload(FilledObject object) {
    filler_.reset();
    if (!object.status)
        remote_.report("local read for uploads", object.status, core_.loop.now_ms());
    if (object.status) remote_.forget("local read for uploads");
    if (object.command.appends.empty() || !claim_) return finish(object.partitions, 0);
    ++running_uploads_;
    commit_object(core_, jobs_, *claim_, std::move(object.bytes), std::move(object.command),
                  [this, partitions = std::move(object.partitions)](Result<cluster::ObjectId> id) {
                      --running_uploads_;
                      note_result(id ? Status() : id.error());
                      finish(partitions, std::move(id));
                  });
    resume();
}

// A partition that has made no progress waits for the next pass or goal, so nothing spins.
void Uploader::finish(const std::vector<cluster::TopicId>& partitions,
                      Result<cluster::ObjectId> object) {
    for (const cluster::TopicId id : partitions) {
        uploading_.erase(id);
        const cluster::RemoteLog* const log = core_.state().data().remote_log(id);
        if (!object || (log != nullptr && log->extents.rbegin()->second.object == *object))
            consider(id);
        else
            drop_goal(id);
    }
    resume();
}

void Uploader::note_result(const Status& status) {
    const std::uint64_t now_ms = core_.loop.now_ms();
    remote_.report("upload", status, now_ms);
    const std::uint64_t interval_ms = remote_.options().check_interval_ms;
    backoff_ms_ =
        status ? 0 : std::min({2 * backoff_ms_ + 250, 8 * interval_ms, kLongestUploadBackoffMs});
    retry_at_ms_ = now_ms + backoff_ms_;
    // The cheap check comes first, so that an outage does not cause the records to be read again.
    if (!status) owner_until_ms_ = 0;
}

}  // namespace walrus::broker
