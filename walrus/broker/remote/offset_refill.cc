#include "walrus/broker/remote/offset_refill.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/log.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/logs/log_offsets.h"
#include "walrus/broker/groups/logs/read_floors.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/remote/checkpoint_reader.h"
#include "walrus/broker/remote/checkpoint_writer.h"
#include "walrus/cluster/metadata/group_logs.h"

namespace walrus::broker {
namespace {

constexpr const char* kRefillActivity = "restore of lost offsets";
constexpr std::uint64_t kRefillRetryMs = 1'000;
constexpr std::size_t kRefilledOffsetsPerSlice = 2'000;

void warn_of_unusable(CheckpointId id, std::string_view cause) {
    log(LogLevel::kWarn,
        fmt::format("cannot read the offsets of lost coordinator logs from checkpoint {}: {}; "
                    "their consumer groups get earlier offsets or none, so check them with "
                    "`walrus-cli groups list` before their consumers start",
                    remote_name(id), cause));
}

Error unreadable_checkpoints(const Error& cause) {
    return {cause.code,
            fmt::format("consumer groups wait for the offsets of the last checkpoint, which cannot "
                        "be read ({}). Brokers that start without object_store serve them without "
                        "those offsets",
                        cause.message)};
}

// Fills in the offsets of the groups of `logs`.  A partial checkpoint lacks the logs that were
// offline, so it reads back to the newest complete one.  `expected` was the last checkpoint at the
// loss.  It blocks.
Result<CheckpointedOffsets> load_checkpointed_offsets(objectstore::ObjectStore& store,
                                                      const BucketClaim& claim,
                                                      CheckpointId expected,
                                                      CheckpointedOffsets logs) {
    // In a wrong location, the checkpoints would look deleted.
    WALRUS_RETURN_IF_ERROR(check_claim(store, claim));
    const auto ids = list_checkpoints(store);
    if (!ids) return ids.error();
    const auto visit = [&](const CheckpointEntry& entry) {
        const auto* const partition = std::get_if<CheckpointPartition>(&entry);
        if (partition == nullptr) return;
        for (const auto& [group, cursor] : partition->cursors)
            if (const auto found = logs.find(cluster::coordinator_log_number(group));
                found != logs.end() && !group.empty())
                found->second[group].try_emplace(partition->id, committed_of(cursor),
                                                 partition->start, partition->leader_epoch);
    };
    CheckpointId complete = 0;
    for (const CheckpointId id : std::views::reverse(*ids)) {
        if (cluster::generation_of(id) > claim.generation) continue;
        if (complete != 0 || cluster::generation_of(id) < cluster::generation_of(expected)) break;
        const Result<Manifest> manifest = read_manifest(store, id);
        const Status read = manifest ? for_each_entry(store, *manifest, visit) : manifest.error();
        if (!read && !is_unusable(read.error())) return read.error();
        if (!read) warn_of_unusable(id, read.error().message);
        if (read && manifest->incomplete_count == 0) complete = id;
    }
    if (complete < expected && !std::ranges::binary_search(*ids, expected))
        warn_of_unusable(expected, "it is missing");
    else if (complete == 0)
        warn_of_unusable(expected, "no complete checkpoint is left");
    return logs;
}

// Returns the offset at which the group can continue without skipping a record.
CommittedOffset adapt_to_partition(CheckpointedOffset stored, const cluster::Topic& partition) {
    CommittedOffset& committed = stored.committed;
    if (client_offset(committed.offset) < 0) return std::move(committed);
    Offset offset = committed.offset;
    // Survivors that were behind the checkpoint assign its offsets again, in a later leader epoch.
    for (const auto& [number, segment] : std::views::reverse(partition.segments)) {
        if (segment.leader_epoch <= stored.leader_epoch) break;
        offset = std::min(offset, segment.base);
    }
    // Below the log start, a consumer would follow auto.offset.reset, whose default skips all.
    if (committed.offset >= stored.log_start)
        offset = std::max(offset, partition.log_start_offset());
    if (std::exchange(committed.offset, offset) != offset) committed.leader_epoch = -1;
    return std::move(committed);
}

}  // namespace

void OffsetRefill::tick() {
    if (core_.loop.now_ms() < next_attempt_ms_) return;
    CheckpointedOffsets logs;
    CheckpointId expected = UINT64_MAX;
    for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs; ++log) {
        if (!core_.coordinators->leads(log) || !core_.log_offsets->awaits_refill(log)) continue;
        logs.try_emplace(log);
        if (const auto last =
                last_checkpoint(core_.state().data(), cluster::lost_offsets_note(log)))
            expected = std::min(expected, last->id);
    }
    const std::optional<BucketClaim> claim = bucket_claim(core_.state());
    if (logs.empty() || !claim) return remote_.forget(kRefillActivity);
    reached<"a lost coordinator log is refilled from a checkpoint">();
    next_attempt_ms_ = UINT64_MAX;
    observed_index_ = core_.state().applied_index();
    jobs_.run(
        [&store = remote_.store(), claim = *claim, expected, logs = std::move(logs)] {
            return load_checkpointed_offsets(store, claim, expected, logs);
        },
        scope_.guard([this](Result<CheckpointedOffsets> loaded) {
            if (!loaded) return end_attempt(unreadable_checkpoints(loaded.error()));
            remaining_ = *std::move(loaded);
            store_slice();
        }));
}

