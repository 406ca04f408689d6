// What a result says: computed from raw repetitions, nothing else.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "harness/metrics/paced_clock.h"
#include "harness/report/limit.h"
#include "harness/report/result.h"
#include "harness/stats/stats.h"

namespace walrus::harness {

// What only the line of a Kafka workload has.
struct StreamSummary {
    bool enabled = false;
    std::uint32_t partitions = 0;  // Per topic.
    std::uint64_t producers = 0;   // Over all topics, like `groups` and `consumers`.
    std::uint64_t groups = 0;
    std::uint64_t consumers = 0;
    std::uint64_t replication = 0;  // 0 if the driver did not report it.
    std::uint64_t rebalances = 0;   // The sum over the repetitions, like `redelivered`.
    std::uint64_t redelivered = 0;
    std::uint64_t ack_quorum = 0;  // Replicas that an acknowledgement waits for; 0 if not reported.
    std::string client = {};       // The client library; "" if the driver did not report it.
};

// One line of a table: a system in a row.
struct Line {
    std::string row;
    // Where the raw figures are: result.rows[row_index].systems[system_index].
    std::size_t row_index = 0;
    std::size_t system_index = 0;
    Measure measure = Measure::kAppend;
    Durability durability = Durability::kDisk;
    std::string workload;  // describe(): "10 writers, batches of 256".
    std::string system;
    Level level = Level::kEngine;
    std::string skipped;  // Why there are no figures.

    std::uint32_t repetitions = 0;  // Those the figures come from.
    std::uint32_t failed = 0;
    std::uint32_t rejected = 0;   // Measured, but the machine was not fit; left out everywhere.
    std::uint32_t disturbed = 0;  // Of `repetitions`.
    std::vector<std::string> warnings;  // Of `repetitions`.
    // Records per second; kScan: payload bytes per second; where is_time(): seconds.
    double figure = 0;  // Median of the repetitions.
    double lowest = 0;
    double highest = 0;
    // All repetitions merged; nanoseconds.
    std::uint64_t p50_ns = 0;
    std::uint64_t p99_ns = 0;
    std::uint64_t p999_ns = 0;
    std::uint64_t slowest_ns = 0;
    double flushes_per_append = 0;
    double flushes_per_record = 0;
    std::uint64_t floor_p50_ns = 0;  // The device's own durable write; 0: not measured.
    bool own_floor = false;          // Measured beside this line's repetitions.
    double p50_over_floor = 0;       // 0: no floor, or not a synced class.

    // Open loop only.
    std::uint64_t offered_per_s = 0;
    std::uint64_t delay_p99_ns = 0;  // From the intended time to the call.
    std::uint64_t late_sends = 0;
    double late_share = 0;
    // Rows with readers only.
    std::uint64_t read_p50_ns = 0;  // From send to read.
    std::uint64_t read_p99_ns = 0;
    std::uint32_t caught_up = 0;  // Repetitions whose readers caught up.
    std::uint64_t read_p999_ns = 0;
    // The highest lag at the end of any interval, in records, averaged over the readers or groups.
    std::uint64_t max_lag = 0;

    // The median throughput in payload bytes, for rows whose figure is in records per second.
    double bytes_per_s = 0;
    // Medians of the repetitions, for local servers.  They are 0 where they are not known.
    double broker_cpu_s_per_gb = 0;  // Per GB produced, or per GB consumed from a backlog.
    double broker_write_factor = 0;  // Bytes written to storage per payload byte produced.
    // Bytes read from storage per payload byte produced, or per payload byte of a backlog.
    std::optional<double> broker_read_factor;
    double compiler_share = 0;  // The JIT compiler threads' share of the brokers' CPU time.

    // The evidence that the system was not in a steady state, or "" (steady_state.h).
    std::string warming_up;
    std::string saturated;  // Only where is_judged_by_latency().
    // The evidence that a client limited the results, or "".  A rate is then only a lower bound.
    std::string client_limit;
    Limit limit;  // What limited the results.  It is set where `repetitions` is above 0.
    std::string unfinished_search;  // The range of a rate search that confirmed no rate, or "".

    std::uint64_t client_errors = 0;  // The sum over the repetitions.
    std::string first_client_error;
    std::string cut_short;  // Why a measurement ended early, or "".

