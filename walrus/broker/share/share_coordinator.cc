#include "walrus/broker/share/share_coordinator.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "walrus/base/text.h"
#include "walrus/broker/call_codec.h"
#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/share/state_writer.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::broker {
namespace {

constexpr const char* kShareGroupText = "1";

void add_state_deletion(std::vector<cluster::Note>& notes, const std::string& group,
                        cluster::TopicId partition) {
    notes.push_back({cluster::share_state_note(group, partition)});
    notes.push_back({cluster::share_use_note(partition, group)});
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
    std::function<void(std::vector<ShareOffset>)> done;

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

void ShareCoordinator::controller_changed() {
    groups_.clear();
    controller_since_ms_ = context_.core.loop.now_ms();
}

std::shared_ptr<ShareCoordinator::Loaded> ShareCoordinator::load(const std::string& group) {
    if (!exists(group)) return nullptr;
    const std::uint64_t now_ms = context_.core.loop.now_ms();
    std::shared_ptr<Loaded>& slot = groups_[group];
    if (slot == nullptr)
        slot = std::make_shared<Loaded>(
            Loaded{{context_.core.state().note(cluster::share_members_note(group)).text,
                    controller_since_ms_ + context_.config_of(group).session_ms}});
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
            std::string text = current->group.stored();
            if (text.size() > kShareCommandBytes || !context_.admit_state(group)) text.clear();
            write({{cluster::share_members_note(group), std::move(text)}},
                  [this, group, weak, epoch = current->group.epoch()](ErrorCode error) {
                      const std::shared_ptr<Loaded> written = weak.lock();
                      if (written == nullptr) return;
                      written->is_storing = false;
                      if (error == ErrorCode::kNone) written->stored_epoch = epoch;
                      if (error == ErrorCode::kNone) store_members(group, written);
                  });
        },
        kStoreDelayMs);
}

