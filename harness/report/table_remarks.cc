#include "harness/report/table_remarks.h"

#include <fmt/format.h>

#include <map>
#include <set>
#include <utility>

#include "harness/driver/in_short.h"
#include "harness/driver/settings.h"
#include "harness/report/opening.h"

namespace walrus::harness {
namespace {

// "19 of 45 repetitions ...": one sentence for the whole table; the result file has each.
std::vector<std::string> counted_remarks(const std::vector<TableLine>& lines) {
    std::uint32_t used = 0;
    std::uint32_t disturbed = 0;
    std::uint32_t rejected = 0;
    for (const TableLine& table_line : lines) {
        used += table_line.line->repetitions;
        disturbed += table_line.line->disturbed;
        rejected += table_line.line->rejected;
    }
    std::vector<std::string> remarks;
    if (rejected > 0) {
        remarks.push_back(
            fmt::format("{} of {} repetitions were discarded because of other load on the host",
                        rejected, used + rejected));
    }
    if (disturbed > 0) {
        remarks.push_back(fmt::format(
            "{} of {} repetitions were disturbed by other load on the host", disturbed, used));
    }
    return remarks;
}

// Lines without a verdict, by reason.
std::vector<std::string> verdict_remarks(const std::vector<TableLine>& lines) {
    std::map<std::string, std::vector<std::string>> by_reason;
    for (const TableLine& table_line : lines) {
        const Line& line = *table_line.line;
        if (lacks_verdict(line))
            by_reason[line.no_verdict].push_back(line.row + " / " + line.system);
    }
    std::vector<std::string> remarks;
    remarks.reserve(by_reason.size());
    for (const auto& [reason, names] : by_reason) {
        remarks.push_back(names.size() == 1
                              ? fmt::format("{}: no verdict: {}", names.front(), reason)
                              : fmt::format("no verdict for {} lines: {}", names.size(), reason));
    }
    return remarks;
}

// One remark for a kind of warning (its text up to the first colon), however many lines have it:
// what is true of a whole table must not bury what is true of one line.
std::vector<std::string> warning_remarks(const std::vector<TableLine>& lines) {
    struct Kind {
        std::string example;
        std::set<std::string> names;
    };
    std::map<std::string, Kind> kinds;
    for (const TableLine& table_line : lines) {
        const Line& line = *table_line.line;
        const std::string name = line.row + " / " + line.system;
        for (const std::string& warning : line.warnings) {
            Kind& kind = kinds[warning.substr(0, warning.find(':'))];
            if (kind.names.empty()) kind.example = fmt::format("{}: {}", name, warning);
            kind.names.insert(name);
        }
    }
    std::vector<std::string> remarks;
    remarks.reserve(kinds.size());
    for (const auto& [text, kind] : kinds) {
        remarks.push_back(kind.names.size() == 1
                              ? "warning: " + kind.example
                              : fmt::format("warning for {} lines: {}; the first: {}",
                                            kind.names.size(), text, kind.example));
    }
    return remarks;
}

}  // namespace

std::vector<std::string> remarks_of(const std::vector<TableLine>& lines, bool explains_verdicts) {
    std::vector<std::string> remarks;
    for (const TableLine& table_line : lines) {
        const Line& line = *table_line.line;
        const auto remark = [&](const std::string& what) {
            remarks.push_back(fmt::format("{} / {}: {}", line.row, line.system, what));
        };
        if (!line.skipped.empty()) remark("skipped: " + line.skipped);
        if (line.failed > 0) {
            remark(fmt::format("{} repetitions failed: {}", line.failed, line.first_error));
        }
        if (line.client_errors > 0) {
            remark(fmt::format("{} records were not acknowledged; the first error: {}",
                               format_count(line.client_errors), line.first_client_error));
        }
        if (!line.cut_short.empty()) remark("partial results: " + line.cut_short);
        if (!line.unfinished_search.empty()) remark("inconclusive: " + line.unfinished_search);
        if (!line.warming_up.empty()) remark("still warming up: " + line.warming_up);
        if (!line.saturated.empty() && !line.missed_rate) remark("saturated: " + line.saturated);
        if (!line.quorum_difference.empty())
            remark("unequal acknowledgement quorums: " + line.quorum_difference);
        if (line.anomalies > 0) remark("SAFETY VIOLATION: " + line.anomaly_summary);
        // The table of a Kafka workload says this once, among its facts.
        if (line.derived_class == kClassNotVerifiable && line.durability >= Durability::kDisk &&
            !line.stream.enabled) {
            remark(
                "syncing is not verifiable from here, because the disks of an external cluster are "
                "not visible; the topic configuration was checked instead");
        }
        if (line.missed_rate && !line.class_mismatch) {
            remark(fmt::format("offered rate not reached: {} of {} records/s",
                               figure_text(line.measure, line.figure),
                               format_count(line.offered_per_s)));
        }
        if (line.stream.rebalances > 0) {
            remark(fmt::format("consumers were reassigned {} times and received {} records again",
                               format_count(line.stream.rebalances),
                               format_count(line.stream.redelivered)));
        }
        if (line.class_mismatch) {
            remark(
                fmt::format("result withheld: the row declares durability class {}, but the "
                            "measured disk flushes allow only {}",
                            durability_name(line.durability), line.derived_class));
        }
    }
    for (std::string& remark : warning_remarks(lines)) remarks.push_back(std::move(remark));
    if (explains_verdicts)
        for (std::string& remark : verdict_remarks(lines)) remarks.push_back(std::move(remark));
    for (std::string& remark : counted_remarks(lines)) remarks.push_back(std::move(remark));
    return remarks;
}

std::vector<std::string> limits_of(const std::vector<TableLine>& lines) {
    std::vector<std::string> limits;
    for (const TableLine& entry : lines) {
        const Line& line = *entry.line;
        if (!has_results(line)) continue;
        limits.push_back(fmt::format("{} / {}, {}", line.row, line.system, limit_text(line.limit)));
    }
    return limits;
}

}  // namespace walrus::harness
