#include "walrus/broker/share/share_coordinator.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/share/share_operations.h"
#include "walrus/broker/share/state_client.h"
#include "walrus/broker/share/state_writer.h"
#include "walrus/cluster/metadata/note_budget.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::broker {
namespace {

ErrorCode share_operation_error(const Status& status) {
    if (status) return ErrorCode::kNone;
    const Errc code = status.error().code;
    return code == Errc::kNotLeader || code == Errc::kFenced ? ErrorCode::kNotCoordinator
                                                             : ErrorCode::kCoordinatorNotAvailable;
}

// Returns true if the budget has space for `count` new states of the group.
bool new_states_fit(const MainCore& core, const std::string& group, std::size_t count) {
    constexpr std::size_t kChargedBytesPerEntry = 192;
    const auto budget = cluster::note_budget(core.state(), cluster::NoteKind::kShareGroups);
    return budget.used_bytes + 2 * count * (group.size() + kChargedBytesPerEntry) <=
           budget.limit_bytes;
}

// Collects the high watermarks of the partitions, and reports after the last response.
struct ShareLagQuery {
    struct Entry {
        ShareOffset offset;
        cluster::ShareState state;
        Offset log_start;
    };

    std::map<cluster::TopicId, Entry> entries;
    std::size_t running = 1;
    ShareCoordinator::Offsets done;

    void add_ends(const std::map<cluster::TopicId, Offset>& ends) {
        for (const auto& [id, end] : ends)
            if (const auto at = entries.find(id); at != entries.end())
                at->second.offset.lag =
                    static_cast<std::int64_t>(at->second.state.lag(at->second.log_start, end));
        if (--running > 0) return;
        std::vector<ShareOffset> offsets;
        offsets.reserve(entries.size());
        for (auto& [id, entry] : entries) offsets.push_back(std::move(entry.offset));
        std::ranges::sort(offsets, {}, [](const ShareOffset& each) {
            return std::tie(each.place.topic, each.place.partition);
        });
        done(std::move(offsets));
    }
};

}  // namespace

bool ShareCoordinator::exists(std::string_view group) const {
    return context_.is_open() && context_.has_group(group);
}

std::optional<std::string> ShareCoordinator::group_after(std::string_view after) const {
    if (!context_.is_open()) return std::nullopt;
    const auto& notes = context_.core.state().data().notes;
    const auto next = notes.upper_bound(cluster::share_group_note(after));
    if (next == notes.end() || !next->first.starts_with(cluster::kShareGroupNotes))
        return std::nullopt;
    return next->first.substr(cluster::kShareGroupNotes.size());
}

// --- members ---

void ShareCoordinator::forget_members(std::uint32_t log) {
    std::erase_if(groups_, [log](const auto& each) { return is_in_log(each.first, log); });
    if (log == kAllLogs) coordinator_since_ms_.fill(context_.core.loop.now_ms());
    coordinator_since_ms_.at(log) = context_.core.loop.now_ms();
}

std::shared_ptr<ShareCoordinator::Loaded> ShareCoordinator::load(const std::string& group) {
    if (!exists(group)) return nullptr;
    const std::uint64_t now_ms = context_.core.loop.now_ms();
    std::shared_ptr<Loaded>& slot = groups_[group];
    if (slot == nullptr)
        slot = std::make_shared<Loaded>(
            Loaded{{context_.core.state().note(cluster::share_members_note(group)).text,
                    coordinator_since_ms_.at(cluster::coordinator_log_number(group)) +
                        context_.config_of(group).session_ms}});
    std::shared_ptr<Loaded> loaded = slot;
    loaded->group.expire_members(now_ms);
    store_members(group, loaded);
    return loaded;
}

const ShareGroup* ShareCoordinator::find(const std::string& group) {
    const std::shared_ptr<Loaded> loaded = load(group);
    return loaded == nullptr ? nullptr : &loaded->group;
}