void OffsetRefill::store_slice() {
    if (remaining_.empty()) return end_attempt({});
    auto& [log, groups] = *remaining_.begin();
    if (groups.empty()) return finish_log();
    std::map<std::string, std::vector<PartitionOffset>> slice;
    std::vector<PartitionOffset> all;
    for (std::size_t examined = 0; !groups.empty() && examined < kRefilledOffsetsPerSlice;
         ++refilled_groups_) {
        auto group = groups.extract(groups.begin());
        examined += group.mapped().size();
        std::vector<PartitionOffset>& offsets = slice[group.key()];
        for (auto& [id, stored] : group.mapped())
            if (const cluster::Topic* const partition = core_.topic(id))
                offsets.push_back({id, adapt_to_partition(std::move(stored), *partition)});
        all.append_range(offsets);
    }
    auto operation = [&core = core_, number = log,
                      slice = std::move(slice)](CoordinatorState& state) {
        // A former leader may have finished the refill, and the groups are served since.
        if (!core.log_offsets->awaits_refill(number)) return;
        for (const auto& [group, offsets] : slice)
            refill_offsets(state, group, offsets, core.loop.wall_ms());
    };
    core_.coordinators->submit(
        log, std::move(operation),
        core_.read_floors->protect_before(all, scope_.guard([this](const Status& status) {
            status ? store_slice() : end_attempt(status);
        })));
}

void OffsetRefill::finish_log() {
    const std::string name = cluster::lost_offsets_note(remaining_.begin()->first);
    remaining_.erase(remaining_.begin());
    const cluster::Index version = core_.state().note(name).version;
    // The entry is gone, or a further loss has taken what this attempt has stored.
    if (version == 0 || version > observed_index_) return store_slice();
    core_.member->propose(cluster::SetNotes{{{name, "", version}}},
                          scope_.guard([this](const Result<cluster::CommandResult>& result) {
                              if (!result) return end_attempt(result.error());
                              if (result->applied()) return store_slice();
                              end_attempt(command_error("metadata update", result->outcome));
                          }));
}

void OffsetRefill::end_attempt(const Status& status) {
    jobs_.discard(std::exchange(remaining_, {}));
    const std::size_t groups = std::exchange(refilled_groups_, 0);
    const std::uint64_t now_ms = core_.loop.now_ms();
    next_attempt_ms_ = now_ms + (status ? 0 : kRefillRetryMs);
    if (status && groups > 0)
        log(LogLevel::kInfo,
            fmt::format("{} consumer groups of lost coordinator logs have the offsets of the last "
                        "checkpoint again",
                        groups));
    remote_.report(kRefillActivity, status, now_ms);
}

}  // namespace walrus::broker
