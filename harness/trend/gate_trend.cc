#include "harness/trend/gate_trend.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <set>

#include "harness/driver/settings.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

constexpr const char* kGateResultSchema = "walrus.gate/v1";
constexpr double kErrorsPerInterval = 2 * 1.96;  // The width of a 95 % interval.
// A count has no interval, but timers and threads move it a little.
constexpr double kCountError = 0.002;

std::string text_at(const nlohmann::json& object, const char* key) {
    return printable(object.at(key).get<std::string>());
}

std::string count_text(double count) {
    return count >= 1000 && count < 1e18 ? format_count(static_cast<std::uint64_t>(count))
                                         : fmt::format("{:.2f}", count);
}

// Adds the workload to the names that several rows have, such as "wall time" of two commands.
void distinguish_names(std::vector<GateTrendRow>& rows) {
    std::map<std::string, std::size_t> uses;
    for (const GateTrendRow& row : rows) ++uses[row.name];
    for (GateTrendRow& row : rows) {
        if (uses.at(row.name) > 1) row.name += fmt::format(" ({})", row.workload);
    }
}

}  // namespace

// Reads one comparison.  Every function throws nlohmann::json::exception on a malformed document.
class GateTrendCollector::Reader {
public:
    explicit Reader(GateTrendCollector& collector) : collector_(collector) {}

    Comparison read(const nlohmann::json& result) {
        comparison_ = {.base = text_at(result.at("base"), "commit"), .figures = {}};
        for (const auto& row : result.at("rows")) read_row(row);
        for (const auto& program : result.at("counted")) {
            for (const auto& cost : program.at("costs")) read_cost(program, cost);
        }
        return std::move(comparison_);
    }

private:
    void add(GateTrendRow row, Figure figure) {
        if (!std::isfinite(figure.ratio.log_ratio) || !std::isfinite(figure.ratio.error)) return;
        const auto [found, is_new] =
            collector_.row_indexes_.try_emplace({row.id, row.workload}, collector_.rows_.size());
        if (is_new) collector_.rows_.emplace_back();
        figure.row = found->second;
        row.lower_is_better = row.lower_is_better || collector_.rows_[figure.row].lower_is_better;
        collector_.rows_[figure.row] = std::move(row);
        comparison_.figures.push_back(std::move(figure));
    }

    void read_row(const nlohmann::json& row) {
        if (!row.value("left_out", "").empty() || !row.value("failed", "").empty()) return;
        const nlohmann::json& change = row.at("change");
        const std::string verdict = row.at("verdict");
        const bool has_interval = change.at("low").is_number() && change.at("high").is_number();
        // A decided row without an interval had the same values in every run.
        if (!has_interval && verdict == "inconclusive") return;
        const auto log_of = [&](const char* key) {
            return std::log1p(change.at(key).get<double>());
        };
        const double bar = row.at("bar");
        add({.id = text_at(row, "id"),
             .name = text_at(row, "name"),
             .workload = text_at(row, "workload"),
             .lower_is_better = row.value("lower_is_better", false),
             .latest = "",
             .chain = {}},
            {.ratio = {.log_ratio = log_of("value"),
                       .error =
                           has_interval ? (log_of("high") - log_of("low")) / kErrorsPerInterval : 0,
                       .is_confirmed = verdict == "regressed"},
             .min_effect = row.at("accepted").is_null() ? bar : 0,
             .shown = printable(row.value("head_shown", ""))});
    }

    void read_cost(const nlohmann::json& program, const nlohmann::json& cost) {
        if (cost.value("excluded", false)) return;
        add({.id = text_at(cost, "id"),
             .name = fmt::format("{}: {}", text_at(program, "name"), text_at(cost, "cost")),
             .workload = "counted",
             .lower_is_better = true,
             .latest = "",
             .chain = {}},
            {.ratio = {.log_ratio = -std::log1p(cost.at("rise").get<double>()),
                       .error = kCountError,
                       .is_confirmed = cost.at("regressed").get<bool>()},
             .min_effect = cost.at("accepted").is_null() ? cost.at("limit").get<double>() : 0,
             .shown = count_text(cost.at("head").get<double>())});
    }

    GateTrendCollector& collector_;
    Comparison comparison_;
};