void ShareCoordinator::store_members(const std::string& group,
                                     const std::shared_ptr<Loaded>& loaded) {
    constexpr std::uint64_t kStoreDelayMs = 100;
    if (loaded->stored_epoch == loaded->group.epoch() || std::exchange(loaded->is_storing, true))
        return;
    context_.core.later(
        [this, group, weak = std::weak_ptr(loaded)] {
            const std::shared_ptr<Loaded> current = weak.lock();
            if (current == nullptr || !exists(group)) return;
            // The entry must not outlive a deletion of the group.  The next sweep tries again.
            current->is_storing = !context_.core.group_operations->is_running(group);
            if (!current->is_storing) return;
            std::string text = current->group.stored();
            if (text.size() > kShareCommandBytes || !context_.admit_state(group)) text.clear();
            write_share_entries(
                context_.core, group, {{cluster::share_members_note(group), std::move(text)}},
                [this, group, weak, epoch = current->group.epoch()](const Status& status) {
                    const std::shared_ptr<Loaded> written = weak.lock();
                    if (written == nullptr) return;
                    written->is_storing = false;
                    if (status) written->stored_epoch = epoch;
                    if (status) store_members(group, written);
                });
        },
        kStoreDelayMs);
}

void ShareCoordinator::heartbeat(const ShareHeartbeat& beat,
                                 const ShareGroup::FindTopic& find_topic,
                                 std::function<void(const ShareHeartbeatResult&)> done) {
    const auto repetition = [&]() -> Done {
        return [this, beat, find_topic, done](ErrorCode error) {
            error == ErrorCode::kNone ? heartbeat(beat, find_topic, done) : done({error});
        };
    };
    if (GroupOperations& operations = *context_.core.group_operations;
        operations.is_running(beat.group))
        return operations.wait(beat.group, [repeat = repetition()](const Status& status) {
            repeat(share_operation_error(status));
        });
    const std::shared_ptr<Loaded> loaded = load(beat.group);
    // A running consumer joins again after UNKNOWN_MEMBER_ID, but fails after GROUP_ID_NOT_FOUND.
    if (loaded == nullptr && beat.epoch != ShareHeartbeat::kJoins)
        return done({beat.epoch > 0 ? ErrorCode::kUnknownMemberId : ErrorCode::kGroupIdNotFound,
                     "the share group does not exist"});
    if (loaded == nullptr) {
        if (!context_.admit_state(beat.group))
            return done({ErrorCode::kCoordinatorNotAvailable,
                         "the cluster has no space for further share groups"});
        return run(beat.group, {GroupOperation::Kind::kResetShareOffsets}, 0, repetition());
    }
    const ShareConfig config = context_.config_of(beat.group);
    ShareHeartbeatResult result =
        loaded->group.heartbeat(beat, find_topic, context_.options().max_members,
                                context_.core.loop.now_ms() + config.session_ms);
    if (result.error == ErrorCode::kNone && result.epoch > 0)
        result.interval_ms = config.heartbeat_ms;
    store_members(beat.group, loaded);
    done(result);
}

void ShareCoordinator::expire_members() {
    const std::uint64_t now_ms = context_.core.loop.now_ms();
    std::erase_if(groups_, [&](const auto& each) {
        const auto& [name, loaded] = each;
        loaded->group.expire_members(now_ms);
        store_members(name, loaded);
        return !exists(name) || (loaded->group.members().empty() && !loaded->is_storing);
    });
}

// --- stored states ---

void ShareCoordinator::run(const std::string& group, const GroupOperation& operation,
                           std::size_t partitions, Done done) {
    if (!exists(group)) groups_.erase(group);  // A deleted group may still be in memory.
    const StatusCallback respond = [done = std::move(done)](const Status& status) {
        done(share_operation_error(status));
    };
    context_.core.group_operations->run(
        group, operation, partitions <= share_partitions_per_command(group),
        [this, group, partitions, respond](const Status& status) {
            if (!status || partitions == 0) return respond(status);
            context_.core.share_states->announce_reset(group, respond);
        });
}

std::vector<std::string> ShareCoordinator::topics_of(const std::string& group) const {
    std::set<std::string> topics;
    for (const cluster::TopicId id : share_partitions_of(context_.core, group))
        if (const ClusterPartitionView* const partition = context_.find_partition(id))
            topics.insert(partition->place().name);
    return {topics.begin(), topics.end()};
}

void ShareCoordinator::describe_offsets(const std::string& group, Offsets done) {
    std::vector<cluster::TopicId> partitions = share_partitions_of(context_.core, group);
    std::vector<ShareStateKey> keys;
    keys.reserve(partitions.size());
    for (const cluster::TopicId id : partitions) keys.push_back({group, id});
    context_.core.share_states->read(
        std::move(keys), [this, partitions = std::move(partitions),
                          done = std::move(done)](const Result<std::vector<std::string>>& states) {
            states ? describe_states(partitions, *states, done) : done(states.error());
        });
}

