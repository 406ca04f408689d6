#include "harness/resilience/crash_points/call_recorder.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <tuple>

#include "harness/metrics/paced_clock.h"
#include "harness/runner/child_process.h"

namespace walrus::harness {
namespace {

// With this delay, an acknowledgement that precedes its write or sync also arrives before it.
constexpr std::uint64_t kOrderingDelayMs = 10;
constexpr std::uint64_t kDelayedRecords = 12;
constexpr std::uint64_t kRecordsAfterFault = 3;
constexpr std::uint64_t kRepeatPauseNs = 100'000'000;
constexpr std::uint64_t kRepeatForNs = 1'000'000'000;

Symptom symptom_of(const char* name, const char* text, const Error& error) {
    return {name, text, error.message, error.code == Errc::kTimeout};
}

// Converts sizes of the trace to numbers of calls.
void convert_to_points(Recording& recording) {
    const std::vector<DiskCall>& calls = recording.calls;
    const auto convert = [&](std::size_t& point) {
        point = static_cast<std::size_t>(
            std::ranges::upper_bound(calls, point, {}, &DiskCall::trace_end) - calls.begin());
    };
    for (Recording::Step& step : recording.steps) convert(step.point);
    if (recording.fault_point) convert(*recording.fault_point);
    for (Recording::Acknowledgement& each : recording.acknowledgements) {
        convert(each.point);
        const auto next =
            std::ranges::upper_bound(recording.steps, each.point, {}, &Recording::Step::point);
        each.mapped_point =
            recording.plan.is_precise && next != recording.steps.end() ? next->point : calls.size();
        while (each.mapped_point > each.point &&
               calls[each.mapped_point - 1].kind != CallKind::kMappedWrite)
            --each.mapped_point;
    }
}

}  // namespace

Result<std::shared_ptr<const Recording>> CallRecorder::record(RecordingPlan plan) {
    auto ids = restore(plan.disks.front().image({}));
    if (!ids) return std::move(ids).error();
    WALRUS_RETURN_IF_ERROR(disk_.start_trace(trace_, plan.fault));
    Recording recording{.plan = std::move(plan)};
    recording.next_record = recording.plan.first_record;
    run_steps(recording);
    std::string log = subject_.kill();
    end_step(recording);
    if (recording.symptom) recording.log = std::move(log);
    const bool timed_out = recording.symptom && recording.symptom->is_timeout;
    if (timed_out && !recording.plan.fault) expects_hangs_ = true;
    if (recording.plan.is_patient && !recording.symptom) expects_hangs_ = false;
    if (noted_signal() != 0) return Error{Errc::kFenced, "interrupted"};
    WALRUS_RETURN_IF_ERROR(subject_.check_client());
    if (has_outside_state_) {
        return Error{Errc::kInvalidArgument,
                     "the system returned records that are not in its data directory; it must keep "
                     "all its files in {data}"};
    }
    recording.calls = decode_calls(read_descriptor(trace_));
    // This ends a fault that has not struck, and shows that the file system is still alive.
    WALRUS_RETURN_IF_ERROR(disk_.start_trace(trace_, std::nullopt));
    identify_files(recording.calls, *ids, next_file_id_);
    convert_to_points(recording);
    return std::make_shared<const Recording>(std::move(recording));
}

Result<FileIds> CallRecorder::restore(const DiskImage& image) {
    // The files are removed through the mount, so that the kernel drops its cache of them.
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(setup_.mount, error)) {
        if (!error) std::filesystem::remove_all(entry, error);
    }
    if (error) return os_error("empty", setup_.mount, error.value());
    return write_image(image, disk_.backing_path(setup_.mount));
}

void CallRecorder::run_steps(Recording& recording) {
    const RecordingPlan& plan = recording.plan;
    begin_step(recording,
               plan.creates_topic ? SystemActivity::kInitializing : SystemActivity::kStarting);
    Status started = subject_.start(timeout_ms(plan));
    end_step(recording);
    if (started && plan.creates_topic) started = subject_.create_topic(timeout_ms(plan));
    if (!started) {
        recording.symptom = symptom_of("cannot-start", "cannot start", started.error());
        return;
    }
    end_step(recording);
    begin_step(recording, SystemActivity::kReading);
    if (plan.reads) read_and_check(recording);
    if (recording.symptom && !plan.fault) return;
    append_records(recording);
    if (!plan.stops_cleanly || recording.symptom || recording.fault_point) return;
    begin_step(recording, SystemActivity::kStopping);
    subject_.stop(timeout_ms(plan));
}

