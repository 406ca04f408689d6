// Figures: what a load measured, raw.  They go into result.json as they are (results/schema.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "harness/driver/driver.h"
#include "harness/metrics/histogram.h"
#include "harness/metrics/machine.h"
#include "harness/metrics/process_cost.h"
#include "harness/metrics/resource_use.h"

namespace walrus::harness {

// One open-loop step of the search for the highest rate that can be sustained.
struct SearchStep {
    std::uint64_t rate_per_s = 0;      // Offered; records.
    std::uint64_t achieved_per_s = 0;  // Acknowledged within the window.
    std::uint64_t p99_ns = 0;          // Of latency_ns.
    std::uint64_t lag_ns = 0;          // How late the last send was.
    std::uint64_t backlog = 0;         // Records that were due and not acknowledged at the end.
    // The lowest backlog of the window's last quarter, minus that of its first quarter.
    std::int64_t backlog_growth = 0;
    bool sustained = false;
    bool confirms = false;              // Measured again at the rate that was found.
    Histogram latency_ns;               // From the intended time.
    std::string reason = {};            // Why the step passed or failed.  Older bundles lack it.
    std::string saturated_client = {};  // Describes a client thread that was never idle, or is "".
    ResourceUse resources = {};         // Only a failed step has them.
};

// What a system costs before anybody uses it.
struct FootprintFigures {
    std::uint64_t first_ack_ns = 0;  // From its start in an empty directory; 0: not measured.
    // Then, with nothing to do.
    std::uint64_t idle_ns = 0;
    std::uint64_t idle_cpu_ns = 0;     // Of all its processes.
    std::uint64_t resident_bytes = 0;  // At the end.
};

// What the brokers' processes spent during a measurement.  It is known for brokers on this
// machine, and in part for brokers whose metrics the harness scrapes.
struct BrokerCost {
    std::uint64_t cpu_ns = 0;  // 0 if it is not known.
    std::uint64_t written_bytes = 0;
    std::optional<std::uint64_t> read_bytes = {};  // From storage.  Older bundles lack it.
    std::uint64_t compiler_cpu_ns = 0;    // The part of `cpu_ns` that JIT compiler threads used.
    std::vector<ThreadCpu> threads = {};  // Those that used CPU time, the busiest first.
    std::uint64_t resident_bytes = 0;     // Of all brokers at the end, or 0 if it is not known.
    std::uint32_t scraped_brokers = 0;    // If it is not 0, the cost comes from their metrics.
};

// Returns the cost between two observations.  It is unknown if a broker has ended meanwhile.
BrokerCost broker_cost_between(const ProcessTotals& begin, const ProcessTotals& end);

// What one process that generates load spent during a measurement.
struct ClientCost {
    std::string name;  // "harness", "Java client" or "worker HOST:PORT".
    bool is_remote = false;
    std::uint64_t elapsed_ns = 0;
    std::uint64_t cpu_ns = 0;
    std::vector<ThreadCpu> threads = {};  // The busiest threads, in descending order.
};

// What one step measured.  results/schema.md lists the names of the values.
struct StepFigures {
    std::string name;
    std::map<std::string, double> values;
    ResourceUse resources = {};
};

// What the writers saw.
struct WriteFigures {
    std::uint64_t open_ns = 0;  // Opening the empty directory.
    std::uint64_t window_ns = 0;
    std::uint64_t appends = 0;  // Acknowledged within the window.
    std::uint64_t records = 0;
    // Of these appends, to the acknowledgement.  Open loop: from the moment it should have been
    // sent; otherwise from the call.
    Histogram latency_ns;
    std::uint64_t series_interval_ns = 0;
    // By interval of the window, all of one length: records acknowledged, and their latency.
    std::vector<std::uint64_t> series;
    std::vector<std::uint64_t> series_p50_ns;
    std::vector<std::uint64_t> series_p99_ns;
    std::vector<std::uint64_t> series_max_ns;

    // Open loop only; empty or 0 otherwise.
    std::uint64_t offered_rate_per_s = 0;  // Records.
    Histogram delay_ns;                    // From the intended time to the call: publish delay.
    Histogram service_ns;                  // From the call to the acknowledgement.
    std::uint64_t late_after_ns = 0;       // A send that is later than this is late.
    std::uint64_t late_sends = 0;          // Within the window.
    std::uint64_t unsent_at_end = 0;       // Records that were due and not sent when it ended.

    // The books, in records, warm-up included: sent = acknowledged + failed + unknown.
    std::uint64_t sent = 0;
    std::uint64_t failed = 0;
    std::uint64_t unknown = 0;
    std::uint64_t in_flight_at_end = 0;  // Sent, and not acknowledged when the window ended.

    // The search for the highest rate only.  The other figures are then those of the step that
    // confirmed it (0: none was sustained; then they are those of the last step).
    std::vector<SearchStep> search;
    std::uint64_t sustained_rate_per_s = 0;

    // Kafka workloads only.
    std::uint64_t bytes = 0;          // Keys and values of `records`, before compression.
    std::uint64_t client_errors = 0;  // Records whose delivery failed, warm-up included.
    std::string first_client_error;
    std::string cut_short;  // Why the measurement or its read-back did not finish, or "".
    // The latency of the records in `in_flight_at_end`.  Without them, a stall that outlasts the
    // window would not show in any percentile.
    Histogram after_window_ns;

    BrokerCost broker;  // During the window.
    // During the window, or while a backlog was read.  It is empty for an embedded engine.
    std::vector<ClientCost> clients;
    ResourceUse resources;  // During the window, or while a backlog was read.

    FootprintFigures footprint;  // Rows that measure it only.
    std::vector<StepFigures> steps;

    ActivityDelta activity;  // From begin to end of the window.
    Settings effective_config;
    Settings counters;
    std::string version;

    bool has_unconfirmed_search() const { return !search.empty() && sustained_rate_per_s == 0; }
};

// What the readers beside the writers saw.  Every reader reads all topics that are read in full.
struct ReadFigures {
    std::uint32_t readers = 0;  // 0: there were none.
    // What was there when they began, of one reader; 0 for tail readers.
    std::uint64_t backlog_records = 0;
    std::uint64_t backlog_bytes = 0;
    // Tail: the window.  Otherwise from the first read until every reader had caught up with the
    // writers, or until the window ended.
    std::uint64_t ns = 0;
    bool caught_up = false;
    std::uint64_t records = 0;  // Read within `ns`, by all readers together.
    std::uint64_t bytes = 0;    // Of payload.
    // From the send time that the record carries (open loop: the intended one) until it was read,
    // of records that were sent and read within the window.
    Histogram latency_ns;
    std::uint64_t series_interval_ns = 0;
    std::vector<std::uint64_t> series;   // Records read per interval.
    std::vector<std::uint64_t> backlog;  // Records not read yet by all readers, at each one's end.
    std::string memory_state;            // How cold "cold" was; "" where it was not asked for.

    // Kafka workloads only, where a reader is a consumer group and `backlog` is the consumer lag.
    std::uint64_t rebalances = 0;   // Assignments that consumers received after their first one.
    std::uint64_t redelivered = 0;  // Records that a group received again after a rebalance.
    BrokerCost broker;              // During `ns`.
};

}  // namespace walrus::harness
