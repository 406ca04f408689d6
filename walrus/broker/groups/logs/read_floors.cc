#include "walrus/broker/groups/logs/read_floors.h"

#include <algorithm>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/text.h"
#include "walrus/broker/call_codec.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/outcomes.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/segment_list.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kFloorPollMs = 500;
constexpr std::uint64_t kFloorFollowUpMs = 10;
constexpr std::size_t kFloorsPerCommand = 512;
constexpr int kFloorRetries = 20;

Offset floor_below(const cluster::Topic& partition, Offset position) {
    const cluster::Segment* const segment = cluster::segment_containing(partition, position);
    return segment == nullptr ? Offset() : segment->base;
}

bool reclaims_read(const cluster::Topic* partition) {
    return partition != nullptr && partition->config.retention.reclaim_read;
}

}  // namespace

struct ReadFloors::Poll {
    // A partition's floor when the poll began.
    struct Before {
        cluster::ReadFloor floor;
        cluster::Index version = 0;
    };

    std::map<cluster::TopicId, Before> floors;
    std::vector<cluster::Note> changes;
    Positions slowest;
    std::size_t running = 1;
    bool has_failed = false;
};

// A partition may have been deleted before an earlier controller could delete its floor.
ReadFloors::ReadFloors(MainCore& core) : core_(core) {
    const auto& notes = core_.state().data().notes;
    for (auto at = notes.lower_bound(std::string(cluster::kReadFloorNotes));
         at != notes.end() && at->first.starts_with(cluster::kReadFloorNotes); ++at)
        partitions_.insert(
            leading_number(std::string_view(at->first).substr(cluster::kReadFloorNotes.size())));
    is_running_ = !partitions_.empty();
    if (is_running_) schedule(kFloorPollMs);
}

// --- on a coordinator ---

// The floors are compared only after the offsets are stored.  A poll that has missed the offsets
// has made this broker apply its candidates by then.  A partition that has the config only later is
// polled after that operation.
StatusCallback ReadFloors::protect_before(const std::vector<PartitionOffset>& offsets,
                                          StatusCallback done) {
    Positions positions;
    for (const auto& [partition, committed] : offsets)
        if (reclaims_read(core_.topic(partition)))
            positions[partition] = protected_position(committed.offset);
    if (positions.empty()) return done;
    return [this, positions = std::move(positions), done = std::move(done)](const Status& status) {
        status ? lower(positions, kFloorRetries, done) : done(status);
    };
}

void ReadFloors::lower(Positions positions, int retries, StatusCallback done) {
    if (core_.is_closed) return done(broker_closed());
    cluster::SetNotes command;
    for (const auto& [id, position] : positions) {
        const cluster::Topic* const partition = core_.topic(id);
        if (!reclaims_read(partition) || command.notes.size() == kFloorsPerCommand) continue;
        cluster::ReadFloor floor = cluster::read_floor_of(core_.state().data(), *partition);
        if (position >= floor.candidate) continue;
        floor.candidate = floor_below(*partition, position);
        floor.confirmed = std::min(floor.confirmed, floor.candidate);
        const std::string name = cluster::read_floor_note(id);
        command.notes.push_back({name, cluster::encode(floor), core_.state().note(name).version});
    }
    if (command.notes.empty()) return done({});
    reached<"a commit lowers a read floor">();
    core_.member->propose(
        std::move(command),
        [this, alive = std::weak_ptr(core_.alive), positions = std::move(positions), retries,
         done = std::move(done)](const Result<cluster::CommandResult>& result) {
            if (alive.expired()) return done(broker_closed());
            if (!result) return done(result.error());
            if (result->applied()) return lower(positions, retries, done);
            if (retries > 0) return lower(positions, retries - 1, done);
            done(command_error("cannot protect unread records from walrus.reclaim.read",
                               result->outcome));
        });
}

// --- on the controller ---

void ReadFloors::partition_changed(cluster::TopicId id) {
    if (!reclaims_read(core_.topic(id))) return;
    partitions_.insert(id);
    if (!std::exchange(is_running_, true)) schedule(kFloorFollowUpMs);
}

