#include "harness/resilience/crash_points/state_queue.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

namespace walrus::harness {
namespace {

// A fault needs a run of its own, so calls with the same neighbours get only this many.
constexpr std::uint64_t kFaultsPerContext = 2;

std::set<std::string> recovery_signatures(const Recording& recording) {
    std::set<std::string> signatures;
    for (std::size_t i = 0;
         i < recording.calls.size() && recording.activity_at(i + 1) == SystemActivity::kStarting;
         ++i) {
        if (recording.calls[i].kind != CallKind::kRead)
            signatures.insert(recording.calls[i].signature());
    }
    return signatures;
}

// Describes the calls around the point, and whether any record is at stake.
std::string context_of(const Recording& recording, std::size_t point) {
    std::string context = recording.plan.acknowledged.empty() ? "new" : "old";
    for (std::size_t i = point - std::min<std::size_t>(point, 2);
         i <= point && i < recording.calls.size(); ++i) {
        const DiskCall& call = recording.calls[i];
        context += call.signature();
        context += call.is_write() && call.size > FileContent::kPageBytes ? '+' : '-';
    }
    return context;
}

// Distinguishes tears that need different defences.  A length check detects a record whose last
// write is missing, but only a checksum detects a gap in a record of full length.
const char* tear_shape(const CrashState& state) {
    if (!state.crash.tears() || state.crash.kind == Crash::Kind::kZeroedFile) return "";
    const std::vector<DiskCall>& calls = state.recording->calls;
    if (state.point < calls.size() && calls[state.point].is_write() &&
        calls[state.point].file == state.crash.file)
        return "unfinished";
    return state.crash.is_at_end ? "end" : "inside";
}

const char* fault_label(const QueuedState& queued) {
    if (!queued.fault) return queued.state.crash.kind == Crash::Kind::kKill ? "kill" : "power cut";
    if (queued.fault->effect == CallFault::Effect::kKill) return "kill";
    return queued.fault->effect == CallFault::Effect::kEio ? "EIO" : "ENOSPC";
}

// Kinds with a lower number come first in each round.  The simplest crashes find the most.
int priority_of(const QueuedState& queued) {
    const CrashState& state = queued.state;
    if (state.hits_new_store()) return 4;
    if (queued.fault)
        return state.recording->activity_at(state.point) == SystemActivity::kAppending ? 1 : 3;
    return state.crash.kind <= Crash::Kind::kTornTail ? 0 : 2;
}

}  // namespace

void StateQueue::add(const std::shared_ptr<const Recording>& recording) {
    recovery_calls_.merge(recovery_signatures(*recording));
    std::set<std::size_t> live_kills;
    add_crashes(recording, live_kills);
    if (can_initialize_ || !recording->plan.creates_topic) add_faults(recording, live_kills);
}

bool StateQueue::has_new_recovery_calls(const Recording& recording) const {
    return !std::ranges::includes(recovery_calls_, recovery_signatures(recording));
}

void StateQueue::add_crashes(const std::shared_ptr<const Recording>& recording,
                             std::set<std::size_t>& live_kills) {
    struct Candidate {
        CrashState state = {};
        std::string path = {};
        std::size_t acknowledged = 0;
        std::uint64_t digest = 0;
    };
    for (std::size_t model = 0; model < recording->plan.disks.size(); ++model) {
        std::vector<Candidate> candidates;
        std::map<std::uint64_t, std::size_t> indexes;
        ModelDisk disk = recording->plan.disks[model];
        for (std::size_t point = 0; point <= recording->calls.size(); ++point) {
            if (point > 0) disk.apply(recording->calls[point - 1]);
            if (!can_initialize_ && recording->is_initializing_at(point)) continue;
            std::vector<Crash> crashes;
            if (faults_.power_cuts)
                crashes = disk.power_cuts(point > 0 ? recording->calls[point - 1] : DiskCall{});
            if (faults_.kills && recording->may_have_dirty_mapping(point, disk)) {
                live_kills.insert(point);
            } else if (faults_.kills) {
                crashes.insert(crashes.begin(), Crash{});
            }
            for (const Crash& crash : crashes) {
                std::uint64_t digest = image_digest(disk.image(crash));
                // A kill leaves changes unsynced, which the second crash can still lose.
                if (crash.kind == Crash::Kind::kKill && faults_.power_cuts) {
                    const std::uint64_t durable = image_digest(disk.image({Crash::Kind::kLoseAll}));
                    if (durable != digest) digest = combine_hashes(digest, durable);
                }
                const std::size_t acknowledged = recording->count_acknowledged(point, crash);
                const auto [at, is_new] = indexes.emplace(digest, candidates.size());
                if (is_new) candidates.emplace_back();
                // Equal states are checked once, against the most acknowledgements.
                if (is_new || acknowledged > candidates[at->second].acknowledged)
                    candidates[at->second] = {{recording, point, model, crash},
                                              disk.path_of(crash),
                                              acknowledged,
                                              digest};
            }
        }
        for (Candidate& each : candidates) {
            const std::uint64_t promised = recording->plan.acknowledged.size() + each.acknowledged;
            if (known_states_.insert(combine_hashes(each.digest, promised)).second)
                push({std::move(each.state)}, each.path);
        }
    }
}

void StateQueue::add_faults(const std::shared_ptr<const Recording>& recording,
                            const std::set<std::size_t>& live_kills) {
    using enum CallKind;
    using enum CallFault::Effect;
    std::map<std::string, std::uint64_t> counts;
    for (std::size_t i = 0; i < recording->calls.size(); ++i) {
        const DiskCall& call = recording->calls[i];
        if (call.kind == kMappedWrite || call.kind == kSetPermissions || call.kind == kSyncAll)
            continue;
        const std::string signature = call.signature();
        const std::uint64_t skipped = counts[signature]++;
        const auto inject = [&](CallFault::Effect effect) {
            const CrashState state{recording, i + 1};
            push({state, CallFault{effect, signature, skipped}}, "");
        };
        if (faults_.eio) inject(kEio);
        if (call.kind == kRead) continue;
        if (faults_.enospc && call.kind != kRemove) inject(kEnospc);
        if (faults_.enospc && call.kind == kWrite) inject(kShortWrite);
        if (live_kills.contains(i)) inject(kKill);
    }
}

void StateQueue::push(QueuedState queued, const std::string& path) {
    const CrashState& state = queued.state;
    const Recording& recording = *state.recording;
    Kind& kind = kinds_[fmt::format(
        "{} {} {} {} {} {} {} {}", state.model, static_cast<int>(state.crash.kind),
        tear_shape(state), state.hits_new_store(),
        queued.fault ? static_cast<int>(queued.fault->effect) : -1,
        activity_text(recording.activity_at(state.point)),
        state.point == 0 ? "" : recording.calls[state.point - 1].signature(), path_pattern(path))];
    kind.fault = fault_label(queued);
    kind.priority = priority_of(queued);
    const std::uint64_t earlier = kind.contexts[context_of(recording, state.point)]++;
    if (queued.fault && earlier >= kFaultsPerContext) return;
    const std::uint64_t order = earlier == 0 ? 0 : combine_hashes(seed_, kind.waiting.size());
    kind.waiting.emplace(std::pair(std::min<std::uint64_t>(earlier, 2), order), std::move(queued));
}

std::optional<QueuedState> StateQueue::next() {
    Kind* best = nullptr;
    for (auto& [name, kind] : kinds_) {
        if (kind.waiting.empty()) continue;
        if (best == nullptr ||
            std::tie(kind.returned, kind.priority) < std::tie(best->returned, best->priority))
            best = &kind;
    }
    if (best == nullptr) return std::nullopt;
    ++best->returned;
    return std::move(best->waiting.extract(best->waiting.begin()).mapped());
}

std::uint64_t StateQueue::rounds() const {
    std::uint64_t count = UINT64_MAX;
    for (const auto& [name, kind] : kinds_) {
        if (!kind.waiting.empty()) count = std::min(count, kind.returned);
    }
    return count;
}

CoverageCount StateQueue::kinds() const {
    CoverageCount count{.total = kinds_.size()};
    for (const auto& [name, kind] : kinds_) count.checked += kind.returned > 0 ? 1 : 0;
    return count;
}

CoverageCount StateQueue::states() const {
    CoverageCount count;
    for (const auto& [name, kind] : kinds_) {
        count.checked += kind.returned;
        count.total += kind.returned + kind.waiting.size();
    }
    return count;
}

std::map<std::string, CoverageCount> StateQueue::states_by_fault() const {
    std::map<std::string, CoverageCount> counts;
    for (const auto& [name, kind] : kinds_) {
        counts[kind.fault].checked += kind.returned;
        counts[kind.fault].total += kind.returned + kind.waiting.size();
    }
    return counts;
}

}  // namespace walrus::harness
