#include "walrus/broker/groups/logs/group_mover.h"

#include <algorithm>
#include <bitset>
#include <utility>
#include <vector>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/log.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/groups/logs/read_floors.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/transactions/open_transaction_index.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kMoverPauseMs = 5;
constexpr std::uint64_t kMoverRetryMs = 100;
// A broker moves about this many groups or offsets at a time, and examines as many groups per step.
constexpr std::size_t kMovingGroups = 256;
constexpr std::size_t kMovingOffsets = 8'192;

using LogSet = std::bitset<cluster::kCoordinatorLogs>;

// Adds the logs of the groups whose names follow `prefix` in the keys of `map`.
void add_logs_of(const auto& map, std::string_view prefix, LogSet& logs) {
    for (auto at = map.upper_bound(std::string(prefix));
         at != map.end() && at->first.starts_with(prefix) && !logs.all(); ++at)
        logs.set(
            cluster::coordinator_log_number(std::string_view(at->first).substr(prefix.size())) - 1);
}

bool has_transactional_ids(const cluster::ClusterData& data) {
    const auto first = data.notes.lower_bound(kTransactionNotes);
    return first != data.notes.end() && first->first.starts_with(kTransactionNotes);
}

LogSet logs_needed_by(const cluster::ClusterData& data) {
    LogSet logs;
    add_logs_of(data.group_index.groups(), "", logs);
    for (const std::string_view prefix :
         {kGroupNotes, kGroupOperationNotes, std::string_view(cluster::kShareGroupNotes),
          kTransactionNotes})
        add_logs_of(data.notes, prefix, logs);
    return logs;
}

}  // namespace

GroupMover::GroupMover(MainCore& core)
    : core_(core), images_(core, kGroupNotes, kGroupChunkNotes), writer_(core) {}

bool GroupMover::is_waiting(std::string_view group) const {
    return core_.state().data().group_index.groups().contains(group) ||
           (may_have_images_ && core_.state().note(group_note(group)).version != 0);
}

std::optional<std::string> GroupMover::next_waiting(std::string_view after) const {
    std::optional<std::string> first = may_have_images_ ? images_.group_after(after) : std::nullopt;
    lower_to_next_key(first, core_.state().data().group_index.groups(), after);
    return first;
}

bool GroupMover::is_handover_imminent() const {
    return !core_.has_group_logs && core_.options.uses_group_logs &&
           core_.state().has(cluster::Feature::kCoordinatorLogs) && !is_any_waiting() &&
           !has_transactional_ids(core_.state().data());
}

void GroupMover::prefer(std::string_view group) {
    if (core_.has_group_logs && !group.empty()) start_move(std::string(group));
}

void GroupMover::wake() {
    if (core_.is_closed || is_scheduled_) return;
    if (!core_.has_group_logs) {
        if (core_.options.uses_group_logs && core_.member->controller() == core_.self() &&
            core_.state().has(cluster::Feature::kCoordinatorLogs))
            schedule(0);
        return;
    }
    may_have_images_ = may_have_images_ && images_.group_after("");
    bool has_work = is_any_waiting() || has_transactional_ids(core_.state().data());
    for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs && !has_work; ++log)
        has_work =
            core_.coordinators->state(log) != nullptr && !core_.log_offsets->has_imported(log);
    if (has_work) schedule(0);
}

void GroupMover::close() {
    images_.close();
    writer_.fail_queued(broker_closed());
}

void GroupMover::schedule(std::uint64_t delay_ms) {
    if (!std::exchange(is_scheduled_, true)) core_.later([this] { run(); }, delay_ms);
}

void GroupMover::run() {
    is_scheduled_ = false;
    if (core_.is_closed) return;
    const bool is_controller = core_.member->controller() == core_.self();
    if (!core_.has_group_logs) {
        if (!is_controller) return;
        if (create_logs()) hand_over();
        return schedule(kMoverRetryMs);
    }
    for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs; ++log) import_pending(log);
    if (!is_any_waiting() && !has_transactional_ids(core_.state().data())) {
        if (std::exchange(reports_end_, false))
            log(LogLevel::kInfo,
                "all consumer groups and transactional ids have moved to the coordinator logs");
        return;
    }
    reports_end_ = reports_end_ || is_controller;
    if (is_controller && core_.loop.now_ms() >= logs_due_ms_) {
        logs_due_ms_ = core_.loop.now_ms() + kMoverRetryMs;
        create_logs();
    }
    for (std::size_t i = 0; i < kMovingGroups && !core_.is_closed; ++i) {
        if (moving_.size() >= kMovingGroups || moving_offsets_ >= kMovingOffsets) break;
        last_group_ = next_waiting(last_group_).value_or("");
        if (last_group_.empty()) break;
        start_move(last_group_);
    }
    schedule(moving_.empty() && last_group_.empty() ? kMoverRetryMs : kMoverPauseMs);
}

// --- on the controller ---

bool GroupMover::create_logs() {
    const LogSet needed = logs_needed_by(core_.state().data());
    bool all_exist = true;
    for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs; ++log) {
        if (!needed.test(log - 1)) continue;
        core_.coordinators->find_leader(log);
        all_exist = all_exist && core_.coordinators->partition(log) != nullptr;
    }
    return all_exist;
}

