// LoadGenerator: runs a share of the producers and consumers of a Kafka workload.
//
// One generator runs in the measuring process, or several run on workers.  All times are on the
// clock of the measuring process.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "harness/driver/streams.h"
#include "harness/metrics/histogram.h"
#include "harness/metrics/paced_clock.h"
#include "harness/scenario/scenario.h"
#include "harness/workload/figures.h"
#include "harness/workload/journal.h"
#include "harness/workload/window.h"

namespace walrus::harness {

struct GeneratorPlan {
    Workload workload;
    TopicSet topics;
    std::uint64_t seed = 0;
    std::uint64_t run_id = 0;
    // This generator runs the producers and consumers whose number modulo `count` is `index`.
    std::uint32_t index = 0;
    std::uint32_t count = 1;
    std::uint64_t late_after_ns = 0;   // At a fixed rate, a send that is later than this is late.
    std::uint32_t slower_percent = 0;  // A deliberate slowdown, to calibrate the gate.
    bool starts_paused = false;        // The consumers join their groups but do not fetch.
};

struct StreamPhase {
    std::uint32_t number = 0;
    std::uint64_t start_ns = 0;  // The warm-up lasts from here to the beginning of the window.
    Window window;
    bool produces = true;
    bool consumes = true;
    std::uint64_t rate_per_s = 0;   // For all producers together.  0 means as fast as possible.
    std::uint64_t max_bytes = 0;    // For all producers together.  0 means no limit.
    std::uint32_t outstanding = 0;  // For each producer.  0 means that of the workload.
    bool scrapes_brokers = true;    // A scrape disturbs the brokers, so a search step has none.
};

// The counters are totals since the generator started.
struct GeneratorStatus {
    std::uint64_t acknowledged = 0;
    std::uint64_t acknowledged_bytes = 0;
    std::uint64_t consumed = 0;  // By all groups, without redeliveries.
    std::uint64_t consumed_bytes = 0;
    std::uint64_t last_consumed_ns = 0;
    std::uint64_t busy_producers = 0;      // They are sending or waiting for delivery reports.
    std::uint64_t assigned_consumers = 0;  // They are not in a rebalance.
    std::uint64_t assigned_partitions = 0;
    std::string error;                // The first error that stopped a client.
    std::uint64_t client_errors = 0;  // Failed deliveries, after which the load continued.
    std::string first_client_error;

    void add(const GeneratorStatus& other);
};

struct GeneratorPositions {
    // For each partition, one past the highest acknowledged offset.  0 if there is none.
    std::vector<std::int64_t> acknowledged;
    // For each subscription and partition, one past the highest offset received.
    std::vector<std::int64_t> consumed;
};

// What the clients measured in one phase.
struct PhaseTally {
    std::vector<Histogram> produce_ns;  // By interval of the window, from the due time.
    Histogram delay_ns;                 // From the due time to the send.
    Histogram service_ns;               // From the send to the acknowledgement.
    Histogram after_window_ns;          // As `produce_ns`, for acknowledgements after the window.
    std::uint64_t bytes = 0;            // Acknowledged within the window.
    std::uint64_t acknowledged_before = 0;
    std::uint64_t acknowledged_after = 0;
    std::uint64_t late_sends = 0;
    std::uint64_t unsent = 0;       // Records that were due and not sent when the window ended.
    std::uint64_t send_lag_ns = 0;  // How late the last send of the slowest producer was.
    std::uint64_t last_acknowledged_ns = 0;

    Histogram end_to_end_ns;              // Records that were due within the window.
    std::vector<std::uint64_t> consumed;  // By interval of the window.
    std::uint64_t consumed_bytes = 0;
    std::uint64_t rebalances = 0;
    std::uint64_t redelivered = 0;

    std::vector<ClientCost> clients;  // During the window.

    void add(const PhaseTally& other);
};

// A consumer of the subscription received every offset in [begin, end) of the partition.
// Subscription n of a partition is the n-th of the groups that read its topic.
struct ConsumedRange {
    std::uint32_t subscription = 0;
    std::uint32_t partition = 0;
    std::int64_t begin = 0;
    std::int64_t end = 0;
    // With transactions, the range spans the offsets that the consumer was not given, such as
    // commit markers.  This is their number.
    std::int64_t gaps = 0;

    auto operator<=>(const ConsumedRange&) const = default;
};

// What the check of a load needs to know about the clients.
struct GeneratorRecord {
    Journal journal;  // This generator's producers, in ascending order.
    std::vector<ConsumedRange> consumed;
};

// Used by one thread at a time.  The destructor stops all clients.
class LoadGenerator {
public:
    virtual ~LoadGenerator() = default;

    // Connects the producers and starts the consumers.  `payload_file` is the file's content.
    virtual Status start(const GeneratorPlan& plan, const std::string& payload_file) = 0;
    // Starts a phase and returns immediately.  No producer may be busy.
    virtual Status begin_phase(const StreamPhase& phase) = 0;
    // Returns the current status.  The producers send nothing while `throttles` is true.
    virtual Result<GeneratorStatus> status(bool throttles) = 0;
    virtual Result<GeneratorPositions> positions() = 0;
    // Stops the producers, abandons their records in flight, and returns the phase's measurements.
    virtual Result<PhaseTally> end_phase() = 0;
    // Stops all clients.  The consumers commit and leave their groups.
    virtual Result<GeneratorRecord> finish() = 0;
    // Returns the most by which this generator's clock may have differed from the run's clock.
    virtual std::uint64_t clock_error_ns() const { return 0; }
};

// Returns a generator that runs its clients in this process.  Both arguments must outlive it.
std::unique_ptr<LoadGenerator> make_local_generator(Streams& streams, PacedClock& clock);

}  // namespace walrus::harness