    StreamSummary stream;
    std::vector<StepFigures> steps;  // The medians of the repetitions.
    // kStepRate only: the CPU time of all brokers, and of the busiest main thread.  Both are
    // medians.
    double cpu_per_operation_ns = 0;
    double main_thread_per_operation_ns = 0;
    double cpu_over_baseline = 0;  // Less is better.  It is 0 if the line has no ratio.

    // The median length of the measurement, or 0 for scans, restarts and footprints.
    std::uint64_t window_ns = 0;
    bool missed_rate = false;  // The throughput stayed more than 5 % below the offered rate.

    // kScan only: bytes read from devices for each byte of payload; 0: not known.
    double device_reads = 0;

    // kFootprint only; medians of the repetitions.
    double idle_cpu_share = 0;  // Of one processor.
    std::uint64_t resident_bytes = 0;
    std::uint64_t installed_bytes = 0;  // 0: the system does not tell.

    // Times better than the baseline (faster, or shorter); not valid for the baseline itself.
    // The value is the quotient of the two lines' results.  The interval comes from the rounds.
    Ratio ratio;
    // The medians of the rounds' ratios, which figures.json calls "ratio" and "p50_ratio".
    double median_ratio = 0;
    double median_p50_ratio = 0;
    bool is_baseline = false;
    std::string baseline;  // What the ratio is to: "rocksdb-wal", or "rocksdb-wal in <row>".
    // A row that measures cold scans is judged against plain reads of the same bytes.
    Judgement judgement = Judgement::kNone;
    // Where is_judged_by_latency(): `ratio` is that of the p99, and this is that of the median.
    Ratio p50_ratio;
    Judgement p50_judgement = Judgement::kNone;
    std::string no_verdict;  // Why `judgement` says nothing; "" when it does, or for a baseline.
    // The reason, in a few words, why the ratios were withheld, or "".  `no_verdict` explains it.
    std::string no_ratio;
    std::string quorum_difference;  // How the acknowledgement quorum differs from the baseline's.

    // The class the observed flushes allow; weaker than `durability`: the row is not to be trusted.
    std::string derived_class;
    bool class_mismatch = false;

    std::uint64_t records_checked = 0;
    bool is_unverified = false;  // A repetition of a Kafka workload has no read-back verdict.
    std::uint64_t anomalies = 0;
    std::string anomaly_summary;
    std::string first_error;
};

// Returns one line per row and system.  Unfair ratios are withheld (fair_ratios.h).
std::vector<Line> summarise(const RunResult& result);
// Returns the same lines with every ratio, as the bundles of older releases have them.
std::vector<Line> summarise_with_all_ratios(const RunResult& result);

// The measure's own figures come with the latency of its appends.
bool has_append_latency(Measure measure);
// The figure is a time, and a shorter one is better.
bool is_time(Measure measure);
// Returns the unit of Line::figure, such as "records/s".
const char* figure_unit(Measure measure);
// Readers work off what was written before they began.
bool reads_backlog(Measure measure);
// The rate is given, so systems differ in how long their appends take (kTail: until they are read).
bool is_judged_by_latency(const Row& row);
// Returns true if the rows are the same apart from their rate and their window.  A row that sends
// as fast as it can matches a row with a fixed rate.
bool differ_only_in_rate(const Row& a, const Row& b);
// Returns true if the line has results that may be quoted.
inline bool has_results(const Line& line) {
    return line.repetitions > 0 && !line.class_mismatch;
}
// Returns true if some repetition failed, did not finish, or could not deliver a record.
inline bool has_errors(const Line& line) {
    return line.failed > 0 || line.client_errors > 0 || !line.cut_short.empty();
}
// The figure of one repetition, as in Line::figure.
double figure_of(const Row& row, const Repetition& repetition);
// The append latencies of all repetitions that count.
Histogram merged_latency(const SystemResult& system);
// Returns the end-to-end latencies of all repetitions that count.
Histogram merged_end_to_end_latency(const SystemResult& system);
// What all repetitions that count are judged by, larger is better: a time is turned into 1/time.
// `q` is the quantile of a row that is judged by latency.
std::vector<double> goodnesses(const Row& row, const SystemResult& system, double q = 0.99);

}  // namespace walrus::harness
