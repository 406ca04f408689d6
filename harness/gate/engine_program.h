// EngineProgram: a running walrus-engine-load (compare/walrus/load), and what it is told to do.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <utility>

#include "harness/metrics/histogram.h"
#include "harness/runner/child_process.h"
#include "harness/scenario/scenario.h"
#include "walrus/base/result.h"

namespace walrus::harness {

struct Appended {
    std::uint64_t records = 0;  // Acknowledged within the time; there may be none.
    std::uint64_t ns = 0;
    Histogram latency_ns = {};
};

struct EngineOrder {
    std::string program;
    std::string directory;  // Exists, empty.
    std::string log;        // What the program says beside its answers.
    Durability durability = Durability::kDisk;
    Settings settings = {};  // Those of the driver `walrus`.
};

// kUnsupported: the row asks for what only a driver in the harness can do; says what works.
Status engine_takes(const Row& row);

// Returns true if the program measures the latency of the row's appends.  A closed load without
// syncs is timed only for the sake of `expect`, because reading the clock would slow it down.
bool engine_times_appends(const Row& row);

// Used by one thread; killed with its destructor.
class EngineProgram {
public:
    // Returns when the log is open and its next files are ready.
    static Result<EngineProgram> start(const EngineOrder& order);

    pid_t pid() const { return pid_; }
    // One record after the other.
    Result<Appended> append(std::uint64_t records, std::uint64_t payload_bytes);
    // `slower_percent`: a deliberate delay, by which each append takes longer.
    Result<Appended> load(const Row& row, std::uint64_t duration_ns, std::uint32_t slower_percent);

private:
    explicit EngineProgram(ChildProcess child) : child_(std::move(child)) {}
    Result<std::string> ask(const std::string& order, std::uint64_t timeout_ms);
    Result<Appended> appended(const std::string& order, std::uint64_t timeout_ms);

    ChildProcess child_;
    pid_t pid_ = 0;
};

}  // namespace walrus::harness
