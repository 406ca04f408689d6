// The result of a bisection, for the terminal and as JSON.
#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "harness/gate/revisions/bisect_run.h"
#include "harness/report/tables.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kMaxListedSuspects = 20;

const char* bisect_end_name(BisectEnd end) {
    switch (end) {
        case BisectEnd::kFound: return "found";
        case BisectEnd::kGradual: return "gradual";
        case BisectEnd::kRange: return "range";
        case BisectEnd::kUnconfirmed: return "unconfirmed";
        case BisectEnd::kNoRegression: return "no regression";
        case BisectEnd::kUndecided: return "undecided";
        case BisectEnd::kInterrupted: return "interrupted";
    }
    return "";
}

std::string bisect_headline(const BisectResult& result) {
    const std::string suspect =
        result.suspects.empty()
            ? ""
            : fmt::format("{} ({})", result.suspects.front().id, result.suspects.front().subject);
    switch (result.end) {
        case BisectEnd::kFound: return fmt::format("{} regressed in {}", result.row_name, suspect);
        case BisectEnd::kGradual:
            return fmt::format("{} regressed over several commits, and had half of its loss at {}",
                               result.row_name, suspect);
        case BisectEnd::kRange:
            return fmt::format(
                "{} regressed in one of {} commits, which could not be told apart; see the skipped "
                "or inconclusive comparisons",
                result.row_name, result.suspects.size());
        case BisectEnd::kUnconfirmed:
            return fmt::format(
                "{} regressed, but new pairs did not confirm the suspect {}; bisect again on a "
                "quieter host",
                result.row_name, suspect);
        case BisectEnd::kNoRegression: return "nothing to bisect: the range has no regression";
        case BisectEnd::kUndecided:
            return "nothing to bisect: the gate did not confirm a regression in the range";
        case BisectEnd::kInterrupted: return "the bisection was interrupted";
    }
    return "";
}

}  // namespace

std::string bisect_text(const BisectResult& result) {
    std::string text = bisect_headline(result) + "\n";
    if (result.row_id.empty()) {
        text += "\n" + gate_text(result.whole);
    } else {
        if (result.own_comparison && result.comparisons[*result.own_comparison].change) {
            text += fmt::format("  this commit: {}\n",
                                result.comparisons[*result.own_comparison].change_text);
        }
        text += fmt::format("  whole range: {}\n", result.comparisons.front().change_text);
        const std::size_t count = result.suspects.size();
        for (std::size_t i = 0; count > 1 && i < count && i < kMaxListedSuspects; ++i)
            text += fmt::format("  suspect: {} {}\n", result.suspects[i].id,
                                result.suspects[i].subject);
        if (count > kMaxListedSuspects)
            text += fmt::format("  bisect.json lists {} more\n", count - kMaxListedSuspects);
        std::vector<std::vector<std::string>> rows = {
            {"", "base", "head", "change [95 %]", "result"}};
        for (const BisectComparison& each : result.comparisons) {
            rows.push_back({std::to_string(rows.size()), each.base.id, each.head.id,
                            each.change_text, each.finding});
        }
        text += "\n" + align_columns(rows, rows.front().size());
    }
    for (const std::string& note : result.notes) text += "\n" + note + "\n";
    return text;
}

nlohmann::json bisect_json(const BisectResult& result) {
    nlohmann::json suspects = nlohmann::json::array();
    for (const Commit& each : result.suspects)
        suspects.push_back({{"commit", each.id}, {"subject", each.subject}});
    nlohmann::json comparisons = nlohmann::json::array();
    for (const BisectComparison& each : result.comparisons) {
        nlohmann::json change;
        if (each.change) {
            change = {{"value", each.change->value},
                      {"low", each.change->low},
                      {"high", each.change->high}};
        }
        comparisons.push_back({{"base", each.base.id},
                               {"head", each.head.id},
                               {"directory", each.directory},
                               {"change", change},
                               {"result", each.finding}});
    }
    return {{"schema", kBisectSchema},
            {"verdict", bisect_end_name(result.end)},
            {"headline", bisect_headline(result)},
            {"row", result.row_id},
            {"suspects", suspects},
            {"comparisons", comparisons},
            {"notes", result.notes}};
}

}  // namespace walrus::harness
