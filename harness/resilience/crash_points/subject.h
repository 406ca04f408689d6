// The system under a crash point search, as a process that can be started and killed many times.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "harness/resilience/crash_points/numbered_records.h"
#include "harness/runner/job.h"

namespace walrus::harness {

// Used by one thread.  A method fails with kTimeout if it takes too long, and with kClosed if the
// system's process has ended.
class Subject {
public:
    struct Traits {
        bool can_recreate_topic = true;
        bool has_destructive_reads = false;
        bool has_lagging_reads = false;  // Records may become readable some time after the start.
    };
    // Any thread may call it, but not after append() has returned.
    using OnAcknowledged = std::function<void(std::uint64_t record)>;

    virtual ~Subject() = default;

    virtual Status start(std::uint64_t timeout_ms) = 0;
    virtual Status create_topic(std::uint64_t timeout_ms) = 0;
    virtual Result<RecordNumbers> read(std::uint64_t timeout_ms) = 0;
    // Appends the records [begin, end), and returns the first error.
    virtual Status append(std::uint64_t begin, std::uint64_t end,
                          const OnAcknowledged& on_acknowledged, std::uint64_t timeout_ms) = 0;
    // Asks the system to shut down, and waits for that.  kill() must follow.
    virtual void stop(std::uint64_t timeout_ms) = 0;
    // Returns what the system has printed since it was started.
    virtual std::string kill() = 0;
    // Fails if the user's client program is broken, in which case no result counts.
    virtual Status check_client() = 0;
    // It is valid after the first successful create_topic().
    virtual Traits traits() const = 0;
};

// Returns a subject for a system that has Nodes.  `job.places` names its data directory.
std::unique_ptr<Subject> make_server_subject(const Registry& registry, Job job,
                                             NumberedRecords records);

// Returns a subject for an embedded engine.  Each start passes `job` to a new child process, which
// must call serve_engine().
std::unique_ptr<Subject> make_engine_subject(const Job& job, std::string log_path);
// Opens the engine in `job.directory`, and serves the requests of the parent process.
Status serve_engine(const Registry& registry, const Job& job, NumberedRecords records);

// Reads the system's first topic to its end.  A missing topic has no records.
Result<RecordNumbers> read_record_numbers(System& system, NumberedRecords records,
                                          std::uint64_t timeout_ms);

}  // namespace walrus::harness