void ShareCoordinator::heartbeat(const ShareHeartbeat& beat,
                                 const ShareGroup::FindTopic& find_topic,
                                 std::function<void(const ShareHeartbeatResult&)> done) {
    const std::shared_ptr<Loaded> loaded = load(beat.group);
    // A running consumer joins again after UNKNOWN_MEMBER_ID, but fails after GROUP_ID_NOT_FOUND.
    if (loaded == nullptr && beat.epoch != ShareHeartbeat::kJoins)
        return done({beat.epoch > 0 ? ErrorCode::kUnknownMemberId : ErrorCode::kGroupIdNotFound,
                     "the share group does not exist"});
    if (loaded == nullptr) {
        if (!context_.admit_state(beat.group))
            return done({ErrorCode::kCoordinatorNotAvailable,
                         "the cluster has no space for further share groups"});
        return write({{cluster::share_group_note(beat.group), kShareGroupText}},
                     [this, beat, find_topic, done = std::move(done)](ErrorCode error) {
                         error == ErrorCode::kNone ? heartbeat(beat, find_topic, done)
                                                   : done({error});
                     });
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

void ShareCoordinator::write(std::vector<cluster::Note> notes, Done done) {
    write(std::make_shared<const std::vector<cluster::Note>>(std::move(notes)), 0, std::move(done));
}

// A command ends after an even number of entries, so that a state stays together with its index.
void ShareCoordinator::write(std::shared_ptr<const std::vector<cluster::Note>> notes,
                             std::size_t first, Done done) {
    constexpr std::size_t kNotesPerWrite = 512;
    if (!context_.is_open()) return done(ErrorCode::kCoordinatorNotAvailable);
    if (first == notes->size()) return done(ErrorCode::kNone);
    member::ClusterMember& member = *context_.core.cluster_member;
    if (member.controller() != context_.core.self()) return done(ErrorCode::kNotCoordinator);
    cluster::SetNotes command;
    std::size_t end = first;
    for (std::size_t bytes = 0; end < notes->size() && command.notes.size() < kNotesPerWrite &&
                                (bytes < kShareCommandBytes || end % 2 == 1);
         ++end) {
        const cluster::Note& note = command.notes.emplace_back((*notes)[end]);
        bytes += note.name.size() + note.text.size();
    }
    member.propose_in_term(
        member.controller_term(), std::move(command),
        [this, alive = std::weak_ptr(context_.core.alive), notes = std::move(notes), end,
         done = std::move(done)](const Result<cluster::CommandResult>& result) {
            if (alive.expired()) return;
            if (result && result->applied()) return write(notes, end, done);
            done(!result && result.error().code == Errc::kNotLeader
                     ? ErrorCode::kNotCoordinator
                     : ErrorCode::kCoordinatorNotAvailable);
        });
}

std::vector<cluster::TopicId> ShareCoordinator::partitions_of(const std::string& group) const {
    std::vector<cluster::TopicId> ids;
    const auto& notes = context_.core.state().data().notes;
    const std::string prefix = cluster::share_state_prefix(group);
    for (auto at = notes.lower_bound(prefix); at != notes.end() && at->first.starts_with(prefix);
         ++at)
        ids.push_back(leading_number(std::string_view(at->first).substr(prefix.size())));
    return ids;
}

std::vector<std::string> ShareCoordinator::topics_of(const std::string& group) const {
    std::set<std::string> topics;
    for (const cluster::TopicId id : partitions_of(group))
        if (const ClusterPartitionView* const partition = context_.find_partition(id))
            topics.insert(partition->place().name);
    return {topics.begin(), topics.end()};
}

void ShareCoordinator::describe_offsets(const std::string& group,
                                        std::function<void(std::vector<ShareOffset>)> done) {
    constexpr std::size_t kPartitionsPerCall = 5'000;
    Core& core = context_.core;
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
    for (const cluster::TopicId id : partitions_of(group)) {
        const ClusterPartitionView* const partition = context_.find_partition(id);
        const cluster::Topic* const topic = core.topic(id);
        auto state = cluster::decode_share_state(
            core.state().note(cluster::share_state_note(group, id)).text);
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
    const ShareGroup* const found = find(group);
    if (found == nullptr) return ErrorCode::kGroupIdNotFound;
    return found->members().empty() ? ErrorCode::kNone : ErrorCode::kNonEmptyGroup;
}

void ShareCoordinator::reset_offsets(const std::string& group,
                                     const std::vector<ShareOffset>& offsets, Done done) {
    if (check_empty(group) == ErrorCode::kNonEmptyGroup) return done(ErrorCode::kNonEmptyGroup);
    const auto has_state = [&](const ShareOffset& each) {
        const cluster::Topic* const topic =
            context_.core.find(each.place.topic, each.place.partition);
        return topic == nullptr ||
               context_.core.state().note(cluster::share_state_note(group, topic->id)).version != 0;
    };
    if ((!exists(group) || !std::ranges::all_of(offsets, has_state)) &&
        !context_.admit_state(group))
        return done(ErrorCode::kPolicyViolation);
    std::vector<cluster::Note> notes = {{cluster::share_group_note(group), kShareGroupText},
                                        {cluster::share_members_note(group)}};
    for (const ShareOffset& offset : offsets) {
        const cluster::Topic* const topic =
            context_.core.find(offset.place.topic, offset.place.partition);
        if (topic == nullptr) continue;
        const cluster::ShareState state{.start = Offset{static_cast<std::uint64_t>(offset.start)}};
        if (offset.start < 0) {
            add_state_deletion(notes, group, topic->id);
            continue;
        }
        notes.push_back({cluster::share_state_note(group, topic->id), encode(state)});
        notes.push_back({cluster::share_use_note(topic->id, group), kShareGroupText});
    }
    write(std::move(notes), std::move(done));
}

void ShareCoordinator::delete_offsets(const std::string& group,
                                      const std::vector<std::string>& topics, Done done) {
    if (const ErrorCode error = check_empty(group); error != ErrorCode::kNone) return done(error);
    const std::set<std::string> names(topics.begin(), topics.end());
    std::vector<cluster::Note> notes;
    for (const cluster::TopicId id : partitions_of(group)) {
        const ClusterPartitionView* const partition = context_.find_partition(id);
        if (partition != nullptr && names.contains(partition->place().name))
            add_state_deletion(notes, group, id);
    }
    write(std::move(notes), std::move(done));
}

void ShareCoordinator::remove(const std::string& group, Done done) {
    if (const ErrorCode error = check_empty(group); error != ErrorCode::kNone) return done(error);
    std::vector<cluster::Note> notes;
    for (const cluster::TopicId id : partitions_of(group)) add_state_deletion(notes, group, id);
    notes.push_back({cluster::share_members_note(group)});
    notes.push_back({cluster::share_group_note(group)});
    groups_.erase(group);
    write(std::move(notes), std::move(done));
}

}  // namespace walrus::broker
