#include "walrus/broker/remote/cluster_cut.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/mutants.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/share_state.h"
#include "walrus/cluster/metadata/topics/partition_config.h"
#include "walrus/cluster/metadata/topics/partition_names.h"

namespace walrus::broker {
namespace {

// A step visits about this many partitions, or ten times as many committed offsets.
constexpr std::size_t kCutStepCost = 1'000;
constexpr std::size_t kPartitionsPerCutCall = 2'000;
constexpr std::uint64_t kCutRetryMs = 10;
// Commits wait at most this long, and a millisecond more for every 25 partitions.
constexpr std::uint64_t kCommitHoldMs = 1'000;
constexpr std::uint64_t kCutTimeoutMs = 5'000;

std::size_t cut_cost(const cluster::Topic& topic) {
    return 1 + topic.cursors.size() / 10;
}

// Returns nothing for a hidden partition, and for a partition that is being created or deleted.
std::optional<cluster::TopicConfig> config_to_restore(const cluster::ClusterState& state,
                                                      const cluster::Topic& partition) {
    if (cluster::is_hidden(partition)) return std::nullopt;
    const auto [record, index] = cluster::record_of(state.data(), partition);
    if (record == nullptr) return partition.config;
    if (record->is_deleting || (index >= record->partition_count && index < record->prepared_count))
        return std::nullopt;
    if (!record->is_outdated(index)) return partition.config;
    return cluster::followed_config(state.topic(record->id)->config, partition.config,
                                    record->replication_change);
}

}  // namespace

void ClusterCut::start() {
    check_leaders(0, 0);
}

void ClusterCut::check_leaders(cluster::TopicId next, std::size_t cost) {
    const auto& topics = core_.state().data().topics;
    auto at = topics.lower_bound(next);
    for (std::size_t i = 0; i < kCutStepCost && at != topics.end(); ++i, ++at) {
        const cluster::Topic& topic = at->second;
        cost += cut_cost(topic);
        const bool has_offsets = core_.has_group_logs && cluster::is_coordinator_log(topic);
        if ((cluster::is_hidden(topic) && !has_offsets) ||
            core_.leader_of(topic) != cluster::kNobody)
            continue;
        if (!must_finish_)
            return end(Error{Errc::kBusy, fmt::format("partition {} has no leader", topic.name)});
        offline_.insert(topic.id);
    }
    if (at != topics.end())
        return core_.later(
            scope_.guard([this, next = at->first, cost] { check_leaders(next, cost); }));
    // The other brokers have about as many offsets in their logs as this one.
    cost += core_.log_offsets->offset_count() * core_.state().data().nodes.size() / 10;
    const std::uint64_t hold_ms = kCommitHoldMs + cost / 25;
    deadline_ms_ = core_.loop.now_ms() + hold_ms + kCutTimeoutMs;
    if (mutant_on(Mutant::kCheckpointIgnoresCommits)) return copy_offsets(0);
    is_holding_ = true;
    await_quiet(must_finish_ ? hold_ms + kCutTimeoutMs + 2 * core_.options.call_timeout_ms
                             : hold_ms);
}

bool ClusterCut::are_commits_settled(const CommitActivity& activity) {
    if (activity.error == ErrorCode::kNotCoordinator || offline_.empty())
        return activity.error == ErrorCode::kNone;
    const auto is_offline = [&](const cluster::Topic* log) {
        return log != nullptr && offline_.contains(log->id);
    };
    for (const std::uint32_t log : activity.missing_logs) {
        if (!is_offline(core_.coordinators->partition(log))) return false;
        lacks_coordinator_ = true;
    }
    for (const Participants& each : activity.committing) {
        if (std::ranges::none_of(each.partitions, [&](auto id) { return offline_.contains(id); }) &&
            std::ranges::none_of(each.groups, is_offline,
                                 std::bind_front(&CoordinatorRuntime::log_of, core_.coordinators)))
            return false;
        half_committed_.insert_range(each.partitions);
    }
    return true;
}

void ClusterCut::await_quiet(std::optional<std::uint64_t> hold_ms) {
    const auto on_stamp = [this](const CommitActivity& activity) {
        const bool is_quiet = are_commits_settled(activity);
        const std::uint64_t stamp = activity.stamp;
        if (is_quiet && stamp_ == stamp) return copy_offsets(0);
        stamp_ = is_quiet ? std::optional(stamp) : std::nullopt;
        if (core_.loop.now_ms() >= deadline_ms_)
            return end(Error{Errc::kTimeout,
                             "a committed transaction has not finished, or the transaction "
                             "coordinator is not ready"});
        core_.later(scope_.guard([this] { await_quiet(std::nullopt); }), is_quiet ? 0 : 2);
    };
    transactions_.hold_commits(hold_ms, scope_.guard(on_stamp), !offline_.empty());
}

void ClusterCut::copy_offsets(cluster::TopicId next) {
    const auto& topics = core_.state().data().topics;
    auto at = topics.lower_bound(next);
    for (std::size_t cost = 0; cost < kCutStepCost && at != topics.end(); ++at) {
        const cluster::Topic& topic = at->second;
        cost += cut_cost(topic);
        const std::optional<cluster::TopicConfig> config = config_to_restore(core_.state(), topic);
        if (!config) continue;
        // A topic can become complete or grow between two slices, and must have no gap.
        const auto parsed = cluster::parse_cluster_topic(topic.name);
        const auto [record, index] = cluster::record_of(core_.state().data(), topic);
        cluster::TopicId first = topic.id;
        if (record != nullptr && parsed && index > 0) {
            const auto& ids = core_.state().data().topic_ids;
            const auto before =
                ids.find(cluster::cluster_topic_name(parsed->topic, parsed->partition - 1));
            if (before != ids.end() && before->second < topic.id &&
                !entries_.contains(before->second))
                continue;
            first = record->id;
        }
        entries_[topic.id].first_partition = first;
        entries_[topic.id].partition = {.id = topic.id,
                                        .name = topic.name,
                                        .config = core_.configs.with_cleanup_defaults(*config),
                                        .cursors = {topic.cursors.begin(), topic.cursors.end()}};
        entries_[topic.id].log_start = topic.log_start_offset();
        for (const std::string_view group : share_groups_of(core_.state().data(), topic.id)) {
            std::vector<CheckpointNote>& notes = entries_[topic.id].share_states;
            const std::size_t position = notes.size();
            for (const std::string& name : {cluster::share_state_note(group, topic.id),
                                            cluster::share_use_note(topic.id, group)})
                notes.push_back({name, core_.state().note(name).text});
            if (cluster::is_continued_share_state(notes[position].text)) {
                continued_.push_back({std::string(group), topic.id});
                continued_positions_.push_back(position);
            }
            ++cost;
        }
        if (half_committed_.contains(topic.id))
            entries_[topic.id].partition.incomplete_reason =
                "a commit waits for an offline partition";
        entries_[topic.id].is_offline = offline_.contains(topic.id);
        if (!offline_.contains(topic.id)) missing_.insert(missing_.end(), topic.id);
    }
    if (at != topics.end())
        return core_.later(scope_.guard([this, next = at->first] { copy_offsets(next); }));
    if (!core_.has_group_logs) return read_share_states();
    scan_ = std::make_shared<OffsetScan>(core_, std::nullopt);
    read_logged_offsets();
}

void ClusterCut::read_logged_offsets() {
    auto on_slice = [this, began_ms = core_.loop.now_ms()](std::vector<ScannedOffset> slice) {
        deadline_ms_ += core_.loop.now_ms() - began_ms;
        if (!scan_->status() && !must_finish_) return end(scan_->status().error());
        for (ScannedOffset& each : slice) {
            const auto entry = entries_.find(each.partition);
            if (entry == entries_.end() || each.group.empty()) continue;
            const CommittedOffset& committed = each.commit.committed;
            entry->second.partition.cursors[std::move(each.group)] = {
                .offset = committed.offset,
                .note = note_of(committed),
                .expire_time_ms = committed.expire_time_ms};
        }
        if (!scan_->is_finished())
            return core_.later(scope_.guard([this] { read_logged_offsets(); }));
        if (!scan_->status())
            for (auto& [id, entry] : entries_)
                entry.partition.incomplete_reason = "the offsets of some groups are offline";
        read_share_states();
    };
    scan_->next(scope_.guard(std::move(on_slice)));
}

// A base state is behind the group, so it loses no record, but the group repeats some.
void ClusterCut::read_share_states() {
    const auto on_states =
        [this, began_ms = core_.loop.now_ms()](const Result<std::vector<std::string>>& states) {
            if (!states && !must_finish_) return end(states.error());
            if (!states) deadline_ms_ += core_.loop.now_ms() - began_ms;
            for (std::size_t i = 0; i < continued_.size(); ++i) {
                CutEntry& entry = entries_.at(continued_[i].partition);
                if (!states)
                    entry.partition.incomplete_reason = "the state of a share group is offline";
                else if (!(*states)[i].empty())
                    entry.share_states[continued_positions_[i]].text = (*states)[i];
            }
            ask_leaders();
        };
    core_.share_states->read(continued_, scope_.guard(on_states));
}

// A leader that knows the segment of this broker's metadata has all that was acknowledged so far.
void ClusterCut::ask_leaders() {
    std::map<cluster::NodeId, CutCall> calls;
    std::size_t visited = 0;
    for (auto at = missing_.begin(); at != missing_.end() && visited < 4 * kPartitionsPerCutCall;
         ++visited) {
        const cluster::Topic* const topic = core_.topic(*at);
        if (topic == nullptr) {
            at = missing_.erase(at);  // The writer leaves the whole topic out.
            continue;
        }
        const cluster::NodeId leader = core_.leader_of(*topic);
        if (leader != cluster::kNobody && calls[leader].partitions.size() < kPartitionsPerCutCall)
            calls[leader].partitions.push_back({topic->id, topic->last().number});
        ++at;
    }
    if (must_finish_ && core_.loop.now_ms() >= deadline_ms_)
        for (const cluster::TopicId id : std::exchange(missing_, {}))
            entries_.at(id).is_offline = true;
    if (missing_.empty()) return verify();
    if (core_.loop.now_ms() >= deadline_ms_)
        return end(Error{Errc::kTimeout,
                         fmt::format("the leader of partition {} has not reported its end offset",
                                     entries_.at(*missing_.begin()).partition.name)});
    running_calls_ = calls.size() + 1;
    for (const auto& [leader, call] : calls)
        core_.member->call(
            leader, encode_call(call), core_.options.call_timeout_ms,
            scope_.guard([this](const Result<std::string>& bytes) { on_cuts(bytes); }));
    on_cuts(encode_answer(CutAnswer()));
}

void ClusterCut::on_cuts(const Result<std::string>& bytes) {
    Result<CutAnswer> answer = bytes ? decode_cut_answer(*bytes) : bytes.error();
    if (answer && answer->error) return end(*answer->error);
    if (answer)
        for (PartitionCut& cut : answer->cuts)
            if (missing_.erase(cut.topic) > 0) entries_.at(cut.topic).cut = std::move(cut);
    if (--running_calls_ > 0) return;
    core_.later(scope_.guard([this] { ask_leaders(); }), missing_.empty() ? 0 : kCutRetryMs);
}

void ClusterCut::verify() {
    if (!std::exchange(is_holding_, false)) return end(std::move(entries_));
    // The hold ends only afterwards, or the first released commit would void the cut.
    const auto on_stamp = [this](const CommitActivity& activity) {
        is_holding_ = true;
        if (!are_commits_settled(activity) || stamp_ != activity.stamp)
            return end(
                Error{Errc::kBusy, "a transaction committed while the end offsets were collected"});
        if (lacks_coordinator_)
            for (auto& [id, entry] : entries_)
                if (entry.partition.incomplete_reason.empty())
                    entry.partition.incomplete_reason = "some transactions are offline";
        end(std::move(entries_));
    };
    transactions_.hold_commits(std::nullopt, scope_.guard(on_stamp), !offline_.empty());
}

void ClusterCut::end(Result<CutEntries> result) {
    scope_.cancel();
    const auto done = std::exchange(done_, {});
    if (std::exchange(is_holding_, false))
        transactions_.hold_commits(0, [](const CommitActivity&) {});
    done(std::move(result));
}

}  // namespace walrus::broker
