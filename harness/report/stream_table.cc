#include "harness/report/stream_table.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "harness/driver/in_short.h"
#include "harness/driver/settings.h"
#include "harness/workload/scraped_cost.h"

namespace walrus::harness {
namespace {

struct StreamCell {
    Column column;
    Cell cell;
};

// Returns every column after the first one, each with its cell of `line`.
std::vector<StreamCell> stream_cells(const Line& line, bool shows_errors) {
    std::vector<StreamCell> cells;
    const auto add = [&](const char* group, const char* title, Cell cell) {
        cells.push_back({{.title = title, .group = group}, std::move(cell)});
    };
    const auto latency = [](std::uint64_t ns, const char* figure) {
        return ns == 0 ? Cell{"-", ""} : Cell{format_duration(ns), figure};
    };
    const bool is_backlog = reads_backlog(line.measure);
    const char* rate_group = is_backlog ? "consumed" : "";
    add(rate_group, "records/s",
        {bounded_rate(line, figure_text(line.measure, line.figure)), "figure"});
    add(rate_group, "MB/s",
        {bounded_rate(line, short_number(line.bytes_per_s / 1e6)), "bytes_per_s"});
    if (is_backlog) {
        add("backlog", "read in", latency(line.window_ns, "window_ns"));
        add("backlog", "caught up",
            {fmt::format("{} of {}", line.caught_up, line.repetitions), "caught_up"});
    } else {
        add("produce latency", "p50", latency(line.p50_ns, "p50_ns"));
        add("produce latency", "p99", latency(line.p99_ns, "p99_ns"));
        add("produce latency", "p99.9", latency(line.p999_ns, "p999_ns"));
    }
    if (line.measure == Measure::kTail) {
        add("end-to-end latency", "p50", latency(line.read_p50_ns, "read_p50_ns"));
        add("end-to-end latency", "p99", latency(line.read_p99_ns, "read_p99_ns"));
        add("end-to-end latency", "p99.9", latency(line.read_p999_ns, "read_p999_ns"));
        add("consumer", "lag", {format_count(line.max_lag), "max_lag"});
    } else if (!is_backlog) {
        add("produce latency", "max", latency(line.slowest_ns, "slowest_ns"));
    }
    if (shows_errors) {
        add("", "errors",
            {format_count(line.client_errors), line.client_errors > 0 ? "client_errors" : ""});
    }
    add("broker, per GB", "CPU", broker_cpu_cell(line));
    add("broker, per GB", "written", broker_written_cell(line));
    add("broker, per GB", "read", broker_read_cell(line));
    return cells;
}

const Workload& workload_of(const RunResult& result, const Line& line) {
    return result.rows[line.row_index].row.workload;
}

// Returns true if the offered rate alone identifies each line of the table.
bool is_rate_sweep(const RunResult& result, const Table& table) {
    std::set<std::uint64_t> rates;
    for (const TableLine& entry : table.lines) {
        const bool is_new = rates.insert(workload_of(result, *entry.line).rate_per_s).second;
        if (!is_new || entry.line->system != table.lines.front().line->system) return false;
    }
    // A search offers many rates, so its row has no single offered rate.
    const bool searches = std::ranges::any_of(table.lines, [](const TableLine& entry) {
        return entry.line->measure == Measure::kMaxRate;
    });
    return !table.compares() && !reads_backlog(table.measure) && !searches;
}

// Returns "replication factor 3", with the system names if the factors differ.
std::string replication_text(const Table& table) {
    std::set<std::uint64_t> factors;
    std::set<std::string> by_system;
    for (const TableLine& entry : table.lines) {
        const Line& line = *entry.line;
        if (line.stream.replication == 0) continue;
        factors.insert(line.stream.replication);
        by_system.insert(fmt::format("{} on {}", line.stream.replication, line.system));
    }
    if (factors.empty()) return "replication factor unknown";
    if (factors.size() == 1) return fmt::format("replication factor {}", *factors.begin());
    return fmt::format("replication factor {}", fmt::join(by_system, " and "));
}

// Returns what an acknowledgement means.  Nothing is claimed about an external cluster.
std::string durability_text(const Table& table) {
    std::set<std::string> external;
    bool has_local = false;
    for (const TableLine& entry : table.lines) {
        if (entry.line->derived_class == kClassNotVerifiable) {
            external.insert(entry.line->system);
        } else if (has_results(*entry.line)) {
            has_local = true;
        }
    }
    const std::string_view name = durability_name(table.durability);
    if (external.empty() && !has_local)
        return "Durability: not verified, because there are no results";
    if (!has_local) {
        return "Durability: not verifiable from here, because the brokers' disks are not visible";
    }
    std::string text = fmt::format("Durability: {} (durability class {})",
                                   durability_meaning(table.durability), name);
    if (external.empty()) return text;
    return fmt::format("{}; not verifiable from here for {}", text, fmt::join(external, " and "));
}

// Returns "walrusd 62 % (walrusd)", the share of the brokers' CPU time that their busiest thread
// used in all repetitions together.  Returns "" if the bundle has no threads.
std::string busiest_thread_text(const RunResult& result, const Line& line) {
    std::uint64_t busiest_ns = 0;
    std::uint64_t all_ns = 0;
    std::string name;
    for (const Repetition& repetition :
         result.rows[line.row_index].systems[line.system_index].repetitions) {
        const BrokerCost& cost =
            reads_backlog(line.measure) ? repetition.read.broker : repetition.write.broker;
        if (!repetition.measured() || cost.threads.empty()) continue;
        busiest_ns += cost.threads.front().cpu_ns;
        all_ns += std::max(cost.cpu_ns, cost.threads.front().cpu_ns);
        name = cost.threads.front().name;
    }
    if (all_ns == 0) return "";
    return fmt::format("{} {} % ({})", line.system, (100 * busiest_ns + all_ns / 2) / all_ns, name);
}

// Returns "harness 0.62 (producer 0.55)" for each client process of the line's last repetition. The
// numbers are the CPUs that the process and its busiest thread used.
std::string client_cpu_text(const RunResult& result, const Line& line) {
    std::vector<std::string> texts;
    for (const Repetition& repetition :
         result.rows[line.row_index].systems[line.system_index].repetitions) {
        if (!repetition.measured()) continue;
        texts.clear();
        for (const ClientCost& client : repetition.write.clients) {
            if (client.threads.empty() || client.elapsed_ns == 0) continue;
            const auto cpus = [&](std::uint64_t ns) {
                return static_cast<double>(ns) / static_cast<double>(client.elapsed_ns);
            };
            texts.push_back(fmt::format("{} {:.2f} ({} {:.2f})", client.name, cpus(client.cpu_ns),
                                        client.threads.front().name,
                                        cpus(client.threads.front().cpu_ns)));
        }
    }
    return fmt::format("{}", fmt::join(texts, " + "));
}

std::vector<std::string> stream_facts(const RunResult& result, const Table& table) {
    const Line& first = *table.lines.front().line;
    Workload shape = workload_of(result, first);
    shape.rate_per_s = 0;
    std::string setup = replication_text(table);
    if (is_rate_sweep(result, table)) setup = first.system + ", " + setup;
    std::vector<const Line*> lines;
    lines.reserve(table.lines.size());
    for (const TableLine& entry : table.lines) lines.push_back(entry.line);
    std::set<std::string> clients;
    for (const Line* line : lines) {
        if (!line->stream.client.empty()) clients.insert(line->stream.client);
    }
    if (!clients.empty()) setup += fmt::format(", client {}", fmt::join(clients, " and "));
    if (reads_backlog(table.measure)) {
        setup += ", backlog of " + format_bytes(shape.max_bytes);
    } else if (const std::string window = window_text(lines); !window.empty()) {
        setup += ", measurement window " + window;
    }
    std::vector<std::string> facts = {"Workload:   " + describe(shape), "Setup:      " + setup,
                                      durability_text(table)};
    std::vector<std::string> client_cpus;
    client_cpus.reserve(lines.size());
    for (const Line* line : lines) client_cpus.push_back(client_cpu_text(result, *line));
    if (std::ranges::count(client_cpus, "") < std::ssize(client_cpus)) {
        std::ranges::replace(client_cpus, std::string(), std::string("-"));
        facts.push_back(fmt::format("Clients:    CPUs used (busiest thread), by line: {}",
                                    fmt::join(client_cpus, ", ")));
    }
    for (const Line* line : lines) {
        std::string cost;
        for (const Repetition& each :
             result.rows[line->row_index].systems[line->system_index].repetitions) {
            if (!each.measured()) continue;
            cost = reads_backlog(line->measure)
                       ? describe_scraped_cost(each.read.broker, each.read.ns)
                       : describe_scraped_cost(each.write.broker, each.write.window_ns);
        }
        if (!cost.empty())
            facts.push_back(fmt::format("Brokers:    {} ({}, {})", cost, line->system, line->row));
    }
    std::vector<std::string> threads;
    for (const Line* line : lines) {
        std::string text = busiest_thread_text(result, *line);
        if (!text.empty()) threads.push_back(std::move(text));
    }
    if (threads.empty()) return facts;
    facts.push_back(
        fmt::format("Threads:    share of the busiest in the brokers' CPU time, by line: {}",
                    fmt::join(threads, ", ")));
    return facts;
}

// Returns the row's heading with its offered rate, unless the heading already has that rate.
std::string with_offered_rate(const std::string& heading, std::uint64_t rate_per_s) {
    const std::string rate = format_count(rate_per_s);
    if (heading.empty() || rate_per_s == 0 || heading.find(rate) != std::string::npos) {
        return heading;
    }
    return fmt::format("{} ({} records/s offered)", heading, rate);
}

}  // namespace

std::string_view stream_title(Measure measure) {
    if (measure == Measure::kTail) return "Produce and consume";
    if (measure == Measure::kMaxRate) return "Highest sustained produce rate";
    if (measure == Measure::kCatchUp) return "Catch up with the producers";
    return measure == Measure::kDrain ? "Consume a backlog" : "Produce";
}

void fill_stream_table(const RunResult& result, Table& table) {
    const bool is_sweep = is_rate_sweep(result, table);
    table.facts = stream_facts(result, table);
    table.columns = {{.title = is_sweep ? "offered" : "system", .left = !is_sweep}};
    const bool shows_errors = std::ranges::any_of(
        table.lines, [](const TableLine& entry) { return entry.line->client_errors > 0; });
    for (StreamCell& each : stream_cells(*table.lines.front().line, shows_errors)) {
        table.columns.push_back(std::move(each.column));
    }
    for (TableLine& entry : table.lines) {
        const Line& line = *entry.line;
        const std::uint64_t rate = workload_of(result, line).rate_per_s;
        if (is_sweep || line.measure != Measure::kMaxRate)
            entry.heading = is_sweep ? "" : with_offered_rate(entry.heading, rate);
        const std::string offered = rate == 0 ? "max" : format_count(rate);
        entry.cells = {{is_sweep ? offered : line.system, ""}};
        if (has_results(line)) {
            for (StreamCell& each : stream_cells(line, shows_errors))
                entry.cells.push_back(std::move(each.cell));
        } else {
            entry.cells.push_back({why_no_results(line), ""});
        }
    }
}

std::string stream_comparison(const Line& line) {
    if (!line.no_ratio.empty()) {
        return fmt::format("{} against {}: no ratio: {}", line.system, line.baseline,
                           line.no_ratio);
    }
    if (!line.ratio.valid() || line.class_mismatch) return "";
    const auto judged = [](const Ratio& ratio, Judgement judgement) {
        if (judgement == Judgement::kNone) return ratio_text(ratio);
        return fmt::format("{} {}", ratio_text(ratio), judgement_name(judgement));
    };
    const std::string systems = fmt::format("{} against {}", line.system, line.baseline);
    if (!line.p50_ratio.valid()) {
        return fmt::format("{}: throughput {}", systems, judged(line.ratio, line.judgement));
    }
    return fmt::format(
        "{}: {} p50 {}, p99 {}", systems, line.measure == Measure::kTail ? "end-to-end" : "produce",
        judged(line.p50_ratio, line.p50_judgement), judged(line.ratio, line.judgement));
}

std::vector<std::string> stream_definitions(const std::vector<Line>& lines) {
    bool has_stream = false;
    bool has_tail = false;
    bool has_rate = false;
    for (const Line& line : lines) {
        if (!line.stream.enabled || !has_results(line)) continue;
        has_stream = true;
        has_tail = has_tail || line.measure == Measure::kTail;
        has_rate = has_rate || line.offered_per_s > 0;
    }
    if (!has_stream) return {};
    std::vector<std::string> sentences = {"MB/s counts keys and values before compression."};
    if (has_rate)
        sentences.back() += " At a fixed rate, latency starts at the scheduled send time.";
    if (has_tail) {
        sentences.emplace_back(
            "records/s counts records that every group consumed. Consumer lag is the peak per "
            "group, in records.");
    }
    sentences.emplace_back(
        "The broker columns give CPU time and disk traffic per GB of records. Remote brokers need "
        "--metrics for CPU time.");
    return sentences;
}

}  // namespace walrus::harness