// The command also ends the epoch of the transaction coordinator, whose commands in flight could
// otherwise change offsets afterwards.
void GroupMover::hand_over() {
    const cluster::KeptNote& reign = core_.state().note(kTransactionReignNote);
    // The coordinator logs name a transaction by its entry in this index.
    if (reign.version != 0 && !OpenTransactionIndex::is_complete(core_.state())) return;
    if (std::exchange(is_handing_over_, true)) return;
    cluster::SetNotes command{
        {{cluster::kGroupLogsNote, "used", 0}, {kTransactionReignNote, reign.text, reign.version}}};
    const bool has_groups = is_any_waiting() || has_transactional_ids(core_.state().data());
    core_.member->propose(std::move(command),
                          [this, alive = std::weak_ptr(core_.alive),
                           has_groups](const Result<cluster::CommandResult>& result) {
                              if (alive.expired()) return;
                              is_handing_over_ = false;
                              if (!result || !result->applied() || !has_groups) return;
                              reports_end_ = true;
                              reached<"live groups move to coordinator logs">();
                              log(LogLevel::kInfo,
                                  "moving the consumer groups and transactional ids from the "
                                  "cluster metadata to the coordinator logs");
                          });
}

// --- on the leader of a log ---

// A transaction cannot finish before the log has handled its marker, which is after this import.
// The metadata keeps it until then.
void GroupMover::import_pending(std::uint32_t log) {
    if (core_.coordinators->state(log) == nullptr || core_.log_offsets->has_imported(log) ||
        !importing_.insert(log).second)
        return;
    const auto operation = [this, log](CoordinatorState& state) {
        if (!state.get(kPendingImportedKey).empty()) return;
        state.put(kPendingImportedKey, "1");
        const cluster::ClusterState& metadata = core_.state();
        for (const std::string& name : OpenTransactionIndex::names_after(metadata, "", SIZE_MAX)) {
            const Transaction transaction = find_transaction(metadata, name);
            const TransactionSerial serial{
                transaction.producer, OpenTransactionIndex::began(metadata, transaction.producer)};
            for (const cluster::CursorCommit& each : transaction.offsets) {
                if (cluster::coordinator_log_number(each.consumer) != log) continue;
                reached<"a pending offset moves to a coordinator log">();
                const cluster::Cursor cursor{.offset = each.offset, .note = each.note};
                const PartitionOffset offset{each.topic, committed_of(cursor)};
                add_pending_offsets(state, each.consumer, serial, {&offset, 1}, each.generation);
            }
        }
    };
    core_.coordinators->submit(log, operation, [this, log](const Status&) {
        importing_.erase(log);
        wake();
    });
}

void GroupMover::start_move(const std::string& group) {
    const std::uint32_t log = cluster::coordinator_log_number(group);
    if (!core_.log_offsets->is_ready(log) || !is_waiting(group) || !moving_.insert(group).second)
        return;
    cluster::GroupOffsetChanges deletions{.group = group,
                                          .observed_index = core_.state().applied_index(),
                                          .guard = cluster::kGroupLogsNote};
    std::vector<PartitionOffset> offsets;
    const cluster::GroupIndex::Groups& index = core_.state().data().group_index.groups();
    if (const auto entry = index.find(group); entry != index.end())
        // The index removes its last partition fastest.
        for (const cluster::TopicId id : std::views::reverse(entry->second.partitions)) {
            const cluster::Topic* const partition = core_.topic(id);
            if (partition == nullptr || !partition->cursors.contains(group)) continue;
            offsets.push_back({id, committed_of(partition->cursors.at(group))});
            deletions.deletions.push_back(id);
        }
    std::ranges::reverse(offsets);
    moving_offsets_ += offsets.size();
    const StatusCallback end_move = [this, group, count = offsets.size()](const Status& status) {
        core_.later(
            [this, group, count] {
                moving_.erase(group);
                moving_offsets_ -= count;
            },
            status ? 0 : kMoverRetryMs);
    };
    StatusCallback on_stored = core_.read_floors->protect_before(
        offsets, [this, group, deletions = std::move(deletions), end_move](const Status& status) {
            status ? delete_moved(group, deletions, end_move) : end_move(status);
        });
    // An interrupted deletion leaves no image behind, and the log has the image by then.
    auto operation = [group, offsets = std::move(offsets),
                      image = images_.find(group)](CoordinatorState& state) mutable {
        import_offsets(state, group, offsets);
        if (!image.empty()) replace_image(state, group, std::move(image));
    };
    core_.coordinators->submit(log, std::move(operation), std::move(on_stored));
}

void GroupMover::delete_moved(const std::string& group, cluster::GroupOffsetChanges deletions,
                              StatusCallback done) {
    writer_.submit(std::move(deletions),
                   [this, group, done = std::move(done)](const Status& status) {
                       status ? images_.keep(group, "", done) : done(status);
                   });
}

}  // namespace walrus::broker
