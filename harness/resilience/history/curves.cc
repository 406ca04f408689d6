#include "harness/resilience/history/curves.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <utility>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kLatencyWindows = 60;
// The machine counts as busy if more samples of the fourth quarter than this were disturbed.
constexpr std::size_t kMaxBusyPercent = 10;

using PointsByNode = std::map<std::string, std::vector<CurvePoint>>;

template <auto Field>
PointsByNode broker_points(const History& history) {
    PointsByNode points;
    for (const ResourceSample& sample : history.samples) {
        for (const BrokerSample& broker : sample.brokers) {
            const std::optional<std::uint64_t> value = broker.*Field;
            if (value) points[broker.node].push_back({sample.at_ns, *value});
        }
    }
    return points;
}

// Returns the highest count that a broker reported in each sample.
PointsByNode segment_points(const History& history) {
    PointsByNode points;
    for (const ResourceSample& sample : history.samples) {
        std::optional<std::uint64_t> count;
        for (const BrokerSample& broker : sample.brokers) count = std::max(count, broker.segments);
        if (count) points[""].push_back({sample.at_ns, *count});
    }
    return points;
}

// Returns the CPU time per second of all brokers together, because leadership and the controller's
// work move between them.  A sample counts only if the previous one had the same processes.
PointsByNode cpu_points(const History& history) {
    PointsByNode points;
    std::size_t brokers = 0;
    for (const ResourceSample& sample : history.samples) {
        brokers = std::max(brokers, sample.brokers.size());
    }
    for (std::size_t i = 1; i < history.samples.size(); ++i) {
        const ResourceSample& before = history.samples[i - 1];
        const ResourceSample& after = history.samples[i];
        const bool has_same_processes = std::ranges::equal(before.brokers, after.brokers, {},
                                                           &BrokerSample::pid, &BrokerSample::pid);
        const std::uint64_t elapsed_ms = (after.at_ns - before.at_ns) / 1'000'000;
        if (!has_same_processes || after.brokers.size() < brokers || elapsed_ms == 0) continue;
        std::uint64_t used_ns = 0;
        for (std::size_t j = 0; j < brokers; ++j) {
            const std::uint64_t cpu_ns = after.brokers[j].cpu_ns;
            used_ns += cpu_ns - std::min(cpu_ns, before.brokers[j].cpu_ns);
        }
        points[""].push_back({after.at_ns, used_ns * 1'000 / elapsed_ms});
    }
    return points;
}

// Returns the restarts of all brokers as one series, because each broker alone has few of them.
template <auto Field>
PointsByNode restart_points(const History& history) {
    PointsByNode points;
    for (const RestartSample& restart : history.restarts) {
        points[""].push_back({restart.at_ns, restart.*Field});
    }
    return points;
}

// Returns a percentile of the append latency for each window, including errors and timeouts.
// Short-lived producers are left out, because they first wait for connections and a producer id.
template <std::size_t Percent>
PointsByNode latency_points(const History& history) {
    const RunSpan span = load_span(history);
    const std::uint32_t writers = history.header.writers - history.header.churn_writers;
    std::vector<std::vector<std::uint64_t>> windows(kLatencyWindows);
    for (const AppendOp& append : history.appends) {
        if (append.writer >= writers) continue;
        if (append.due_ns < span.begin_ns || append.due_ns >= span.end_ns) continue;
        const std::uint64_t done_ns = append.done_ns == 0 ? history.end_ns : append.done_ns;
        windows[(append.due_ns - span.begin_ns) * kLatencyWindows / (span.end_ns - span.begin_ns)]
            .push_back(done_ns - std::min(done_ns, append.due_ns));
    }
    PointsByNode points;
    for (std::uint64_t i = 0; i < kLatencyWindows; ++i) {
        std::vector<std::uint64_t>& latencies = windows[i];
        if (latencies.empty()) continue;
        std::ranges::sort(latencies);
        points[""].push_back({span.at(2 * i + 1, 2 * kLatencyWindows),
                              latencies[(latencies.size() * Percent + 99) / 100 - 1]});
    }
    return points;
}

PointsByNode harness_points(const History& history) {
    PointsByNode points;
    for (const ResourceSample& sample : history.samples) {
        points[""].push_back({sample.at_ns, sample.harness_memory_bytes});
    }
    return points;
}

struct CurveDefinition {
    std::string_view name;
    std::string_view title;
    CurveUnit unit;
    std::uint64_t resolution;  // A smaller rise is never reported as growth.
    PointsByNode (*points)(const History&);
};

constexpr std::array<CurveDefinition, 10> kCurveDefinitions = {{
    {"memory", "Broker memory (RssAnon)", CurveUnit::kBytes, 1 << 20,
     broker_points<&BrokerSample::memory_bytes>},
    {"disk", "Disk use", CurveUnit::kBytes, 1 << 20, broker_points<&BrokerSample::disk_bytes>},
    {"segment-replicas", "Segment replicas per broker", CurveUnit::kCount, 5,
     broker_points<&BrokerSample::replicas>},
    {"segments", "Segments in the cluster", CurveUnit::kCount, 5, segment_points},
    {"cpu", "CPU use of all brokers", CurveUnit::kCpuNsPerSecond, 10'000'000, cpu_points},
    {"restart-time", "Time from start until ready", CurveUnit::kNanoseconds, 20'000'000,
     restart_points<&RestartSample::wall_ns>},
    {"restart-cpu", "CPU time from start until ready", CurveUnit::kNanoseconds, 10'000'000,
     restart_points<&RestartSample::cpu_ns>},
    {"latency-p50", "Append latency, p50", CurveUnit::kNanoseconds, 1'000'000, latency_points<50>},
    {"latency-p99", "Append latency, p99", CurveUnit::kNanoseconds, 5'000'000, latency_points<99>},
    {"harness-memory", "Memory of the harness's clients (RssAnon)", CurveUnit::kBytes, 1 << 20,
     harness_points},
}};

bool was_busy_in_last_quarter(const History& history, RunSpan span) {
    std::size_t samples = 0;
    std::size_t busy = 0;
    for (const ResourceSample& sample : history.samples) {
        if (sample.at_ns < span.at(3, 4) || sample.at_ns >= span.end_ns) continue;
        ++samples;
        busy += sample.busy ? 1 : 0;
    }
    return busy * 100 > samples * kMaxBusyPercent;
}

CurveVerdict verdict_of_growth(const Growth& growth, bool is_excused) {
    if (!growth.is_measured) return CurveVerdict::kTooFewSamples;
    if (!growth.exceeds_allowance()) return CurveVerdict::kFlat;
    return is_excused ? CurveVerdict::kInconclusive : CurveVerdict::kGrows;
}

}  // namespace

std::string_view curve_verdict_text(CurveVerdict verdict) {
    switch (verdict) {
        case CurveVerdict::kFlat: return "flat";
        case CurveVerdict::kTooFewSamples: return "too few samples";
        case CurveVerdict::kInconclusive: return "inconclusive";
        case CurveVerdict::kGrows: return "grows";
    }
    return "";
}

const CurveSeries& Curve::worst() const {
    return *std::ranges::max_element(series, {}, [](const CurveSeries& one) {
        return std::pair(one.verdict, one.growth.rise - one.growth.allowed);
    });
}

RunSpan load_span(const History& history) {
    RunSpan span{.begin_ns = history.header.begin_ns, .end_ns = history.end_ns};
    for (const PhaseMark& phase : history.phases) {
        if (phase.name == "steady") span.begin_ns = phase.begin_ns;
        if (phase.name == "final") span.end_ns = phase.begin_ns;
    }
    span.end_ns = std::max(span.end_ns, span.begin_ns + 1);
    return span;
}

bool replaces_broker(std::string_view fault_kind) {
    return fault_kind == "wipe" || fault_kind == "wiped-first" || fault_kind == "recycle";
}

std::vector<Curve> measure_curves(const History& history, CurveTolerances tolerances) {
    if (history.samples.empty()) return {};
    const RunSpan span = load_span(history);
    const bool was_busy = was_busy_in_last_quarter(history, span);
    std::vector<Curve> curves;
    for (const CurveDefinition& definition : kCurveDefinitions) {
        const bool is_time = definition.unit == CurveUnit::kNanoseconds ||
                             definition.unit == CurveUnit::kCpuNsPerSecond;
        const GrowthTolerance tolerance{
            .percent = is_time ? tolerances.time_percent : tolerances.size_percent,
            .resolution = definition.resolution};
        Curve curve{.name = definition.name, .title = definition.title, .unit = definition.unit};
        for (auto& [node, points] : definition.points(history)) {
            const Growth growth = measure_growth(points, span, tolerance);
            curve.series.push_back({.node = node,
                                    .points = std::move(points),
                                    .growth = growth,
                                    .verdict = verdict_of_growth(growth, is_time && was_busy)});
        }
        if (!curve.series.empty()) curves.push_back(std::move(curve));
    }
    return curves;
}

}  // namespace walrus::harness
