// A row of a scenario as the gate measures it: on one of its systems, as that is on a build.
#pragma once

#include <cstdint>
#include <string>

#include "harness/driver/driver.h"
#include "harness/gate/build.h"
#include "harness/scenario/scenario.h"

namespace walrus::harness {

struct GateRow {
    std::string id;  // "engine-disk-1-writer": what Perf-Accept calls it.
    Row row;
    SystemSpec system;
    std::uint32_t slower_percent = 0;  // A deliberate delay of the head's appends; to calibrate.
};

// `system` as it is on `build`: "{side}" in a setting is its place, and Walrus's own drivers find
// its programs.  kNotFound: the build lacks the program.
Result<SystemSpec> system_on(const SystemSpec& system, const Build& build);
// The engine is loaded by a program of the build's own (engine_program.h), not by a driver.
bool is_engine(const SystemSpec& system);

// The row is one window of time, so its load can rest and go on.
bool is_one_window(const Row& row);
// How often each side of a pair is loaded, for as long as the row says in all: an even number, so
// that both orders come equally often; 1 where the load cannot be divided.
std::uint32_t turns_of(const Row& row);

}  // namespace walrus::harness
