#include "harness/trend/trend.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <numeric>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/report/comparison/compare.h"
#include "harness/report/table_model.h"
#include "harness/scenario/scenario_json.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kDateLength = 10;
// As run_scenario() writes it; texts of this form sort by time.
constexpr std::string_view kTimeForm = "0000-00-00T00:00:00Z";

bool is_time_text(const std::string& text) {
    const auto fits = [](char c, char form) {
        return form == '0' ? c >= '0' && c <= '9' : c == form;
    };
    return std::ranges::equal(text, kTimeForm, fits);
}

std::string host_fact(const RunResult& result, const char* name) {
    const auto found = result.host.find(name);
    return found == result.host.end() ? "unknown" : found->second;
}

// Returns the revision of the user's checkout.  A run outside a checkout has only the harness's own
// revision, and so has a bundle that does not record the checkout.
std::string revision_of(const RunResult& result) {
    const auto checkout = result.host.find("checkout_revision");
    if (checkout == result.host.end()) return result.revision;
    return checkout->second == "none" ? "harness " + result.revision : checkout->second;
}

std::string machine_text(const RunResult& result) {
    const std::string conditions =
        result.scenario.conditions.empty() ? "" : ", " + host_fact(result, "conditions");
    return fmt::format("{}, {} processors, {}{}", host_fact(result, "cpu_model"),
                       host_fact(result, "cpu_count"), host_fact(result, "file_system"),
                       conditions);
}

std::string key_of(const RunResult& result, const Row& row) {
    nlohmann::json key = {row.name,
                          measure_name(row.measure),
                          durability_name(row.durability),
                          ending_name(row.ending),
                          row.workload,
                          row.p99_ns,
                          row.settings};
    key.push_back({row.limits_end_to_end, row.max_rate_per_s});
    for (const char* fact : kMachineFacts) key.push_back(host_fact(result, fact));
    key.push_back(host_fact(result, "conditions"));
    return key.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace);
}

std::string system_key(const RunResult& result, const std::string& name) {
    const SystemSpec* system = result.scenario.find_system(name);
    if (system == nullptr) return name;
    std::string key = name + '\n' + system->driver;
    for (const auto& [setting, value] : system->settings) {
        key += fmt::format("\n{}={}", setting, value);
    }
    return key;
}

// The median latency of each repetition that counts.
std::vector<double> medians_ns(const Row& row, const SystemResult& system) {
    std::vector<double> values;
    for (const Repetition& repetition : system.repetitions) {
        if (!repetition.measured()) continue;
        const Histogram& latency_ns = row.measure == Measure::kTail ? repetition.read.latency_ns
                                                                    : repetition.write.latency_ns;
        values.push_back(static_cast<double>(latency_ns.quantile(0.5)));
    }
    return values;
}

TrendPoint point_of(const RunResult& result, const Line& line, std::size_t run) {
    const RowResult& row = result.rows[line.row_index];
    if (!is_judged_by_latency(row.row)) {
        return {.run = run, .value = line.figure, .lowest = line.lowest, .highest = line.highest};
    }
    const std::vector<double> values = medians_ns(row.row, row.systems[line.system_index]);
    return {.run = run,
            .value = median(values),
            .lowest = *std::ranges::min_element(values),
            .highest = *std::ranges::max_element(values)};
}

// Why a line of a run is not drawn; "" when it is.
std::string why_not(const Line& line) {
    if (!line.skipped.empty()) return line.skipped;
    if (line.anomalies > 0) return "records were lost or corrupted";
    if (line.repetitions == 0) return "no repetition is usable";
    if (line.client_errors > 0 || !line.cut_short.empty()) return "it had errors or ended early";
    if (line.class_mismatch) return "too few disk flushes for the declared durability class";
    return "";
}

void find_changes_of(TrendLine& line) {
    std::ranges::sort(line.points, {}, &TrendPoint::run);
    std::vector<double> values;
    for (const TrendPoint& point : line.points) values.push_back(point.value);
    line.changes = find_changes(values);
}

