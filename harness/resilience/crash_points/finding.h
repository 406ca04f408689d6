// Describes a disk state on which a system failed, as a bug report.  This code is pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "harness/resilience/crash_points/recording.h"

namespace walrus::harness {

struct CrashFinding {
    std::string symptom = {};  // Symptom::name.
    std::string summary = {};  // Symptom::text.
    std::string cause = {};    // For example "a power cut tears a write to log".
    std::string call = {};
    std::string file = {};
    std::vector<std::string> disk_models = {};
    std::vector<std::string> events = {};  // What happened, oldest first.
    std::vector<std::string> calls = {};   // The calls around the crash.  ">" marks the faults.
    std::string error = {};
    std::string log = {};
    std::vector<std::string> other_symptoms = {};
    std::vector<std::string> other_causes = {};
    // Identifies the type of crash and the output with which the system gave up.  It may be empty.
    std::string fingerprint = {};
    std::uint64_t states = 1;
    // The system failed to create a new store, so it broke no promise.
    bool is_warning = false;
    std::string directory = {};
    std::string replay = {};
};

// Returns the cause of a failure on this state.  It has no numbers that vary between states.
std::string cause_of(const CrashState& state);
// Returns the events that led to the state, as sentences.
std::vector<std::string> events_of(const CrashState& state, const ModelDisk& disk);
// `failed` is the recording of the system on that state.
CrashFinding describe_finding(const CrashState& state, const Recording& failed);
// Returns true if `failure` is another occurrence of `known`.
bool belongs_to(const CrashFinding& failure, const CrashFinding& known);
// Adds the states, symptoms and causes of `other` to `finding`.
void merge_finding(CrashFinding& finding, const CrashFinding& other);
// Returns one line for each call and acknowledgement within `distance` calls of a fault.
std::vector<std::string> list_calls(const CrashState& state, std::size_t distance);
// Returns the first and the last lines of a system's output, made safe for a terminal.
std::string log_excerpt(const std::string& log);

}  // namespace walrus::harness
