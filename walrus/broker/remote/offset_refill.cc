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

constexpr const char* kRefillActivity = "refill of lost offsets";
constexpr std::uint64_t kRefillRetryMs = 1'000;
constexpr std::size_t kRefilledOffsetsPerSlice = 2'000;

// Fills in the offsets of the groups of `logs`.  A partial checkpoint lacks the logs that were
// offline, so it reads back to the newest complete one.  It blocks.
Result<CheckpointedOffsets> load_checkpointed_offsets(objectstore::ObjectStore& store,
                                                      const BucketClaim& claim,
                                                      std::uint32_t first_generation,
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
                                                 partition->start);
    };
    for (const CheckpointId id : std::views::reverse(*ids)) {
        if (cluster::generation_of(id) > claim.generation) continue;
        if (cluster::generation_of(id) < first_generation) break;
        const Result<Manifest> manifest = read_manifest(store, id);
        const Status read = manifest ? for_each_entry(store, *manifest, visit) : manifest.error();
        if (read && manifest->incomplete_count == 0) return logs;
        if (!read && !is_unusable(read.error())) return read.error();
    }
    log(LogLevel::kWarn,
        fmt::format("{} has no complete and intact checkpoint from before the loss of a "
                    "coordinator log, so "
                    "consumer groups may lack offsets; compare `walrus-cli groups list` with your "
                    "groups, and reset the missing ones",
                    store.url()));
    return logs;
}

// Retention may have passed the offset since the checkpoint.  The consumer would then follow its
// auto.offset.reset, which skips all records by default.
CommittedOffset within_retention(CheckpointedOffset stored, const cluster::Topic& partition) {
    CommittedOffset& committed = stored.committed;
    if (committed.offset >= stored.log_start && committed.offset < partition.log_start_offset()) {
        committed.offset = partition.log_start_offset();
        committed.leader_epoch = -1;
    }
    return std::move(committed);
}

}  // namespace

void OffsetRefill::tick() {
    if (core_.loop.now_ms() < next_attempt_ms_) return;
    CheckpointedOffsets logs;
    std::uint32_t first_generation = UINT32_MAX;
    for (std::uint32_t log = 1; log <= cluster::kCoordinatorLogs; ++log) {
        if (!core_.coordinators->leads(log) || !core_.log_offsets->awaits_refill(log)) continue;
        logs.try_emplace(log);
        if (const auto last =
                last_checkpoint(core_.state().data(), cluster::lost_offsets_note(log)))
            first_generation = std::min(first_generation, cluster::generation_of(last->id));
    }
    const std::optional<BucketClaim> claim = bucket_claim(core_.state());
    if (logs.empty() || !claim) return remote_.forget(kRefillActivity);
    reached<"a lost coordinator log is refilled from a checkpoint">();
    next_attempt_ms_ = UINT64_MAX;
    observed_index_ = core_.state().applied_index();
    jobs_.run(
        [&store = remote_.store(), claim = *claim, first_generation, logs = std::move(logs)] {
            return load_checkpointed_offsets(store, claim, first_generation, logs);
        },
        scope_.guard([this](Result<CheckpointedOffsets> loaded) {
            if (!loaded) return end_attempt(loaded.error());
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
                offsets.push_back({id, within_retention(std::move(stored), *partition)});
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
    remote_.report(
        kRefillActivity,
        status ? status
               : Error{status.error().code,
                       fmt::format("the groups of lost coordinator logs wait for their offsets: "
                                   "{}; if the bucket is lost too, start the brokers without "
                                   "object_store",
                                   status.error().message)},
        now_ms);
}

}  // namespace walrus::broker
