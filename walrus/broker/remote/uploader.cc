#include "walrus/broker/remote/uploader.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/partition/partition_trim.h"
#include "walrus/broker/remote/lost_ranges.h"
#include "walrus/broker/remote/object_commit.h"
#include "walrus/broker/shards/shard_client.h"
#include "walrus/cluster/metadata/topics/pin.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kCompactionHoldMs = 60'000;
constexpr std::uint64_t kOwnershipCacheMs = 60'000;
constexpr std::uint64_t kLongestUploadBackoffMs = 30'000;

// Returns the encoded producer table at the start of the open segment, or "" if it has changed
// since or is too large.
std::string producer_state_before(const Core& core, const cluster::SegmentKey& open) {
    const cluster::Topic* const topic = core.topic(open.topic);
    const cluster::ProducerTable* const table =
        topic == nullptr ? nullptr : core.member->producers(open.topic);
    if (table == nullptr || topic->last().number != open.segment) return "";
    const Offset base = topic->last().base;
    const records::TransactionLedger& ledger = table->transactions();
    if (!ledger.open.empty() || (!ledger.aborted.empty() && ledger.aborted.back().marker >= base))
        return "";
    for (const auto& [id, producer] : table->producers())
        if (producer.window.back().offset >= base) return "";
    const std::string state = table->encode();
    return state.size() <= cluster::kMaxProducerStateBytes ? state : "";
}

// Returns the transactions of the unstable extents that the upload continues, if they are known.
std::optional<records::TransactionLedger> transactions_before(const cluster::ClusterState& state,
                                                              const LedPartition& partition,
                                                              const UploadRange& range) {
    if (!state.has(cluster::Feature::kExtentLedgers)) return std::nullopt;
    if (range.starts_stable) return records::TransactionLedger();
    const cluster::RemoteLog* const log =
        is_outdated_by_compaction(partition.topic, partition.log)
            ? state.data().remote_log(cluster::replacement_key(partition.topic.id))
            : partition.log;
    return log == nullptr ? std::nullopt : log->unstable_transactions;
}

}  // namespace

Uploader::Uploader(MainCore& core, FindPartition find)
    : core_(core),
      remote_(*core.options.remote),
      find_(std::move(find)),
      recaller_(core),
      offloader_(core),
      jobs_(core.loop, remote_.options().run_upload) {}

void Uploader::close() {
    filler_.reset();
    jobs_.stop();
    offloader_.close();
    claim_.reset();
    remote_.holds_compaction = false;
}

void Uploader::tick(std::optional<BucketClaim> claim) {
    if (std::exchange(claim_, claim) != claim) owner_until_ms_ = retry_at_ms_ = 0;
    if (const cluster::Index pin = cluster::current_pin(core_.state().data());
        pin != pin_ && std::exchange(pin_, pin) != 0)
        next_pass_ms_ = 0;
    update_compaction_hold();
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
    // A trim raises the last stable offset, also past a transaction that is open among the pinned
    // records.
    Offset stable = *offsets.stable;
    if (stable == topic->deferred_trim) {
        const auto goal = goals_.find(id);
        stable = goal == goals_.end() ? Offset() : std::min(stable, goal->second.stable);
    }
    return LedPartition{*topic, core_.state().data().remote_log(id), offsets.high_watermark, stable,
                        offsets.open_bytes};
}

std::optional<UploadRange> Uploader::plan(const LedPartition& partition) const {
    const cluster::TopicConfig& config = partition.topic.config;
    if (!allows_uploads(core_.configs, config)) return std::nullopt;
    const auto found = goals_.find(partition.topic.id);
    const auto goal = found == goals_.end() ? std::nullopt : std::optional(found->second);
    const Offset tiered_end =
        tiering_goal(partition, tiering_rules(core_.configs, config), core_.loop.wall_ms());
    const std::uint64_t object_bytes = remote_.options().object_bytes;
    if (!is_outdated_by_compaction(partition.topic, partition.log))
        return plan_upload(partition, tiered_end, goal, object_bytes);
    const cluster::RemoteLog* const replacement =
        core_.state().data().remote_log(cluster::replacement_key(partition.topic.id));
    return plan_replacement(partition, replacement, tiered_end, goal, object_bytes);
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
    queues_[retention_class(core_.configs, partition->topic.config)].push_back(id);
}

void Uploader::drop_goal(cluster::TopicId id) {
    goals_.erase(id);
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
    remote_.holds_compaction = (running_cuts_ > 0 || !compacted_goals_.empty()) &&
                               (pin_ != 0 || core_.loop.now_ms() < hold_until_ms_);
}

void Uploader::continue_pass() {
    constexpr std::size_t kPartitionsPerVisit = 1'000;
    if (core_.is_closed) return;
    const auto& topics = core_.state().data().topics;
    auto at = topics.lower_bound(*pass_next_);
    for (std::size_t i = 0; i < kPartitionsPerVisit && at != topics.end(); ++i, ++at)
        visit(at->second);
    if (at != topics.end()) {
        pass_next_ = at->first;
        return core_.later([this] { continue_pass(); }, 1);
    }
    pass_next_.reset();
    recaller_.end_pass();
    offloader_.end_pass();
    offloader_.resume(claim_);
    lag_bytes_ = pass_lag_bytes_;
    next_pass_ms_ = core_.loop.now_ms() + remote_.options().check_interval_ms;
    resume();
}

