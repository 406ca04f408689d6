#include "walrus/broker/remote/cleaner.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/broker/mutants.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/remote/extent_damage.h"
#include "walrus/broker/remote/lost_ranges.h"
#include "walrus/cluster/metadata/topics/replacement_log.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kPassesPerSweep = 12;
constexpr std::uint64_t kFirstSweepRetryMs = 10'000;
constexpr std::size_t kObjectsPerScan = 10'000;

}  // namespace

void Cleaner::tick() {
    if (is_running_ || core_.loop.now_ms() < next_pass_ms_) return;
    is_running_ = true;
    if (kept_.all.empty())
        kept_ = parse_cleanup_text(claim_.generation,
                                   core_.state().note(cluster::kCleanupFenceNote).text);
    std::vector<CheckpointId> in_use;
    for (const auto& [topic, restore] : core_.state().data().topic_restores)
        in_use.push_back(restore.checkpoint);
    jobs_.run([&remote = remote_, claim = claim_, in_use,
               previous = kept_] { return expire_checkpoints(remote, claim, in_use, previous); },
              scope_.guard([this](Result<KeptCheckpoints> kept) {
                  kept ? on_checkpoints_expired(*std::move(kept)) : end_pass(kept.error());
              }));
}

void Cleaner::on_checkpoints_expired(KeptCheckpoints kept) {
    kept_ = std::move(kept);
    if (!std::exchange(needs_fence_, false) && !kept_.has_changed) return begin_scan();
    core_.member->propose(
        cluster::SetNotes{{{cluster::kCleanupFenceNote, cleanup_text(claim_.generation, kept_)}}},
        scope_.guard([this](const Result<cluster::CommandResult>& result) {
            if (!result) return end_pass(result.error());
            result->applied() ? begin_scan()
                              : end_pass(command_error("metadata update", result->outcome));
        }));
}

bool Cleaner::is_due(cluster::ObjectId id, const cluster::StoredObject& object) const {
    if (object.released == 0 || id < first_deletable()) return false;
    // No checkpoint can refer to an object whose upload was never committed.
    if (object.size_bytes == 0) return true;
    const bool is_own = cluster::generation_of(id) == claim_.generation;
    const bool has_checkpoints =
        remote_.options().checkpoint_interval_ms != 0 ||
        kept_.all.lower_bound(cluster::make_object_id(claim_.generation, 0)) != kept_.all.end();
    return object.released < horizon_ &&
           (!has_checkpoints || mutant_on(Mutant::kCleanerIgnoresCheckpoints) ||
            !kept_.may_need(is_own ? cluster::index_of(id) : 0, object.released));
}

void Cleaner::begin_scan() {
    // Reads that are in flight get one pass to finish.
    horizon_ = std::exchange(previous_pass_index_, core_.state().applied_index() + 1);
    const auto oldest = kept_.all.lower_bound(cluster::make_object_id(claim_.generation, 0));
    const auto earlier = std::distance(kept_.all.begin(), oldest);
    const bool keeps_older =
        earlier > 0 || (remote_.options().checkpoint_interval_ms != 0 && oldest == kept_.all.end());
    if (std::exchange(keeps_older_generations_, keeps_older) != keeps_older)
        passes_until_sweep_ = 0;
    if (const std::string count = earlier == 0 ? "" : std::to_string(earlier);
        core_.state().note(kEarlierCheckpointsNote).text != count)
        core_.member->propose(cluster::SetNotes{{{kEarlierCheckpointsNote, count}}},
                              [](const auto&) {});
    earlier_reservations_ = std::exchange(reservations_, {});
    missing_.clear();
    next_listed_ = 0;
    pass_status_ = {};
    scan(0);
}

void Cleaner::scan(cluster::ObjectId next) {
    const auto& objects = core_.state().data().objects;
    cluster::ForgetObjects due;
    std::vector<std::string> keys;
    auto at = objects.lower_bound(next);
    if (at == objects.end()) {
        if (passes_until_sweep_ == 0) return sweep("");
        --passes_until_sweep_;
        return end_pass(pass_status_);
    }
    for (std::size_t i = 0;
         i < kObjectsPerScan && at != objects.end() && keys.size() < objectstore::kKeysPerRemoval;
         ++i, ++at) {
        const auto& [id, object] = *at;
        next = id + 1;
        if (object.is_reserved()) watch_reservation(id);
        if (!is_due(id, object)) continue;
        due.objects.push_back(id);
        keys.push_back(object_key(id));
    }
    remove(std::move(keys), [this, next, due = std::move(due)] {
        if (due.objects.empty()) return scan(next);
        core_.member->propose(
            due, scope_.guard([this, next](const Result<cluster::CommandResult>& result) {
                result ? scan(next) : end_pass(result.error());
            }));
    });
}

// The uploader of a revoked reservation can no longer commit, so a wrong suspicion loses nothing.
void Cleaner::watch_reservation(cluster::ObjectId id) {
    const std::uint64_t now_ms = core_.loop.now_ms();
    const std::uint64_t seen_ms = earlier_reservations_.try_emplace(id, now_ms).first->second;
    reservations_[id] = seen_ms;
    if (now_ms < seen_ms + remote_.options().reservation_timeout_ms) return;
    core_.later(scope_.guard([this, id] {
        core_.member->propose(cluster::CommitObject{.object = id}, [](const auto&) {});
    }));
}

