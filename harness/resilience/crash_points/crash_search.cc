#include "harness/resilience/crash_points/crash_search.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "harness/metrics/paced_clock.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kShortRecording = 16;
constexpr std::uint64_t kRecordsAfterRecovery = 2;
constexpr std::uint64_t kMaxAddedRecoveries = 8;
constexpr std::uint64_t kRoundsWithFindings = 8;

RecordingPlan recovery_plan(const CrashState& state, std::uint64_t records) {
    const ModelDisk disk = state.disk();
    RecordingPlan plan{.disks = {disk.after(state.crash)},
                       .acknowledged = state.acknowledged(),
                       .first_record = state.recording->next_record,
                       .records = records,
                       .creates_topic = state.recording->is_initializing_at(state.point),
                       .history = events_of(state, disk)};
    plan.history.emplace_back("The system starts again.");
    return plan;
}

// A slow system gets a shorter recording, so that time is left to check it.
std::uint64_t append_time_ns(const CrashSearchLimits& limits) {
    return std::max<std::uint64_t>(limits.duration_ns / 3, 5'000'000'000);
}

bool has_failed_before_fault(const Recording& recording) {
    return !recording.fault_point && recording.symptom;
}

}  // namespace

Result<CrashSearch::Recorded> CrashSearch::record_first_start(std::uint64_t records) {
    const DiskImage empty = {
        {std::string(kCrashDataDirectory),
         {.id = kRootFileId + 1, .permissions = {S_IFDIR | 0755, ::geteuid(), ::getegid()}}}};
    RecordingPlan plan{.disks = {{DiskModel::kExt4, empty}},
                       .records = records,
                       .creates_topic = true,
                       .reads = false,
                       .stops_cleanly = true,
                       .is_precise = true,
                       .is_patient = true};
    if (limits_.model == DiskModel::kPosix && limits_.faults.power_cuts)
        plan.disks.emplace_back(DiskModel::kPosix, empty);
    plan.append_for_ns = append_time_ns(limits_);
    auto first = recorder_.record(std::move(plan));
    if (!first || !(*first)->symptom) return first;
    const Symptom& symptom = *(*first)->symptom;
    return Error{Errc::kIo,
                 fmt::format("without any fault, the system {}: {}{}", symptom.text,
                             printable(symptom.error),
                             symptom.name == "cannot-append"
                                 ? "; if it limits the size of a record, pass --max-record-bytes"
                                 : "")};
}

Status CrashSearch::record_run() {
    const std::uint64_t few = std::min(kShortRecording, limits_.records / 4);
    auto last = record_first_start(few);
    if (!last) return std::move(last).error();
    const Recorded first = *last;
    queue_.emplace(limits_.faults, recorder_.traits().can_recreate_topic, limits_.seed);
    const std::vector<std::uint64_t> lengths = {few, limits_.records - 3 * few, few};
    for (std::size_t i = 0;; ++i) {
        const Recorded previous = *last;
        queue_->add(previous);
        result_.calls += previous->calls.size();
        if (std::ranges::count(previous->calls, CallKind::kMappedWrite, &DiskCall::kind) > 0)
            result_.has_mapped_writes = true;
        result_.records = previous->next_record;
        // Going back to the end of the first start exposes a system that keeps records elsewhere.
        if (i == lengths.size()) return check({first, first->calls.size()});
        const CrashState end{previous, previous->calls.size()};
        RecordingPlan plan{
            .acknowledged = end.acknowledged(),
            .first_record = previous->next_record,
            .records = lengths[i],
            .reads = !recorder_.traits().has_destructive_reads,
            .stops_cleanly = i > 0,
            .is_precise = true,
            .is_patient = true,
            .history = {previous->plan.stops_cleanly
                            ? "The system shuts down cleanly and starts again."
                            : "The system is killed between two appends and starts again."}};
        for (std::size_t model = 0; model < previous->plan.disks.size(); ++model)
            plan.disks.push_back(previous->disk_at(model, end.point));
        plan.append_for_ns = append_time_ns(limits_);
        last = recorder_.record(std::move(plan));
        if (!last) return std::move(last).error();
        if (!(*last)->symptom) continue;
        result_.problems.insert(
            fmt::format("The recorded run ended early, because the system {} after a restart.",
                        (*last)->symptom->text));
        if (has_failed(**last)) {
            if (const auto reported = report(end, **last); !reported) return reported.error();
        }
        // A longer first run still reaches the code that runs only after many records.
        if (i > 1) return {};
        last = record_first_start(limits_.records);
        if (!last) return {};
        queue_->add(*last);
        result_.calls += (*last)->calls.size();
        result_.records += (*last)->next_record;
        return {};
    }
}

