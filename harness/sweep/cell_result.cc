#include "harness/sweep/cell_result.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <ctime>
#include <map>
#include <utility>

#include "harness/driver/external_cluster.h"
#include "harness/driver/settings.h"
#include "harness/report/client_bound.h"
#include "harness/report/limit.h"
#include "harness/report/summary.h"
#include "harness/workload/client_limit.h"

namespace walrus::harness {
namespace {

std::uint64_t seconds_between(const std::string& begin, const std::string& end) {
    const auto parse = [](const std::string& text) {
        std::tm parts{};
        return ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%SZ", &parts) ? ::timegm(&parts) : 0;
    };
    return static_cast<std::uint64_t>(std::max<std::time_t>(0, parse(end) - parse(begin)));
}

// Returns why the repetition has no usable search, or "".  For a single benchmark it is an error if
// no rate passes, but for a sweep that is a result.
std::string search_error(const Repetition& repetition) {
    if (!repetition.error.empty()) {
        const bool passed_nothing = repetition.error.starts_with("no rate was sustained") &&
                                    repetition.error.find("reading back") == std::string::npos;
        return passed_nothing ? "" : repetition.error;
    }
    if (!repetition.write.cut_short.empty()) return repetition.write.cut_short;
    return repetition.write.client_errors > 0 ? repetition.write.first_client_error : "";
}

// Sets the results that come from the steps at both ends of the range.
void add_range(const Row& row, const std::vector<const WriteFigures*>& searches, CellResult& cell) {
    cell.range = rate_range(searches);
    cell.limited_by = cell.range.is_noisy ? "noise" : "max-rate";
    Histogram held_latency;
    double record_bytes = static_cast<double>(mean_payload_bytes(row.workload));
    for (const WriteFigures* write : searches) {
        if (write->bytes > 0 && write->records > 0)
            record_bytes = static_cast<double>(write->bytes) / static_cast<double>(write->records);
        for (const SearchStep& step : write->search) {
            if (step.rate_per_s == cell.range.held_per_s) held_latency.merge(step.latency_ns);
            if (step.rate_per_s != cell.range.failed_per_s) continue;
            cell.limited_by = step.reason.starts_with("the consumers lag")  ? "consumer lag"
                              : step.reason.starts_with("the backlog grew") ? "backlog"
                                                                            : "latency";
        }
    }
    cell.p99_ns = held_latency.quantile(0.99);
    cell.bytes_per_s = static_cast<double>(cell.range.held_per_s) * record_bytes;
}

// Replaces the symptom of the failed rate by its cause, if the system's resources show one.
void add_bottleneck(const Limit& limit, CellResult& cell) {
    if (cell.range.failed_per_s == 0 || limit.kind == LimitKind::kUnknown ||
        limit.kind == LimitKind::kOfferedRate || limit.kind == LimitKind::kClient)
        return;
    cell.limited_by = limit_key(limit.kind);
    cell.notes.push_back(limit_text(limit));
}

void add_broker_costs(const SystemResult& system, const Line& line, CellResult& cell) {
    std::vector<double> cpus;
    for (const Repetition& repetition : system.repetitions) {
        const WriteFigures& write = repetition.write;
        if (!repetition.measured() || write.broker.cpu_ns == 0 || write.window_ns == 0) continue;
        cpus.push_back(static_cast<double>(write.broker.cpu_ns) /
                       static_cast<double>(write.window_ns));
        cell.broker_resident_bytes =
            std::max(cell.broker_resident_bytes, write.broker.resident_bytes);
    }
    cell.broker_cpus = median(cpus);
    cell.broker_cpu_s_per_gb = line.broker_cpu_s_per_gb;
}

// Adds the reasons for which the range may not be the system's own.
void add_doubts(const RunResult& result, const Line& line, CellResult& cell) {
    const SystemResult& system = result.rows.front().systems.front();
    const auto doubt = [&](std::string note) {
        cell.status = CellStatus::kInconclusive;
        cell.notes.push_back(std::move(note));
    };
    std::string client = client_bottleneck_of(system);
    for (const Repetition& repetition : system.repetitions)
        if (client.empty()) client = client_limit_of(repetition.write, repetition.read);
    if (!client.empty() && cell.range.failed_per_s > 0) {
        cell.limited_by = "client";
        doubt("the client was the limit: " + client);
    }
    const bool is_wide =
        cell.range.failed_per_s == 0 || cell.range.failed_per_s > 2 * cell.range.held_per_s;
    if (!line.unfinished_search.empty() || (cell.range.is_noisy && is_wide)) {
        doubt("the same rates both passed and failed; stop other load, or raise the latency limit");
    } else if (cell.range.is_noisy) {
        cell.notes.push_back(fmt::format(
            "some rates both passed and failed, which widens the range; the brokers' costs are "
            "those at {} records/s",
            format_count(static_cast<std::uint64_t>(line.figure))));
    }
    if (line.is_unverified && cell.range.held_per_s > 0) doubt("the records were not verified");
    // A cold system or a busy host can explain a rate that failed, but not a rate that held.
    if (cell.range.failed_per_s == 0) return;
    if (!line.warming_up.empty()) doubt("the system was not warm yet, so the rate may be too low");
    if (line.disturbed == 0) return;
    // An existing broker on this host counts as other load, so there the note is only a hint.
    const bool is_checked = SettingsReader(result.host).text("quiet_gate", "") == "on" &&
                            external_address(result.scenario.systems.front().settings).empty();
    if (is_checked) cell.status = CellStatus::kInconclusive;
    cell.notes.emplace_back("other load ran on this host");
}

// Returns the usual length of a cell, from the number of steps that a search needs.
double planned_seconds(const SweepCell& cell) {
    constexpr double kUsualSteps = 16;
    constexpr double kSetupS = 10;
    constexpr double kBrokerWarmUpS = 30;
    const Row& row = cell.row();
    const double warmup_s = static_cast<double>(row.workload.warmup_ns) / kNsPerSecond;
    const double window_s = static_cast<double>(row.workload.duration_ns) / kNsPerSecond;
    // The steps of a Kafka workload are short, except for the step that confirms the rate.
    const double step_s = row.workload.stream.enabled()
                              ? std::min(warmup_s, 1.0) + std::min(window_s, 4.0)
                              : warmup_s + window_s;
    double steps = kUsualSteps;
    if (row.max_rate_per_s > 0) {
        const std::uint64_t first = row.workload.rate_per_s > 0 ? row.workload.rate_per_s : 1'000;
        const double doublings =
            std::log2(static_cast<double>(row.max_rate_per_s) / static_cast<double>(first));
        steps = std::clamp(std::ceil(doublings) + 1, 1.0, kUsualSteps);
    }
    const Settings& settings = cell.system().settings;
    const bool warms_up = row.workload.stream.enabled() && external_address(settings).empty() &&
                          SettingsReader(settings).duration_ns("warm_up", 1) > 0;
    return (warms_up ? kBrokerWarmUpS : 0) +
           cell.scenario.repetitions * (kSetupS + steps * step_s + warmup_s + window_s);
}

}  // namespace

std::string_view cell_status_name(CellStatus status) {
    switch (status) {
        case CellStatus::kPending: return "pending";
        case CellStatus::kError: return "error";
        case CellStatus::kOk: return "ok";
        case CellStatus::kInconclusive: return "inconclusive";
        case CellStatus::kViolation: return "violation";
    }
    return "unknown";
}

CellResult summarise_cell(const RunResult& result) {
    const SystemResult& system = result.rows.front().systems.front();
    const Line line = summarise(result).front();
    CellResult cell{.took_s = seconds_between(result.started_at, result.finished_at)};
    const auto without_range = [&](CellStatus status, const std::string& note) {
        cell.status = status;
        cell.notes = {note};
        return cell;
    };
    // The evidence of a lost record is kept, even if the cell was interrupted.
    if (line.anomalies > 0) return without_range(CellStatus::kViolation, line.anomaly_summary);
    if (!result.complete) {
        if (result.notes.empty() || result.notes.back().starts_with("interrupted")) return cell;
        return without_range(CellStatus::kError, result.notes.back());
    }
    std::vector<const WriteFigures*> searches;
    for (const Repetition& repetition : system.repetitions) {
        if (const std::string error = search_error(repetition); !error.empty())
            return without_range(CellStatus::kError, error);
        searches.push_back(&repetition.write);
        cell.version = repetition.write.version;
    }
    if (searches.empty()) return without_range(CellStatus::kError, system.skipped);
    if (line.class_mismatch) {
        return without_range(
            CellStatus::kError,
            "the disk flushes show the weaker durability class " + line.derived_class);
    }
    cell.status = CellStatus::kOk;
    add_range(result.rows.front().row, searches, cell);
    add_bottleneck(line.limit, cell);
    add_broker_costs(system, line, cell);
    add_doubts(result, line, cell);
    if (cell.broker_cpus == 0 && line.repetitions > 0 &&
        result.scenario.systems.front().settings.contains("metrics")) {
        cell.notes.emplace_back("the brokers' metrics gave no costs; the cell's report says why");
    }
    return cell;
}

std::uint64_t expected_seconds(const SweepPlan& plan, const std::vector<CellResult>& results,
                               std::size_t first) {
    struct Finished {
        double took_s = 0;
        double planned_s = 0;
    };
    std::map<std::string, Finished> by_system;
    for (std::size_t i = 0; i < results.size(); ++i) {
        if (!results[i].is_finished()) continue;
        Finished& finished = by_system[plan.cells[i].system().name];
        finished.took_s += static_cast<double>(results[i].took_s);
        finished.planned_s += planned_seconds(plan.cells[i]);
    }
    double seconds = 0;
    for (std::size_t i = first; i < results.size(); ++i) {
        if (results[i].is_finished()) continue;
        const Finished& finished = by_system[plan.cells[i].system().name];
        seconds += planned_seconds(plan.cells[i]) *
                   (finished.planned_s > 0 ? finished.took_s / finished.planned_s : 1);
    }
    return static_cast<std::uint64_t>(std::ceil(seconds));
}

}  // namespace walrus::harness
