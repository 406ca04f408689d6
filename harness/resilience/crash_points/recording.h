// What a system did between one start and the end of its process.  This code is pure.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "harness/resilience/crash_points/model_disk.h"
#include "harness/resilience/crash_points/numbered_records.h"

namespace walrus::harness {

// The system's data directory, relative to the root of the disk.
inline constexpr std::string_view kCrashDataDirectory = "data";

enum class SystemActivity { kInitializing, kStarting, kReading, kAppending, kStopping };
// Returns a phrase such as "during recovery".
std::string_view activity_text(SystemActivity activity);

// The steps of one recording: start, create the topic, read, append, and stop or kill.
struct RecordingPlan {
    std::vector<ModelDisk> disks = {};  // The initial disk, in one model or in both.
    RecordNumbers acknowledged = {};    // The records that the disk must have.
    std::uint64_t first_record = 0;
    std::uint64_t records = 0;
    std::uint64_t append_for_ns = UINT64_MAX;  // Fewer records are appended if this time is up.
    bool creates_topic = false;
    bool reads = true;
    bool stops_cleanly = false;
    // Delays some calls and writes back mappings, to order them against the acknowledgements.
    bool is_precise = false;
    bool is_patient = false;  // Uses the full timeouts, to confirm a failure.
    std::optional<CallFault> fault = {};
    std::vector<std::string> history = {};  // The events that led to the disk, as sentences.
};

// A point is a number of calls.  Point n lasts from the return of call n to the next call.
struct Recording {
    struct Acknowledgement {
        std::size_t point = 0;
        std::uint64_t record = 0;
        // The point from which the trace also has what the system had written to its mappings.
        std::size_t mapped_point = 0;
    };
    struct Step {
        std::size_t point = 0;  // The point at which the step began.
        SystemActivity activity = SystemActivity::kStarting;
    };

    RecordingPlan plan = {};
    std::vector<DiskCall> calls = {};
    std::vector<Acknowledgement> acknowledgements = {};
    std::vector<Step> steps = {};
    std::uint64_t next_record = 0;
    std::optional<std::size_t> fault_point = {};  // The end of the step that the fault hit.
    std::optional<Symptom> symptom = {};
    bool was_late = false;  // A read or an append succeeded only when it was repeated.
    std::string log = {};   // The system's last output, if there is a symptom.

    // Returns how many of `acknowledgements` the disk must honour after this crash at the point.
    std::size_t count_acknowledged(std::size_t point, const Crash& crash) const;
    // Returns the activity of the call before the point.
    SystemActivity activity_at(std::size_t point) const;
    // Returns true if the creation of the topic had not returned at the point.
    bool is_initializing_at(std::size_t point) const;
    ModelDisk disk_at(std::size_t model, std::size_t point) const;
    // Returns true if a mapping may have changes at the point that the trace shows only later.
    // A kill would keep those changes, so the trace does not determine its result.
    bool may_have_dirty_mapping(std::size_t point, const ModelDisk& disk) const;
    // Returns the index of the call that got an injected error.
    std::optional<std::size_t> failed_call() const;
};

// One disk state.
struct CrashState {
    std::shared_ptr<const Recording> recording = {};
    std::size_t point = 0;
    std::size_t model = 0;  // An index of RecordingPlan::disks.
    Crash crash = {};

    ModelDisk disk() const { return recording->disk_at(model, point); }
    // Returns the records that the system must have.
    RecordNumbers acknowledged() const;
    // Returns true if the crash hits a store that is still being created.  A store may leave the
    // sync of its new files to its first append.
    bool hits_new_store() const;
};

}  // namespace walrus::harness