Result<CrashSearchResult> CrashSearch::run() {
    PacedClock& clock = machine_clock();
    const std::uint64_t begin_ns = clock.monotonic_ns();
    WALRUS_RETURN_IF_ERROR(record_run());
    const std::uint64_t recorded_ns = clock.monotonic_ns();
    publish_progress();
    Result<bool> has_more = true;
    while (has_more && *has_more && should_continue(clock.monotonic_ns() - begin_ns)) {
        has_more = check_next();
        result_.checking_ns = clock.monotonic_ns() - recorded_ns;
        if (has_more) publish_progress();
    }
    const Status ended =
        has_more ? confirm_last_timeouts(begin_ns + limits_.duration_ns) : has_more.error();
    if (!ended)
        result_.problems.insert(
            fmt::format("The search ended early: {}.", printable(ended.error().message)));
    if (ended && !has_findings() && queue_->rounds() > 0) check_premises();
    result_.checking_ns = clock.monotonic_ns() - recorded_ns;
    return result_;
}

Result<bool> CrashSearch::check_next() {
    // Confirming a hang is slow, so every kind of state is tried before that.
    if (!timeouts_.empty() && queue_->rounds() > 0 && !has_findings()) {
        WALRUS_RETURN_IF_ERROR(confirm_timeout());
        return true;
    }
    const auto queued = queue_->next();
    if (!queued) return false;
    WALRUS_RETURN_IF_ERROR(queued->fault ? check_fault(*queued) : check(queued->state));
    return true;
}

Status CrashSearch::confirm_timeout() {
    const auto [state, failed] = std::move(timeouts_.front());
    timeouts_.pop_front();
    CrashState simplest = state;
    Recorded outcome = failed;
    WALRUS_RETURN_IF_ERROR(simplify(simplest, outcome));
    auto reported = report(simplest, *outcome);
    // The simpler state may only have been slow.
    if (reported && !*reported && outcome != failed) reported = report(state, *failed);
    return reported ? Status() : reported.error();
}

Status CrashSearch::confirm_last_timeouts(std::uint64_t deadline_ns) {
    PacedClock& clock = machine_clock();
    const std::uint64_t end_ns =
        std::max(deadline_ns, clock.monotonic_ns() + recorder_.max_timeout_ns());
    while (!timeouts_.empty() &&
           clock.monotonic_ns() < (has_confirmed_hang_ ? deadline_ns : end_ns)) {
        WALRUS_RETURN_IF_ERROR(confirm_timeout());
        publish_progress();
    }
    if (!timeouts_.empty())
        result_.problems.insert(fmt::format(
            "States that timed out and were not checked again: {}. Raise --for, or lower "
            "check.recovery_timeout with --set.",
            timeouts_.size()));
    return {};
}

void CrashSearch::check_premises() {
    if (!has_survived_crash_) {
        result_.problems.emplace(
            "The system returned no acknowledged record after a crash, so nothing was checked. "
            "Turn off check.may_refuse.");
    } else if (limits_.ends_with_power_cut && !has_survived_power_cut_) {
        result_.problems.emplace(
            "The system returned no acknowledged record after a power cut, so the search cannot "
            "show a missing sync. Turn off check.may_refuse.");
    }
    for (const auto& [error, has_struck] : append_errors_) {
        if (has_struck) continue;
        result_.problems.insert(fmt::format(
            "No {} was injected during appends, because the system did not repeat its calls. Make "
            "its file names repeatable, or choose --faults kill,power-loss.",
            error));
    }
}

bool CrashSearch::has_findings() const {
    return !std::ranges::all_of(result_.findings, &CrashFinding::is_warning);
}

Result<CrashSearchResult> CrashSearch::replay(RecordingPlan plan) {
    // A driver needs one ordinary start before it can restart its node.
    if (const auto first = record_first_start(0); !first) return first.error();
    plan.is_patient = true;
    plan.records = kRecordsAfterRecovery;
    const auto recorded = recorder_.record(std::move(plan));
    if (!recorded) return recorded.error();
    if (const auto& symptom = (*recorded)->symptom) {
        result_.findings.push_back({.symptom = symptom->name,
                                    .summary = symptom->text,
                                    .error = printable(symptom->error),
                                    .log = log_excerpt((*recorded)->log)});
    }
    result_.states = result_.kinds = {1, 1};
    return result_;
}