void ShareCoordinator::describe_states(const std::vector<cluster::TopicId>& partitions,
                                       const std::vector<std::string>& states, Offsets done) {
    constexpr std::size_t kPartitionsPerCall = 5'000;
    MainCore& core = context_.core;
    const auto query = std::make_shared<ShareLagQuery>();
    query->done = std::move(done);
    std::map<cluster::NodeId, HighWatermarksCall> calls;
    const auto send = [&](cluster::NodeId leader, const HighWatermarksCall& call) {
        ++query->running;
        core.member->call(leader, encode_call(call), core.options.call_timeout_ms,
                          [query](const Result<std::string>& bytes) {
                              const auto answer =
                                  bytes ? decode_high_watermarks_answer(*bytes) : bytes.error();
                              query->add_ends(answer.value_or(HighWatermarksAnswer()).offsets);
                          });
    };
    for (std::size_t i = 0; i < partitions.size(); ++i) {
        const cluster::TopicId id = partitions[i];
        const ClusterPartitionView* const partition = context_.find_partition(id);
        const cluster::Topic* const topic = core.topic(id);
        auto state = cluster::decode_share_state(states[i]);
        if (partition == nullptr || topic == nullptr || !state) continue;
        query->entries[id] = {{{partition->place().name, partition->place().index},
                               client_offset(state->start),
                               -1,
                               static_cast<std::int32_t>(topic->last().leader_epoch)},
                              *std::move(state),
                              topic->log_start_offset()};
        const cluster::NodeId leader = core.leader_of(*topic);
        if (leader == cluster::kNobody) continue;
        calls[leader].partitions.push_back(id);
        if (calls[leader].partitions.size() == kPartitionsPerCall)
            send(leader, calls.extract(leader).mapped());
    }
    for (const auto& [leader, call] : calls) send(leader, call);
    query->add_ends({});
}

ErrorCode ShareCoordinator::check_empty(const std::string& group) {
    if (context_.core.group_operations->is_running(group))
        return ErrorCode::kCoordinatorLoadInProgress;
    const ShareGroup* const found = find(group);
    if (found == nullptr) return ErrorCode::kGroupIdNotFound;
    return found->members().empty() ? ErrorCode::kNone : ErrorCode::kNonEmptyGroup;
}

void ShareCoordinator::reset_offsets(const std::string& group,
                                     const std::vector<ShareOffset>& offsets, Done done) {
    if (const ErrorCode error = check_empty(group);
        error != ErrorCode::kNone && error != ErrorCode::kGroupIdNotFound)
        return done(error);
    const MainCore& core = context_.core;
    GroupOperation reset{GroupOperation::Kind::kResetShareOffsets};
    std::size_t new_states = 0;
    for (const ShareOffset& offset : offsets) {
        const cluster::Topic* const topic = core.find(offset.place.topic, offset.place.partition);
        if (topic == nullptr) continue;
        reset.offsets[topic->id] =
            offset.start < 0 ? GroupOperation::kDeleted : static_cast<std::uint64_t>(offset.start);
        if (core.state().note(cluster::share_state_note(group, topic->id)).version == 0)
            ++new_states;
    }
    if ((!exists(group) || new_states > 0) &&
        !(context_.admit_state(group) && new_states_fit(core, group, new_states)))
        return done(ErrorCode::kPolicyViolation);
    run(group, reset, reset.offsets.size(), std::move(done));
}

void ShareCoordinator::delete_offsets(const std::string& group,
                                      const std::vector<std::string>& topics, Done done) {
    if (const ErrorCode error = check_empty(group); error != ErrorCode::kNone) return done(error);
    const std::set<std::string> names(topics.begin(), topics.end());
    GroupOperation reset{GroupOperation::Kind::kResetShareOffsets};
    for (const cluster::TopicId id : share_partitions_of(context_.core, group)) {
        const ClusterPartitionView* const partition = context_.find_partition(id);
        if (partition != nullptr && names.contains(partition->place().name))
            reset.offsets[id] = GroupOperation::kDeleted;
    }
    run(group, reset, reset.offsets.size(), std::move(done));
}

void ShareCoordinator::remove(const std::string& group, Done done) {
    if (const ErrorCode error = check_empty(group); error != ErrorCode::kNone) return done(error);
    run(group, {GroupOperation::Kind::kDeleteShareGroup},
        share_partitions_of(context_.core, group).size(), std::move(done));
}

}  // namespace walrus::broker
