#include "harness/report/figures.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "harness/driver/in_short.h"
#include "harness/report/expectations.h"
#include "harness/report/result_json.h"

namespace walrus::harness {
namespace {

using nlohmann::json;

constexpr double kSameShare = 1e-12;

// What the figure of a measure is computed from, below a repetition.
const char* figure_source(Measure measure) {
    switch (measure) {
        case Measure::kStepP99: return "/write/latency_ns";
        case Measure::kStepRate:
        case Measure::kAppend:
        case Measure::kTail: return "/write/records";
        case Measure::kMaxRate: return "/write/sustained_rate_per_s";
        case Measure::kScan: return "/read_back/scan_bytes";
        case Measure::kRestart: return "/read_back/open_ns";
        case Measure::kFootprint: return "/write/footprint/first_ack_ns";
        case Measure::kSteps: return "/write/window_ns";
        case Measure::kCatchUp:
        case Measure::kDrain: return "/read/records";
    }
    return "";
}

json to_json_object(const std::vector<Figure>& figures) {
    json document = json::object();
    for (const Figure& figure : figures) {
        document[figure.name] = {
            {"value", figure.value}, {"unit", figure.unit}, {"source", figure.source}};
    }
    return document;
}

json limit_json(const Limit& limit) {
    json utilization = json::array();
    for (const Utilization& each : limit.utilization) {
        utilization.push_back({{"resource", each.resource},
                               {"busy_share", each.busy_share},
                               {"waiting_share", each.waiting_share}});
    }
    return {{"kind", limit_key(limit.kind)},
            {"evidence", limit.evidence},
            {"utilization", utilization}};
}

json line_json(const RunResult& result, const Line& line) {
    const RowResult& row = result.rows[line.row_index];
    json each = json::array();
    for (const Repetition& repetition : row.systems[line.system_index].repetitions) {
        each.push_back(repetition.measured() ? json(figure_of(row.row, repetition)) : json());
    }
    json document = {{"row", line.row},
                     {"system", line.system},
                     {"measure", measure_name(line.measure)},
                     {"workload", line.workload},
                     {"declared_class", durability_name(line.durability)},
                     {"derived_class", line.derived_class},
                     {"withheld", line.class_mismatch},
                     {"skipped", line.skipped},
                     {"baseline", line.baseline},
                     {"is_baseline", line.is_baseline},
                     {"verdict", judgement_name(line.judgement)},
                     {"p50_verdict", judgement_name(line.p50_judgement)},
                     {"no_verdict", line.no_verdict},
                     {"anomalies", line.anomaly_summary},
                     {"warnings", line.warnings},
                     {"figures", to_json_object(figures_of(line))},
                     {"each_repetition", each}};
    const auto add_if_set = [&](const char* key, const std::string& text) {
        if (!text.empty()) document[key] = text;
    };
    if (has_results(line)) document["limit"] = limit_json(line.limit);
    add_if_set("warming_up", line.warming_up);
    add_if_set("saturated", line.saturated);
    add_if_set("client_limit", line.client_limit);
    add_if_set("unfinished_search", line.unfinished_search);
    add_if_set("no_ratio", line.no_ratio);
    add_if_set("quorum_difference", line.quorum_difference);
    add_if_set("cut_short", line.cut_short);
    for (const ExpectationOutcome& outcome : check_expectations(result, {line})) {
        document["expectations"].push_back({{"expectation", outcome.expectation},
                                            {"measured", outcome.measured},
                                            {"met", outcome.met}});
    }
    return document;
}

bool same_number(const json& a, const json& b) {
    if (!a.is_number_float() && !b.is_number_float()) return a == b;
    const auto left = a.get<double>();
    const auto right = b.get<double>();
    return left == right ||
           std::abs(left - right) <= kSameShare * std::max(std::abs(left), std::abs(right));
}

std::string shorten(const json& value) {
    constexpr std::size_t kShown = 60;
    std::string text = value.dump();
    return text.size() <= kShown ? text : text.substr(0, kShown) + "...";
}

void collect(const json& expected, const json& found, const std::string& at, std::size_t limit,
             std::vector<std::string>& differences) {
    if (differences.size() >= limit) return;
    const auto differ = [&](const std::string& where, const std::string& what) {
        if (differences.size() < limit) differences.push_back(where + ": " + what);
    };
    const std::string here = at.empty() ? "/" : at;
    if (expected.is_number() && found.is_number()) {
        if (!same_number(expected, found)) {
            differ(here, fmt::format("is {}, recomputed {}", shorten(found), shorten(expected)));
        }
    } else if (expected.is_object() && found.is_object()) {
        for (const auto& [key, value] : expected.items()) {
            if (found.contains(key)) {
                collect(value, found.at(key), at + "/" + key, limit, differences);
            } else {
                differ(at + "/" + key, "is missing");
            }
        }
        for (const auto& [key, value] : found.items()) {
            if (!expected.contains(key)) differ(at + "/" + key, "does not belong there");
        }
    } else if (expected.is_array() && found.is_array() && expected.size() == found.size()) {
        for (std::size_t i = 0; i < expected.size(); ++i) {
            collect(expected[i], found[i], fmt::format("{}/{}", at, i), limit, differences);
        }
    } else if (expected != found) {
        differ(here, fmt::format("is {}, recomputed {}", shorten(found), shorten(expected)));
    }
}

// Appends the figures that depend on this host's disk.  `each` is the source path of the line's
// repetitions.
void add_disk_figures(const Line& line, const std::string& each, std::vector<Figure>& figures) {
    if (line.derived_class == kClassNotVerifiable) return;
    const std::string flushes = each + "/write/activity/device/flushes";
    figures.push_back({"flushes_per_append", line.flushes_per_append, "", flushes});
    figures.push_back({"flushes_per_record", line.flushes_per_record, "", flushes});
    if (line.p50_over_floor == 0) return;
    figures.push_back({"p50_over_floor", line.p50_over_floor, "x", each + "/write/latency_ns"});
    figures.push_back({"floor_p50_ns", double(line.floor_p50_ns), "ns",
                       line.own_floor ? each + "/floor" : "/floor"});
}

// Appends the figures that only Kafka workloads have.  `each` is as in add_disk_figures().
void add_stream_figures(const Line& line, const std::string& each, std::vector<Figure>& figures) {
    const auto add = [&](const char* name, auto value, const char* unit, std::string source) {
        figures.push_back({name, static_cast<double>(value), unit, std::move(source)});
    };
    const StreamSummary& stream = line.stream;
    const std::string workload = fmt::format("/rows/{}/row/workload", line.row_index);
    add("partitions", stream.partitions, "", workload + "/stream/partitions");
    add("producers", stream.producers, "", workload + "/writers");
    add("groups", stream.groups, "", workload + "/readers");
    add("consumers", stream.consumers, "", workload + "/stream/consumers");
    if (stream.replication > 0) {
        add("replication", stream.replication, "", each + "/write/effective_config/replication");
    }
    if (line.measure == Measure::kTail) {
        add("read_p999_ns", line.read_p999_ns, "ns", each + "/read/latency_ns");
    }
    if (stream.groups > 0) {
        add("max_lag", line.max_lag, "records", each + "/read/backlog");
        add("rebalances", stream.rebalances, "", each + "/read");
        add("redelivered", stream.redelivered, "records", each + "/read");
    }
}

// Appends what the brokers spent, as far as it is known.  `each` is as in add_disk_figures().
void add_broker_figures(const Line& line, const std::string& each, std::vector<Figure>& figures) {
    const std::string cost = each + (reads_backlog(line.measure) ? "/read" : "/write") + "/broker";
    if (line.broker_cpu_s_per_gb > 0) {
        figures.push_back(
            {"broker_cpu_s_per_gb", line.broker_cpu_s_per_gb, "s/GB", cost + "/cpu_ns"});
    }
    if (line.broker_write_factor > 0) {
        figures.push_back({"broker_write_factor", line.broker_write_factor, "",
                           each + "/write/broker/written_bytes"});
    }
    if (line.broker_read_factor) {
        figures.push_back(
            {"broker_read_factor", *line.broker_read_factor, "", cost + "/read_bytes"});
    }
    if (line.compiler_share > 0) {
        figures.push_back({"compiler_share", line.compiler_share, "", cost + "/compiler_cpu_ns"});
    }
}

// Appends the throughput in bytes, the window, and the figures of a Kafka workload.
void add_volume_figures(const Line& line, const std::string& each, std::vector<Figure>& figures) {
    if (line.measure == Measure::kScan || is_time(line.measure) || has_steps(line.measure)) return;
    figures.push_back({"bytes_per_s", line.bytes_per_s, "B/s", each + figure_source(line.measure)});
    figures.push_back({"window_ns", static_cast<double>(line.window_ns), "ns",
                       each + (reads_backlog(line.measure) ? "/read/ns" : "/write/window_ns")});
    if (line.stream.enabled) add_stream_figures(line, each, figures);
    add_broker_figures(line, each, figures);
    if (line.stream.ack_quorum > 0) {
        figures.push_back({"ack_quorum", static_cast<double>(line.stream.ack_quorum), "",
                           each + "/write/effective_config/ack_quorum"});
    }
    if (line.client_errors > 0) {
        figures.push_back({"client_errors", static_cast<double>(line.client_errors), "records",
                           each + "/write/client_errors"});
    }
}

// Appends the values of each step, and the costs of an operation.
void add_step_figures(const Line& line, const std::string& each, std::vector<Figure>& figures) {
    for (std::size_t i = 0; i < line.steps.size(); ++i) {
        for (const auto& [name, value] : line.steps[i].values) {
            const char* of = name.ends_with("_ns") ? "ns" : name.ends_with("_bytes") ? "B" : "";
            figures.push_back({fmt::format("{}: {}", line.steps[i].name, name), value, of,
                               fmt::format("{}/write/steps/{}/values", each, i)});
        }
    }
    if (line.measure != Measure::kStepRate && line.measure != Measure::kStepP99) return;
    add_broker_figures(line, each, figures);
    if (line.measure != Measure::kStepRate) return;
    const std::string cpu = each + "/write/broker/cpu_ns";
    figures.push_back({"cpu_per_operation_ns", line.cpu_per_operation_ns, "ns", cpu});
    figures.push_back({"main_thread_per_operation_ns", line.main_thread_per_operation_ns, "ns",
                       each + "/write/steps"});
    if (line.cpu_over_baseline > 0)
        figures.push_back({"cpu_over_baseline", line.cpu_over_baseline, "x", cpu});
}

}  // namespace

std::vector<Figure> figures_of(const Line& line) {
    if (line.repetitions == 0) return {};
    const std::string system =
        fmt::format("/rows/{}/systems/{}", line.row_index, line.system_index);
    const std::string each = system + "/repetitions/*";
    const std::string figure = each + figure_source(line.measure);
    const std::string latency =
        each + (line.measure == Measure::kTail ? "/read/latency_ns" : "/write/latency_ns");
    const char* unit = figure_unit(line.measure);
    std::vector<Figure> figures = {
        {"figure", line.figure, unit, figure},
        {"lowest", line.lowest, unit, figure},
        {"highest", line.highest, unit, figure},
        {"repetitions", double(line.repetitions), "", system + "/repetitions"},
        {"failed", double(line.failed), "", each + "/error"},
        {"rejected", double(line.rejected), "", each + "/rejected"},
        {"disturbed", double(line.disturbed), "", each + "/disturbance"},
        {"records_checked", double(line.records_checked), "records",
         each + "/read_back/verdict/acknowledged"},
        {"anomalies", double(line.anomalies), "", each + "/read_back/verdict/anomalies"},
    };
    const auto add = [&](const char* name, double value, const char* of, const char* from) {
        figures.push_back({name, value, of, each + from});
    };
    if (has_append_latency(line.measure)) {
        add("p50_ns", double(line.p50_ns), "ns", "/write/latency_ns");
        add("p99_ns", double(line.p99_ns), "ns", "/write/latency_ns");
        add("p999_ns", double(line.p999_ns), "ns", "/write/latency_ns");
        add_disk_figures(line, each, figures);
    }
    if (line.offered_per_s > 0) {
        add("offered_per_s", double(line.offered_per_s), "records/s", "/write/offered_rate_per_s");
        add("delay_p99_ns", double(line.delay_p99_ns), "ns", "/write/delay_ns");
        add("late_share", line.late_share, "", "/write/late_sends");
    }
    if (line.measure == Measure::kTail) {
        add("read_p50_ns", double(line.read_p50_ns), "ns", "/read/latency_ns");
        add("read_p99_ns", double(line.read_p99_ns), "ns", "/read/latency_ns");
    } else if (reads_backlog(line.measure)) {
        add("caught_up", double(line.caught_up), "", "/read/caught_up");
    }
    if (line.device_reads > 0)
        add("device_reads", line.device_reads, "", "/read_back/scan_device_bytes");
    if (line.measure == Measure::kFootprint) {
        add("resident_bytes", double(line.resident_bytes), "B", "/write/footprint/resident_bytes");
        add("idle_cpu_share", line.idle_cpu_share, "", "/write/footprint/idle_cpu_ns");
        add("installed_bytes", double(line.installed_bytes), "B",
            "/write/counters/installed_bytes");
    }
    const auto add_ratio = [&](const std::string& name, double median, const Ratio& ratio,
                               const auto& source) {
        figures.push_back({name, median, "x", source});
        figures.push_back({name + "_low", ratio.low, "x", source});
        figures.push_back({name + "_high", ratio.high, "x", source});
    };
    if (line.ratio.valid()) {
        add_ratio("ratio", line.median_ratio, line.ratio,
                  line.p50_ratio.valid() ? latency : figure);
        figures.push_back({"pairs", double(line.ratio.pairs), "", each + "/round"});
    }
    // Later ones come last: columns of a table that others read stay where they are.
    if (has_append_latency(line.measure))
        add("slowest_ns", double(line.slowest_ns), "ns", "/write/latency_ns");
    if (line.p50_ratio.valid())
        add_ratio("p50_ratio", line.median_p50_ratio, line.p50_ratio, latency);
    add_volume_figures(line, each, figures);
    add_step_figures(line, each, figures);
    if (line.ratio.valid())
        figures.push_back(
            {"quotient", line.ratio.value, "x", line.p50_ratio.valid() ? latency : figure});
    if (line.p50_ratio.valid())
        figures.push_back({"p50_quotient", line.p50_ratio.value, "x", latency});
    return figures;
}

std::vector<Figure> floor_figures(const FloorResult& floor) {
    std::vector<Figure> figures;
    const auto add = [&](const std::string& name, const Histogram& latency) {
        if (latency.count() == 0) return;
        const std::string source = "/floor/" + name + "_ns";
        figures.push_back({name + "_p50_ns", double(latency.quantile(0.5)), "ns", source});
        figures.push_back({name + "_p99_ns", double(latency.quantile(0.99)), "ns", source});
    };
    add("overwrite", floor.overwrite_ns);
    add("append", floor.append_ns);
    return figures;
}

json figures_json(const RunResult& result, const std::vector<Line>& lines) {
    json described = json::array();
    for (const Line& line : lines) described.push_back(line_json(result, line));
    return {{"schema", kFiguresSchema},
            {"computed_from", "result.json"},
            {"run", result.uuid},
            {"complete", result.complete},
            {"floor", to_json_object(floor_figures(result.floor))},
            {"lines", described}};
}

json result_with_limits(const RunResult& result, const std::vector<Line>& lines) {
    json document = result;
    json& limits = document["limits"] = json::array();
    for (const Line& line : lines) {
        if (!has_results(line)) continue;
        json& limit = limits.emplace_back(limit_json(line.limit));
        limit["row"] = line.row;
        limit["system"] = line.system;
    }
    return document;
}

std::vector<std::string> json_differences(const json& expected, const json& found,
                                          std::size_t limit) {
    std::vector<std::string> differences;
    collect(expected, found, "", limit, differences);
    return differences;
}

}  // namespace walrus::harness