void Uploader::visit(const cluster::Topic& topic) {
    if (!core_.leads(topic)) return;
    const cluster::ClusterData& data = core_.state().data();
    if (topic.deferring_pin != 0 && topic.deferring_pin != cluster::pin_of(data, topic))
        core_.trims->add({.topic = topic.id}, [](const Status&) {});
    if (claim_) recaller_.visit(topic, *claim_);
    // No checkpoint will replace the records that a compaction has removed.
    if (claim_ && is_outdated_by_compaction(topic, data.remote_log(topic.id)) &&
        (remote_.options().checkpoint_interval_ms == 0 ||
         !allows_uploads(core_.configs, topic.config)) &&
        !goals_.contains(topic.id) && lost_ranges_end(data, topic) == Offset())
        core_.later([this, id = topic.id] {
            if (!core_.is_closed)
                core_.member->propose(cluster::ForgetExtents{.from = {{id, Offset()}}},
                                      [](const auto&) {});
        });
    if (!topic.has_remote_history && !cluster::has_remote_storage(topic.config)) return;
    const std::optional<LedPartition> partition = view_of(topic.id);
    if (!partition) return;
    // The next pass repeats a command that fails.
    if (const Offset start = size_retention_start(*partition);
        start > topic.log_start_offset() && cluster::may_clean_up(core_.state().data(), topic))
        core_.trims->add({topic.id, start, topic.version}, [](const Status&) {});
    const TieringRules rules = tiering_rules(core_.configs, topic.config);
    if (!rules.is_tiered) return;
    pass_lag_bytes_ += upload_lag_bytes(*partition);
    apply_local_retention(*partition, rules);
    consider(topic.id);
}

void Uploader::apply_local_retention(const LedPartition& partition, const TieringRules& rules) {
    constexpr std::uint64_t kRolloverSpacingMs =
        50;  // It bounds the rollovers of the whole cluster.
    const cluster::Topic& topic = partition.topic;
    const std::uint64_t wall_ms = core_.loop.wall_ms();
    cluster::OffloadSegments command{topic.id, 0, topic.version};
    if (const auto first_kept = plan_offload(partition, rules, wall_ms)) {
        command.first_kept = *first_kept;
        return offloader_.add(command);
    }
    const cluster::Segment& open = topic.last();
    const std::uint64_t age_ms = wall_ms - std::min(wall_ms, open.opened_ms);
    if (!claim_ || !rules.local_ms ||
        age_ms <= std::max({*rules.local_ms, remote_.options().min_quiet_ms,
                            kRolloverSpacingMs * core_.state().data().topics.size()}))
        return;
    const cluster::SegmentKey key{topic.id, open.number};
    if (partition.high_watermark > open.base) {
        // A rollover frees nothing while the uploads lag.
        if (partition.stable_uploaded_end() < open.base) return;
        return core_.shard_of(topic.id).request<bool>(
            [](bool) {},
            [key](ShardBroker& shard, const auto& reply) {
                if (shard.core().topic(key.topic) != nullptr)
                    shard.core().member->roll_over(key.topic);
                reply(true);
            });
    }
    if (plan_offload(partition, rules, wall_ms, true) != open.number) return;
    command.first_kept = open.number;
    core_.shard_of(topic.id).request<std::string>(
        [this, command](std::string state) mutable {
            if (state.empty() || core_.is_closed) return;
            command.producer_state = std::move(state);
            offloader_.add(command);
            if (!pass_next_) offloader_.resume(claim_);
        },
        [key](ShardBroker& shard, const auto& reply) {
            reply(producer_state_before(shard.core(), key));
        });
}

// --- uploading ---

bool Uploader::is_owner() {
    const bool is_recent = core_.loop.now_ms() < owner_until_ms_;
    if (is_recent || std::exchange(is_checking_owner_, true)) return is_recent;
    jobs_.run([&store = remote_.store(), claim = *claim_] { return check_ownership(store, claim); },
              [this, claim = claim_](const Status& status) {
                  is_checking_owner_ = false;
                  if (claim != claim_) return resume();
                  if (!status) return note_result(status);
                  owner_until_ms_ = core_.loop.now_ms() + kOwnershipCacheMs;
                  resume();
              });
    return is_recent;
}

// The queue waits for the end of a pass, so that the small segments of all partitions share
// objects.
void Uploader::resume() {
    if (core_.is_closed || !claim_ || pass_next_ || running_cuts_ > 0 ||
        core_.loop.now_ms() < retry_at_ms_)
        return;
    if (queued_.empty()) {
        if (running_uploads_ == 0 && filler_ == nullptr && !is_checking_owner_)
            remote_.forget("upload");
        return;
    }
    if (!is_owner()) return;
    if (filler_ != nullptr || running_uploads_ >= remote_.options().parallel_uploads) return;
    // The classes take turns, but compactions wait for the uploads of class 0.
    std::optional<UploadTask> task;
    while (!task && !queues_.empty()) {
        const auto next = queues_.upper_bound(filled_class_);
        filled_class_ =
            (next == queues_.end() || queues_.contains(0) ? queues_.begin() : next)->first;
        task = next_task();
    }
    if (!task) return;
    filler_ = std::make_shared<ObjectFiller>(
        core_, jobs_, remote_.options().object_bytes, [this] { return next_task(); },
        [this](FilledObject object) { upload(std::move(object)); });
    filler_->start(*std::move(task));
}

std::optional<UploadTask> Uploader::next_task() {
    while (queues_.contains(filled_class_)) {
        std::deque<cluster::TopicId>& queue = queues_.at(filled_class_);
        const cluster::TopicId id = queue.front();
        queue.pop_front();
        if (queue.empty()) queues_.erase(filled_class_);
        queued_.erase(id);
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
                          {id,
                           topic.last().number,
                           topic.compacted.companion,
                           {},
                           transactions_before(core_.state(), *partition, *range)}};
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
        const cluster::RemoteLog* log =
            core_.state().data().remote_log(cluster::replacement_key(id));
        if (log == nullptr) log = core_.state().data().remote_log(id);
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