void ReadFloors::schedule(std::uint64_t delay_ms) {
    core_.later([this] { poll(); }, delay_ms);
}

void ReadFloors::poll() {
    is_running_ = !core_.is_closed && !partitions_.empty();
    if (!is_running_) return;
    const bool is_in_charge = core_.has_group_logs && core_.member->controller() == core_.self();
    const auto poll = std::make_shared<Poll>();
    SlowestOffsetsCall call{.applied_index = core_.state().applied_index()};
    auto at = partitions_.lower_bound(next_partition_);
    for (std::size_t i = 0; i < kFloorsPerCommand && at != partitions_.end(); ++i) {
        const cluster::Topic* const partition = core_.topic(*at);
        const std::string name = cluster::read_floor_note(*at);
        const cluster::Index version = core_.state().note(name).version;
        if (!reclaims_read(partition)) {
            if (is_in_charge && version != 0) poll->changes.push_back({name, "", version});
            at = version == 0 ? partitions_.erase(at) : std::next(at);
            continue;
        }
        ++at;
        if (!is_in_charge) continue;
        const cluster::ReadFloor floor = cluster::read_floor_of(core_.state().data(), *partition);
        // Nothing can be deleted from a partition that has only its open segment.
        if (partition->segments.size() == 1 && floor.confirmed == floor.candidate) continue;
        poll->floors[partition->id] = {floor, version};
        call.partitions.push_back(partition->id);
    }
    next_partition_ = at == partitions_.end() ? 0 : *at;
    const auto on_response = [this, alive = std::weak_ptr(core_.alive),
                              poll](const Result<std::string>& bytes) {
        const auto answer = bytes ? decode_slowest_offsets_answer(*bytes) : bytes.error();
        poll->has_failed = poll->has_failed || !answer || answer->error;
        if (answer)
            for (const auto& [id, position] : answer->positions) {
                Offset& lowest = poll->slowest.try_emplace(id, position).first->second;
                lowest = std::min(lowest, position);
            }
        if (--poll->running == 0 && !alive.expired() && !core_.is_closed) store(*poll);
    };
    for (call.log = 1; call.log <= cluster::kCoordinatorLogs && !call.partitions.empty();
         ++call.log) {
        const cluster::Topic* const log = core_.coordinators->partition(call.log);
        if (log == nullptr) continue;
        const cluster::NodeId leader = core_.leader_of(*log);
        poll->has_failed = poll->has_failed || leader == cluster::kNobody;
        if (poll->has_failed) break;
        ++poll->running;
        core_.member->call(leader, encode_call(call), core_.options.call_timeout_ms, on_response);
    }
    on_response(encode_answer(SlowestOffsetsAnswer()));
}

void ReadFloors::store(const Poll& poll) {
    cluster::SetNotes command{poll.changes};
    for (const auto& [id, before] : poll.floors) {
        const cluster::Topic* const partition = core_.topic(id);
        if (partition == nullptr || poll.has_failed) continue;
        const auto slowest = poll.slowest.find(id);
        cluster::ReadFloor floor = before.floor;
        floor.candidate = slowest == poll.slowest.end() ? cluster::ReadFloor::kNoGroup
                                                        : floor_below(*partition, slowest->second);
        floor.confirmed = std::min(before.floor.candidate, floor.candidate);
        if (floor != before.floor)
            command.notes.push_back(
                {cluster::read_floor_note(id), cluster::encode(floor), before.version});
    }
    if (command.notes.empty()) return end_slice();
    core_.member->propose(std::move(command), [this, alive = std::weak_ptr(core_.alive)](
                                                  const Result<cluster::CommandResult>& result) {
        if (alive.expired()) return;
        has_changed_ = has_changed_ || (result && result->applied());
        end_slice();
    });
}

void ReadFloors::end_slice() {
    const bool has_more = next_partition_ != 0 || std::exchange(has_changed_, false);
    schedule(has_more ? kFloorFollowUpMs : kFloorPollMs);
}

}  // namespace walrus::broker