bool CrashSearch::should_continue(std::uint64_t elapsed_ns) const {
    // Hangs must not take the time that the other kinds of state need.
    if (queue_->rounds() == 0) elapsed_ns -= std::min(timed_out_ns_, recorder_.max_timeout_ns());
    if (result_.states.checked >= limits_.max_states || elapsed_ns >= limits_.duration_ns)
        return false;
    if (has_findings()) return queue_->rounds() < kRoundsWithFindings;
    return elapsed_ns < limits_.preferred_ns || queue_->rounds() == 0;
}

void CrashSearch::publish_progress() {
    result_.states = queue_->states();
    result_.states.checked -= result_.unreached_faults;
    result_.kinds = queue_->kinds();
    result_.states_by_fault = queue_->states_by_fault();
    listener_.on_progress(result_);
}

bool CrashSearch::has_failed(const Recording& recording) const {
    return recording.symptom && !(limits_.may_refuse && recording.symptom->name == "cannot-start");
}

Result<CrashSearch::Recorded> CrashSearch::recover(const CrashState& state, std::uint64_t records) {
    const std::uint64_t begin_ns = machine_clock().monotonic_ns();
    auto recorded = recorder_.record(recovery_plan(state, records));
    if (!recorded) return recorded;
    if (!(*recorded)->symptom && !state.acknowledged().empty()) {
        has_survived_crash_ = true;
        if (state.crash.kind == Crash::Kind::kLoseAll) has_survived_power_cut_ = true;
    }
    if (!has_failed(**recorded)) {
        if ((*recorded)->symptom) ++result_.refusals;
        return recorded;
    }
    if ((*recorded)->symptom->is_timeout) {
        timed_out_ns_ += machine_clock().monotonic_ns() - begin_ns;
        timeouts_.emplace_back(state, *recorded);
        return recorded;
    }
    CrashState simplest = state;
    Recorded failed = *recorded;
    WALRUS_RETURN_IF_ERROR(simplify(simplest, failed));
    if (const auto reported = report(simplest, *failed); !reported) return reported.error();
    return recorded;
}

Status CrashSearch::check(const CrashState& state) {
    const auto first = recover(state, kRecordsAfterRecovery);
    if (!first) return first.error();
    if ((*first)->symptom) return {};
    const Crash strongest{limits_.ends_with_power_cut ? Crash::Kind::kLoseAll : Crash::Kind::kKill};
    const auto second = recover({*first, (*first)->calls.size(), 0, strongest}, 0);
    if (!second) return second.error();
    // The repair of a torn file runs only on such a state, and has crash points of its own.
    if (added_recoveries_ < kMaxAddedRecoveries && !(*first)->plan.acknowledged.empty() &&
        queue_->has_new_recovery_calls(**first)) {
        ++added_recoveries_;
        queue_->add(*first);
        result_.calls += (*first)->calls.size();
    }
    return {};
}

Status CrashSearch::check_fault(const QueuedState& queued) {
    const Recording& original = *queued.state.recording;
    RecordingPlan plan = original.plan;
    plan.fault = queued.fault;
    plan.is_precise = plan.is_patient = false;
    // Reading matters only if it made calls, since the fault counts those.
    plan.reads =
        plan.reads && original.activity_at(original.steps[1].point + 1) == SystemActivity::kReading;
    auto recorded = recorder_.record(plan);
    // A busy host can exceed the short timeout of a run with an injected error.
    if (recorded && has_failed_before_fault(**recorded)) {
        plan.is_patient = true;
        recorded = recorder_.record(std::move(plan));
    }
    if (!recorded) return recorded.error();
    const Recorded& faulty = *recorded;
    if (has_failed_before_fault(*faulty))
        result_.problems.insert(
            fmt::format("The system {} before an error was injected, in two repetitions of a run "
                        "that had worked. {}",
                        faulty->symptom->text, printable(faulty->symptom->error)));
    if (queued.fault->effect != CallFault::Effect::kKill &&
        original.activity_at(queued.state.point) == SystemActivity::kAppending) {
        const bool is_eio = queued.fault->effect == CallFault::Effect::kEio;
        append_errors_[is_eio ? "EIO" : "ENOSPC"] |= faulty->fault_point.has_value();
    }
    if (!faulty->fault_point) {
        ++result_.unreached_faults;
        return {};
    }
    const CrashState killed{faulty, faulty->calls.size()};
    WALRUS_RETURN_IF_ERROR(check(killed));
    if (!limits_.faults.power_cuts) return {};
    // A later append can rewrite the pages of a failed sync, so the power also fails before that.
    std::set<std::uint64_t> digests = {image_digest(killed.disk().image({}))};
    for (std::size_t model = 0; model < faulty->plan.disks.size(); ++model) {
        for (const std::size_t point : {killed.point, *faulty->fault_point}) {
            const CrashState cut{faulty, point, model, {Crash::Kind::kLoseAll}};
            if (!digests.insert(image_digest(cut.disk().image(cut.crash))).second) continue;
            if (const auto checked = recover(cut, 1); !checked) return checked.error();
        }
    }
    return {};
}