// An id enters the metadata before its upload begins, and leaves it only for good.
bool Cleaner::is_orphan(const std::string& name) const {
    const std::optional<RemoteName> parsed = parse_remote_name(name);
    if (!parsed || parsed->kind != RemoteName::Kind::kPlain ||
        core_.state().data().objects.contains(parsed->id))
        return false;
    const std::uint32_t generation = cluster::generation_of(parsed->id);
    if (generation < claim_.generation) return !keeps_older_generations_;
    return generation == claim_.generation &&
           cluster::index_of(parsed->id) <= core_.state().applied_index();
}

void Cleaner::sweep(const std::string& after) {
    auto on_page = [this](const Result<objectstore::Listing>& page) {
        if (!page) return end_pass(page.error());
        find_missing(*page);
        std::vector<std::string> keys;
        for (const std::string& name : page->names)
            if (is_orphan(name)) keys.push_back(std::string(kObjectsFolder) + "/" + name);
        remove(std::move(keys), [this, next = page->has_more ? page->names.back() : ""] {
            if (!next.empty()) return sweep(next);
            if (missing_.empty()) return sweep_probes();
            // With old metadata, an object that was rightly deleted would look lost.
            core_.member->read_barrier(scope_.guard([this](const Status& caught_up) {
                caught_up ? replace_missing() : end_pass(caught_up);
            }));
        });
    };
    jobs_.run([&store = remote_.store(), after] { return store.list(kObjectsFolder, after); },
              scope_.guard(std::move(on_page)));
}

void Cleaner::find_missing(const objectstore::Listing& page) {
    const auto& objects = core_.state().data().objects;
    for (auto at = objects.lower_bound(next_listed_); at != objects.end(); ++at) {
        const auto& [id, object] = *at;
        const std::string name = remote_name(id);
        if (page.has_more && name > page.names.back()) break;
        next_listed_ = id + 1;
        const bool was_committed_earlier =
            !reservations_.contains(id) && (cluster::generation_of(id) < claim_.generation ||
                                            cluster::index_of(id) < previous_pass_index_);
        if (object.live_bytes > 0 && was_committed_earlier &&
            !std::ranges::binary_search(page.names, name))
            missing_.insert(id);
    }
}

void Cleaner::replace_missing() {
    reached<"a missing object is replaced">();
    std::vector<PartitionExtent> damaged;
    cluster::ObjectId example = 0;
    std::string loss;
    for (const auto& [id, log] : core_.state().data().remote_logs) {
        const cluster::Topic& topic = *core_.topic(cluster::partition_of_log(id));
        const Offset irreplaceable_end = cluster::is_replacement_key(id)
                                             ? Offset()
                                             : lost_ranges_end(core_.state().data(), topic);
        for (const auto& [base, extent] : log.extents) {
            if (!missing_.contains(extent.object)) continue;
            if (loss.empty()) example = extent.object;
            if (loss.empty() && topic.is_remote(extent.base))
                loss = fmt::format(
                    "no broker has the records of partition {} from offset {} on, "
                    "so put the objects back, or delete those records",
                    topic.name, base);
            if (loss.empty() && extent.base < irreplaceable_end)
                loss = fmt::format(
                    "the bucket may have the only copy of records of partition {} before offset "
                    "{}, so put the objects back, or delete those records",
                    topic.name, irreplaceable_end.value);
            damaged.push_back({id, extent});
        }
    }
    if (example == 0) return sweep_probes();
    ++remote_.corrupt_reads;
    pass_status_ = Error{
        Errc::kCorruption,
        fmt::format("{} objects are missing from {}, such as {}; {}", missing_.size(),
                    remote_.store().url(), object_key(example),
                    loss.empty() ? "their records will be uploaded again, but check the bucket's "
                                   "lifecycle rules"
                                 : loss)};
    report_damage(core_, damaged, scope_.guard([this] { sweep_probes(); }));
}

void Cleaner::sweep_probes() {
    has_swept_ = true;
    auto on_page = [this](const Result<objectstore::Listing>& page) {
        if (!page) return end_pass(page.error());
        std::vector<std::string> keys;
        for (const std::string& name : std::exchange(earlier_probes_, page->names))
            if (objectstore::is_probe_name(name) && std::ranges::binary_search(page->names, name))
                keys.push_back("probes/" + name);
        remove(std::move(keys), [this] {
            passes_until_sweep_ = kPassesPerSweep - 1;
            end_pass(pass_status_);
        });
    };
    jobs_.run([&store = remote_.store()] { return store.list("probes", ""); },
              scope_.guard(std::move(on_page)));
}

void Cleaner::remove(std::vector<std::string> keys, std::function<void()> then) {
    if (keys.empty()) return core_.later(scope_.guard(std::move(then)));
    // An object that looks like an orphan may belong to a clone that has fenced this cluster.
    auto work = [&store = remote_.store(), claim = claim_, keys = std::move(keys)]() -> Status {
        WALRUS_RETURN_IF_ERROR(check_ownership(store, claim));
        return objectstore::remove_all(store, keys);
    };
    jobs_.run(std::move(work), scope_.guard([this, then = std::move(then)](const Status& status) {
        status ? then() : end_pass(status);
    }));
}

void Cleaner::end_pass(const Status& status) {
    is_running_ = false;
    if (!status) needs_fence_ = true;
    // What has made a pass fail may also have cost objects.
    if (!status && status.error().code != Errc::kBusy) passes_until_sweep_ = 0;
    next_pass_ms_ = core_.loop.now_ms() + std::min(remote_.options().cleanup_interval_ms,
                                                   has_swept_ ? UINT64_MAX : kFirstSweepRetryMs);
    remote_.report("cleanup", status, core_.loop.now_ms());
}

}  // namespace walrus::broker
