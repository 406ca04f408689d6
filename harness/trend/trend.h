// Trends: the rows of many runs, in the order of time.
//
// Fair or silent: points of one line have the same workload, class and machine.  Whatever differs
// gives a line of its own.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "harness/report/result.h"
#include "harness/report/summary.h"
#include "harness/stats/change_points.h"
#include "harness/trend/gate_trend.h"

namespace walrus::harness {

// One run, by its place in Trends::runs.
struct TrendPoint {
    std::size_t run = 0;
    double value = 0;  // Median of its repetitions, with the smallest and the largest.
    double lowest = 0;
    double highest = 0;
};

// One system in one row.
struct TrendLine {
    std::string system;
    std::vector<TrendPoint> points;
    std::vector<ChangePoint> changes;  // Their places are those of `points`.
};

struct TrendRow {
    std::string name;
    std::string workload;  // "10 writers, batches of 256".
    std::string machine;
    Measure measure = Measure::kAppend;
    Durability durability = Durability::kDisk;
    bool by_latency = false;  // The rate is given: values are median latencies in nanoseconds.
    std::vector<TrendLine> lines;

    // A larger value is a better one.
    bool more_is_better() const { return !by_latency && !is_time(measure); }
    // "52,123 records/s", "412 us".
    std::string text_of(double value) const;
};

struct TrendRun {
    std::string bundle;  // Where it lies.
    std::string started_at;
    std::string revision;
};

struct Trends {
    std::vector<TrendRun> runs;         // The oldest first.
    std::vector<TrendRow> rows;         // By class, then in the order of their scenarios.
    std::vector<std::string> left_out;  // "PLACE: why", for bundles and for lines of them.
    GateTrends gate = {};
};

// Collects runs one by one and keeps only what is drawn of them, so their number does not matter.
class TrendCollector {
public:
    void add(const std::string& bundle, const RunResult& result);
    void leave_out(const std::string& place, const std::string& why);

    Trends finish();

private:
    struct Found {
        TrendRow row;
        std::map<std::string, TrendLine> systems;  // By name and settings.
    };
    void add_line(const std::string& bundle, const RunResult& result, const Line& line);

    std::vector<TrendRun> runs_;
    std::vector<std::string> keys_;       // Of found_, in the order of their first run.
    std::map<std::string, Found> found_;  // By everything that makes two rows the same.
    std::vector<std::string> left_out_;
};

// The branch in whose order gate results are shown.
struct TrendBranch {
    std::string repository = ".";
    // If it is empty, HEAD is used if it has results, and otherwise the results give the order.
    std::string revision = {};
};

// Reads every bundle and gate result in or below the directories.  Fails with kNotFound if a
// directory or the branch does not exist, or if there is no result.  What cannot be read is left
// out by name.
Result<Trends> read_trends(const std::vector<std::string>& directories,
                           const TrendBranch& branch = {});

// What the last change of a line says: "-12 % at 0123456789ab, 2026-01-02; rocksdb-wal changed
// there as well", "" without one.
std::string last_change_text(const Trends& trends, const TrendRow& row, const TrendLine& line);
// The latest change is a loss.
bool lost_lately(const TrendRow& row, const TrendLine& line);

}  // namespace walrus::harness
