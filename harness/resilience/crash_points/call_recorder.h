// Runs a system on a given disk state, and records its calls and acknowledgements.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "harness/resilience/crash_points/recording.h"
#include "harness/resilience/crash_points/subject.h"
#include "harness/resilience/faultfs/fault_disk.h"

namespace walrus::harness {

// Used by the thread that mounted the disk.
class CallRecorder {
public:
    struct Setup {
        std::string mount = {};                 // The directory on which the disk is mounted.
        std::vector<std::string> allowed = {};  // The anomalies that are not symptoms.
        std::uint64_t max_timeout_ms = 0;
    };

    // `trace` is an empty file.
    CallRecorder(FaultDisk& disk, FileDescriptor trace, Subject& subject, Setup setup)
        : disk_(disk), trace_(std::move(trace)), subject_(subject), setup_(std::move(setup)) {}

    // A failure of the system becomes Recording::symptom.  An error is a failure of the harness or
    // of the client program, or kFenced after SIGINT or SIGTERM.
    Result<std::shared_ptr<const Recording>> record(RecordingPlan plan);
    Subject::Traits traits() const { return subject_.traits(); }
    std::uint64_t max_timeout_ns() const { return setup_.max_timeout_ms * 1'000'000; }

private:
    // Replaces the content of the disk.
    Result<FileIds> restore(const DiskImage& image);
    // While the steps run, the points of `recording` are sizes of the trace.
    void run_steps(Recording& recording);
    void begin_step(Recording& recording, SystemActivity activity);
    // Sets the fault's point if the fault has struck.
    void end_step(Recording& recording);
    void read_and_check(Recording& recording);
    void append_records(Recording& recording);
    std::uint64_t timeout_ms(const RecordingPlan& plan) const;
    std::uint64_t trace_size() const;

    FaultDisk& disk_;
    const FileDescriptor trace_;
    Subject& subject_;
    const Setup setup_;
    std::uint64_t next_file_id_ = std::uint64_t{1} << 32;  // Lower ids belong to read_image().
    bool has_outside_state_ = false;  // The system knew a record that its disk cannot have.
    bool expects_hangs_ = false;      // A step timed out, and more time has not helped since.
    std::uint64_t step_begin_ns_ = 0;
    std::uint64_t slowest_step_ms_ = 0;  // In the precise recordings.
};

}  // namespace walrus::harness