void CallRecorder::begin_step(Recording& recording, SystemActivity activity) {
    if (recording.plan.is_precise) disk_.write_back_mappings();
    recording.steps.push_back({trace_size(), activity});
    step_begin_ns_ = machine_clock().monotonic_ns();
}

void CallRecorder::end_step(Recording& recording) {
    if (recording.plan.is_precise && !recording.symptom)
        slowest_step_ms_ = std::max(slowest_step_ms_,
                                    (machine_clock().monotonic_ns() - step_begin_ns_) / 1'000'000);
    if (recording.plan.fault && !recording.fault_point && disk_.end_call_fault().value_or(false))
        recording.fault_point = trace_size();
}

void CallRecorder::read_and_check(Recording& recording) {
    RecordingPlan& plan = recording.plan;
    const bool is_destructive = traits().has_destructive_reads;
    const bool repeats = !is_destructive && (plan.is_patient || traits().has_lagging_reads);
    machine_clock().poll_until(repeats ? kRepeatForNs : 0, kRepeatPauseNs, [&] {
        recording.was_late = recording.symptom.has_value();
        const auto read = subject_.read(timeout_ms(plan));
        const auto is_from_later = [&](std::uint64_t record) {
            return record >= plan.first_record && record != kCorruptRecord;
        };
        if (read && std::ranges::any_of(*read, is_from_later)) has_outside_state_ = true;
        recording.symptom =
            read ? check_records(plan.acknowledged, *read, setup_.allowed)
                 : symptom_of("cannot-read", "cannot read its records", read.error());
        return !recording.symptom || (!read && read.error().code == Errc::kClosed);
    });
    if (is_destructive) plan.acknowledged.clear();
    end_step(recording);
}

void CallRecorder::append_records(Recording& recording) {
    const RecordingPlan& plan = recording.plan;
    const auto on_acknowledged = [&](std::uint64_t record) {
        recording.acknowledgements.push_back({trace_size(), record});
    };
    std::uint64_t& next = recording.next_record;
    std::uint64_t end = next + plan.records;
    std::uint64_t repeats = plan.is_patient ? kRepeatForNs / kRepeatPauseNs : 0;
    const std::uint64_t begin_ns = machine_clock().monotonic_ns();
    for (bool is_after_fault = false;;) {
        if (recording.fault_point && !std::exchange(is_after_fault, true))
            end = next + kRecordsAfterFault;
        if (next >= end || noted_signal() != 0) return;
        if (machine_clock().monotonic_ns() - begin_ns > plan.append_for_ns) return;
        begin_step(recording, SystemActivity::kAppending);
        // record() notices if the file system has failed.
        const bool delays = plan.is_precise && next < plan.first_record + kDelayedRecords;
        if (delays) std::ignore = disk_.slow_down(setup_.mount, kOrderingDelayMs);
        const std::uint64_t begin = std::exchange(next, std::min(end, burst_end(next)));
        const Status appended = subject_.append(begin, next, on_acknowledged, timeout_ms(plan));
        if (delays) std::ignore = disk_.heal(setup_.mount);
        end_step(recording);
        if (appended) continue;
        const bool was_rejected =
            appended.error().code != Errc::kClosed && appended.error().code != Errc::kTimeout;
        if (was_rejected && recording.fault_point) continue;
        if (!was_rejected || repeats-- == 0) {
            recording.symptom =
                symptom_of("cannot-append", "accepts no further records", appended.error());
            return;
        }
        recording.was_late = true;
        end = std::max(end, next + 1);
        machine_clock().wait_until(machine_clock().monotonic_ns() + kRepeatPauseNs);
    }
}

std::uint64_t CallRecorder::timeout_ms(const RecordingPlan& plan) const {
    if (plan.is_patient) return setup_.max_timeout_ms;
    // A system may stop responding after an injected error, and that is not a symptom.
    const std::uint64_t usual_ms = 1'000 + 2 * slowest_step_ms_;
    return std::min(setup_.max_timeout_ms, plan.fault || expects_hangs_ ? usual_ms : 4 * usual_ms);
}

std::uint64_t CallRecorder::trace_size() const {
    return static_cast<std::uint64_t>(::lseek(trace_.get(), 0, SEEK_END));
}

}  // namespace walrus::harness