std::string GateTrendCollector::add(const std::string& text) {
    try {
        const auto result = nlohmann::json::parse(text);
        if (result.at("schema") != kGateResultSchema)
            return fmt::format("has no results to chart ({})", text_at(result, "schema"));
        if (result.at("verdict") == "interrupted") return "the gate did not finish";
        Run run{.head = text_at(result.at("head"), "commit"), .comparisons = {}};
        const std::string base = text_at(result.at("base"), "commit");
        if (base.empty() || run.head.empty()) return "the gate compared paths, and not commits";
        if (base == run.head) return "the gate compared a commit with itself";
        const std::string key = fmt::format("{} {} {}", text_at(result, "started_at"), run.head,
                                            result.at("elapsed_ns").dump());
        Reader reader(*this);
        run.comparisons.push_back(reader.read(result));
        if (result.contains("anchor") && !result.at("anchor").is_null())
            run.comparisons.push_back(reader.read(result.at("anchor")));
        if (run.comparisons.front().figures.empty()) return "no row has enough pairs";
        runs_.emplace(key, std::move(run));
        return "";
    } catch (const nlohmann::json::exception& error) {
        return printable(fmt::format("not a valid gate result: {}", error.what()));
    }
}

bool GateTrendCollector::has_results_in(const std::vector<TrendCommit>& branch) const {
    std::set<std::string> heads;
    for (const auto& [key, run] : runs_) heads.insert(run.head);
    return std::ranges::any_of(
        branch, [&](const TrendCommit& commit) { return heads.contains(commit.id); });
}

std::vector<TrendCommit> GateTrendCollector::order_by_results() const {
    std::map<std::string, std::vector<std::string>> bases;
    for (const auto& [key, run] : runs_) {
        for (const Comparison& each : run.comparisons) bases[run.head].push_back(each.base);
    }
    std::vector<TrendCommit> order;
    std::set<std::string> seen;
    for (const auto& [key, run] : runs_) {
        std::vector<std::string> waiting;
        if (seen.insert(run.head).second) waiting.push_back(run.head);
        while (!waiting.empty()) {
            // The anchor is the last base of a run, and the oldest.
            std::vector<std::string>& open = bases[waiting.back()];
            if (open.empty()) {
                order.push_back({waiting.back(), ""});
                waiting.pop_back();
                continue;
            }
            if (seen.insert(open.back()).second) waiting.push_back(open.back());
            open.pop_back();
        }
    }
    return order;
}

GateTrends GateTrendCollector::finish(const std::vector<TrendCommit>& branch,
                                      std::vector<std::string>& left_out) {
    const std::vector<TrendCommit> line = branch.empty() ? order_by_results() : branch;
    std::set<std::string> on_line;
    for (const TrendCommit& commit : line) on_line.insert(commit.id);
    if (const std::size_t others = std::erase_if(
            runs_, [&](const auto& entry) { return !on_line.contains(entry.second.head); })) {
        left_out.push_back(fmt::format(
            "gate results of commits outside the branch's first-parent history: {}; choose "
            "another branch with --branch, or fetch the full history",
            others));
    }
    GateTrends trends{
        .results = runs_.size(), .has_all_commits = !branch.empty(), .commits = {}, .rows = {}};
    std::map<std::string, std::size_t> positions;
    const auto add_commit = [&](const TrendCommit& commit) {
        if (positions.try_emplace(commit.id, positions.size()).second)
            trends.commits.push_back(commit);
    };
    for (const auto& [key, run] : runs_) {
        for (const Comparison& each : run.comparisons)
            if (!on_line.contains(each.base)) add_commit({each.base, ""});
    }
    // The rows share the chance of a false alarm.
    const ChainRules common{
        .level = ChainRules().level / static_cast<double>(std::max<std::size_t>(1, rows_.size())),
        .first_position = positions.size()};
    std::ranges::for_each(line, add_commit);
    std::vector<ChainRules> rules(rows_.size(), common);
    std::vector<std::vector<MeasuredRatio>> ratios(rows_.size());
    std::vector<std::size_t> newest(rows_.size(), 0);
    for (const auto& [key, run] : runs_) {
        const std::size_t head = positions.at(run.head);
        for (const Comparison& each : run.comparisons) {
            const std::size_t base = positions.at(each.base);
            for (const Figure& figure : each.figures) {
                MeasuredRatio& ratio = ratios[figure.row].emplace_back(figure.ratio);
                ratio.base = std::min(base, head);
                ratio.head = std::max(base, head);
                if (rows_[figure.row].lower_is_better != (base > head)) ratio.log_ratio *= -1;
                if (head < newest[figure.row]) continue;
                newest[figure.row] = head;
                rows_[figure.row].latest = figure.shown;
                if (figure.min_effect > 0) rules[figure.row].min_effect = figure.min_effect;
            }
        }
    }
    for (std::size_t i = 0; i < rows_.size(); ++i) {
        std::erase_if(ratios[i], [](const MeasuredRatio& each) { return each.base == each.head; });
        rows_[i].chain = chain_ratios(std::move(ratios[i]), rules[i]);
        if (!rows_[i].chain.points.empty()) trends.rows.push_back(std::move(rows_[i]));
    }
    distinguish_names(trends.rows);
    std::ranges::stable_sort(trends.rows, {},
                             [](const GateTrendRow& row) { return row.chain.changes.empty(); });
    return trends;
}

}  // namespace walrus::harness