Status CrashSearch::simplify(CrashState& state, Recorded& failed) {
    const Recording& recording = *state.recording;
    std::vector<CrashState> candidates;
    if (const auto call = recording.failed_call())
        candidates.push_back({state.recording, *call, state.model});
    if (state.crash.kind != Crash::Kind::kKill) {
        candidates.push_back({state.recording, state.point, state.model});
        for (const Crash& crash : state.disk().single_losses()) {
            if (crash.kind == state.crash.kind && crash.file == state.crash.file &&
                crash.value == state.crash.value)
                break;
            // A simpler crash must not lose something that the original crash has kept.
            if (crash.kind == Crash::Kind::kKeepAll || state.crash.includes(crash))
                candidates.push_back({state.recording, state.point, state.model, crash});
        }
    }
    std::map<std::uint64_t, Recorded> results;
    const auto digest_of = [](const CrashState& each, const ModelDisk& disk) {
        return combine_hashes(image_digest(disk.image(each.crash)), each.acknowledged().size());
    };
    results[digest_of(state, state.disk())] = failed;
    for (const CrashState& candidate : candidates) {
        const ModelDisk disk = candidate.disk();
        if (candidate.crash.kind == Crash::Kind::kKill &&
            recording.may_have_dirty_mapping(candidate.point, disk))
            continue;
        Recorded& outcome = results[digest_of(candidate, disk)];
        if (outcome == nullptr) {
            auto recorded = recorder_.record(recovery_plan(candidate, failed->plan.records));
            if (!recorded) return std::move(recorded).error();
            outcome = std::move(*recorded);
        }
        if (!has_failed(*outcome) || outcome->symptom->is_timeout != failed->symptom->is_timeout)
            continue;
        // A torn write that does other harm than its complete loss is a cause of its own, and no
        // other symptom explains a corrupt record.
        if ((state.crash.tears() || failed->symptom->name == "corrupt") &&
            outcome->symptom->name != failed->symptom->name)
            continue;
        state = candidate;
        failed = outcome;
        break;
    }
    return {};
}

Result<bool> CrashSearch::report(const CrashState& state, const Recording& failed) {
    CrashFinding finding = describe_finding(state, failed);
    std::vector<CrashFinding>& findings = result_.findings;
    const auto known = std::ranges::find_if(
        findings, [&](const CrashFinding& each) { return belongs_to(finding, each); });
    if (known != findings.end() && (known->is_warning != finding.is_warning ||
                                    known->disk_models.size() >= finding.disk_models.size())) {
        merge_finding(*known, finding);
        return true;
    }
    RecordingPlan plan = recovery_plan(state, failed.plan.records);
    plan.is_patient = true;
    const auto again = recorder_.record(std::move(plan));
    if (!again) return again.error();
    if (!has_failed(**again)) {
        if (failed.symptom->is_timeout || (*again)->was_late) return false;
        result_.problems.insert(
            fmt::format("The system failed once ({}) when {}, but not on a second attempt. {}",
                        finding.symptom, finding.cause, finding.error));
        return false;
    }
    const Recording& shown = failed.symptom->is_timeout ? **again : failed;
    finding = describe_finding(state, shown);
    if (shown.symptom->is_timeout && !finding.is_warning) has_confirmed_hang_ = true;
    if (known != findings.end()) merge_finding(finding, *known);
    const auto index = static_cast<std::size_t>(known - findings.begin());
    findings.resize(std::max(findings.size(), index + 1));
    findings[index] = std::move(finding);
    WALRUS_RETURN_IF_ERROR(listener_.on_finding(index, findings[index], state, shown));
    return true;
}

}  // namespace walrus::harness