// Another system of the row whose figure changed within a run of the same place.
const TrendLine* changed_with(const TrendRow& row, const TrendLine& line, std::size_t run) {
    for (const TrendLine& other : row.lines) {
        if (&other == &line) continue;
        for (const ChangePoint& change : other.changes) {
            const std::size_t other_run = other.points[change.first].run;
            if (other_run + 1 >= run && run + 1 >= other_run) return &other;
        }
    }
    return nullptr;
}

}  // namespace

std::string TrendRow::text_of(double value) const {
    if (by_latency) return format_duration(static_cast<std::uint64_t>(value));
    const std::string text = figure_text(measure, value);
    if (is_time(measure)) return text;
    return text + " " + (measure == Measure::kScan ? "GB/s" : figure_unit(measure));
}

void TrendCollector::leave_out(const std::string& place, const std::string& why) {
    left_out_.push_back(place + ": " + why);
}

void TrendCollector::add(const std::string& bundle, const RunResult& result) {
    if (!result.complete) return leave_out(bundle, "the run did not finish");
    if (result.quick)
        return leave_out(bundle, "made with --quick: the results are indicative only");
    if (!is_time_text(result.started_at)) return leave_out(bundle, "the bundle has no start time");
    runs_.push_back(
        {.bundle = bundle, .started_at = result.started_at, .revision = revision_of(result)});
    for (const Line& line : summarise(result)) add_line(bundle, result, line);
}

void TrendCollector::add_line(const std::string& bundle, const RunResult& result,
                              const Line& line) {
    const Row& row = result.rows[line.row_index].row;
    std::string why = why_not(line);
    const TrendPoint point = why.empty() ? point_of(result, line, runs_.size() - 1) : TrendPoint{};
    if (why.empty() && point.value <= 0) why = "there is no result";
    if (!why.empty()) {
        return leave_out(fmt::format("{}: {} / {}", bundle, row.name, line.system), why);
    }
    const std::string key = key_of(result, row);
    const auto [found, added] = found_.try_emplace(key);
    if (added) {
        keys_.push_back(key);
        found->second.row = {.name = row.name,
                             .workload = line.workload,
                             .machine = machine_text(result),
                             .measure = row.measure,
                             .durability = row.durability,
                             .by_latency = is_judged_by_latency(row),
                             .lines = {}};
    }
    // The replication factor can come from the cluster, and is then in no setting.
    TrendLine& trend = found->second.systems[fmt::format("{}\n{}", system_key(result, line.system),
                                                         line.stream.replication)];
    trend.system = line.system;
    trend.points.push_back(point);
}

Trends TrendCollector::finish() {
    // Runs in the order of time; points say where theirs went.
    std::vector<std::size_t> order(runs_.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::stable_sort(order, {}, [&](std::size_t run) {
        return std::pair(runs_[run].started_at, runs_[run].bundle);
    });
    std::vector<std::size_t> place(runs_.size());
    Trends trends{.runs = {}, .rows = {}, .left_out = std::move(left_out_)};
    for (std::size_t i = 0; i < order.size(); ++i) {
        place[order[i]] = i;
        trends.runs.push_back(std::move(runs_[order[i]]));
    }
    for (const std::string& key : keys_) {
        Found& found = found_.at(key);
        for (auto& [name, line] : found.systems) {
            for (TrendPoint& point : line.points) point.run = place[point.run];
            find_changes_of(line);
            found.row.lines.push_back(std::move(line));
        }
        trends.rows.push_back(std::move(found.row));
    }
    std::ranges::stable_sort(trends.rows, {}, &TrendRow::durability);
    return trends;
}

std::string last_change_text(const Trends& trends, const TrendRow& row, const TrendLine& line) {
    if (line.changes.empty()) return "";
    const ChangePoint& change = line.changes.back();
    const std::size_t place = line.points[change.first].run;
    const TrendRun& run = trends.runs[place];
    std::string text = fmt::format("{:+.0f} % at {}, {}", change.share() * 100, run.revision,
                                   run.started_at.substr(0, kDateLength));
    if (const TrendLine* other = changed_with(row, line, place)) {
        text += fmt::format("; {} changed there as well", other->system);
    }
    return text;
}

bool lost_lately(const TrendRow& row, const TrendLine& line) {
    return !line.changes.empty() && (line.changes.back().share() < 0) == row.more_is_better();
}

}  // namespace walrus::harness
