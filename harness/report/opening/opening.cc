#include "harness/report/opening.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/report/table_model.h"

namespace walrus::harness {
namespace {

// The opening gives the results and the evidence of a row with up to this many systems.
constexpr std::size_t kMaxDetailedLines = 3;

std::string rows_text(std::size_t rows) {
    return fmt::format("{} row{}", rows, rows == 1 ? "" : "s");
}

std::string times_text(double ratio) {
    return ratio >= 10 ? fmt::format("{:.0f}x", ratio) : fmt::format("{:.2g}x", ratio);
}

// Returns how each system did against each of its baselines.
std::vector<std::string> comparison_headlines(const std::vector<Line>& lines) {
    struct Duel {
        std::string systems;
        std::map<std::string, std::vector<double>> ratios;  // By verdict.
        std::map<std::string, std::size_t> withheld = {};   // The number of rows, by reason.
    };
    std::vector<Duel> duels;
    for (const Line& line : lines) {
        if (!line.ratio.valid() && line.no_ratio.empty()) continue;
        if (line.class_mismatch || line.baseline == "plain reads") continue;
        const std::string baseline = line.baseline.substr(0, line.baseline.find(" in "));
        const std::string systems = fmt::format("{} against {}", line.system, baseline);
        auto duel = std::ranges::find(duels, systems, &Duel::systems);
        if (duel == duels.end()) duel = duels.insert(duel, {systems, {}});
        if (!line.no_ratio.empty()) {
            ++duel->withheld[line.no_ratio];
            continue;
        }
        // A shorter tail and a longer median are neither.
        const bool mixed = line.p50_ratio.valid() && line.p50_judgement != line.judgement;
        const std::string verdict(mixed ? "mixed" : judgement_name(line.judgement));
        duel->ratios[verdict].push_back(line.ratio.value);
    }
    std::vector<std::string> texts;
    for (const Duel& duel : duels) {
        std::vector<std::string> parts;
        for (const char* verdict :
             {"faster", "slower", "mixed", "no difference", "unclear", "no verdict"}) {
            const auto found = duel.ratios.find(verdict);
            if (found == duel.ratios.end()) continue;
            const auto [low, high] = std::ranges::minmax(found->second);
            const std::size_t rows = found->second.size();
            const std::string range =
                times_text(low) + (rows == 1 ? "" : " to " + times_text(high));
            parts.push_back(verdict == judgement_name(Judgement::kNone)
                                ? fmt::format("a ratio of {} in {}", range, rows_text(rows))
                                : fmt::format("{} in {} ({})", verdict, rows_text(rows), range));
        }
        for (const auto& [reason, rows] : duel.withheld) {
            parts.push_back(fmt::format("no ratio in {} ({})", rows_text(rows), reason));
        }
        texts.push_back(fmt::format("{}: {}", duel.systems, fmt::join(parts, ", ")));
    }
    return texts;
}

// Returns the highest throughput of each system and its latency.
std::vector<std::string> throughput_headlines(const RunResult& result,
                                              const std::vector<Line>& lines) {
    std::vector<std::string> texts;
    for (const SystemSpec& system : result.scenario.systems) {
        std::vector<const Line*> own = pointers_to(lines);
        std::erase_if(own, [&](const Line* line) {
            return line->system != system.name || !has_results(*line) || line->bytes_per_s == 0;
        });
        if (own.empty()) continue;
        // The sentence is about one workload, which is that of the first row.
        const Row& first = result.rows[own.front()->row_index].row;
        std::erase_if(own, [&](const Line* line) {
            return !differ_only_in_rate(first, result.rows[line->row_index].row);
        });
        const Line& best = *std::ranges::max(own, {}, &Line::bytes_per_s);
        std::string text = fmt::format("{}: {}{} records/s ({} MB/s)", system.name,
                                       own.size() > 1 && best.client_limit.empty() ? "up to " : "",
                                       bounded_rate(best, figure_text(best.measure, best.figure)),
                                       short_number(best.bytes_per_s / 1e6));
        // The latency at the maximum rate is mostly queueing, so a rate that was reached says more.
        std::erase_if(
            own, [](const Line* line) { return line->offered_per_s == 0 || line->missed_rate; });
        const Line& steady = own.empty() ? best : *std::ranges::max(own, {}, &Line::bytes_per_s);
        const bool is_end_to_end = steady.measure == Measure::kTail && steady.read_p99_ns > 0;
        if (has_append_latency(steady.measure)) {
            text +=
                fmt::format("; {} p99 {}", is_end_to_end ? "end-to-end" : "produce",
                            format_duration(is_end_to_end ? steady.read_p99_ns : steady.p99_ns));
            if (&steady != &best)
                text += " at " + format_count(steady.offered_per_s) + " records/s";
        }
        texts.push_back(std::move(text));
    }
    return texts;
}

// Returns why comparisons have no verdict, or "" if all of them have one.
std::string no_verdict_sentence(const std::vector<Line>& lines) {
    const auto first = std::ranges::find_if(lines, lacks_verdict);
    if (first == lines.end()) return "";
    const auto count = std::ranges::count_if(lines, lacks_verdict);
    std::string subject = "No verdict";
    if (std::ranges::any_of(lines,
                            [](const Line& line) { return line.judgement != Judgement::kNone; })) {
        subject += count == 1 ? fmt::format(" for {} / {}", first->row, first->system)
                              : fmt::format(" for {} comparisons", count);
    }
    if (!has_one_reason_for_no_verdict(lines))
        return subject + ": the notes below the tables give the reasons";
    if (first->no_verdict != why_no_judgement(first->ratio))
        return fmt::format("{}: {}", subject, first->no_verdict);
    return fmt::format(
        "{0}: only {1} of the {2} required rounds could be compared. Run with --repetitions {2} or "
        "more",
        subject, first->ratio.pairs, JudgementRules().min_pairs);
}

// Returns what limited a system, or "" if that is known for none of several rows.
std::string limit_sentence(const std::vector<const Line*>& own, bool has_one_row, bool has_space) {
    // A row that kept up with its rate says nothing about the system's limit.
    std::vector<const Line*> telling = own;
    if (own.size() > 1) {
        std::erase_if(telling,
                      [](const Line* line) { return line->limit.kind == LimitKind::kOfferedRate; });
    }
    const std::string& system = own.front()->system;
    if (telling.size() == 1 && has_space) {
        const Line& line = *telling.front();
        return fmt::format("{}{}, {}", has_one_row ? "" : line.row + " / ", system,
                           limit_text(line.limit));
    }
    std::map<LimitKind, std::size_t> rows;
    for (const Line* line : own) ++rows[line->limit.kind];
    rows.erase(LimitKind::kUnknown);
    std::vector<std::string> parts;
    parts.reserve(rows.size());
    for (const auto& [kind, count] : rows) {
        parts.push_back(own.size() == 1 ? std::string(limit_name(kind))
                                        : fmt::format("{} in {} of {}", limit_name(kind), count,
                                                      rows_text(own.size())));
    }
    return parts.empty() ? "" : fmt::format("{}, limited by {}", system, fmt::join(parts, ", by "));
}

}  // namespace

bool lacks_verdict(const Line& line) {
    return line.no_ratio.empty() && !line.no_verdict.empty() && line.repetitions > 0 &&
           !line.baseline.empty();
}

bool has_one_reason_for_no_verdict(const std::vector<Line>& lines) {
    std::set<std::string> reasons;
    for (const Line& line : lines)
        if (lacks_verdict(line)) reasons.insert(line.no_verdict);
    return reasons.size() == 1;
}

bool opening_has_all_limits(const std::vector<Line>& lines) {
    return lines.size() <= kMaxDetailedLines &&
           std::ranges::count(lines, 0U, &Line::row_index) == std::ssize(lines);
}

Opening opening_of(const RunResult& result, const std::vector<Line>& lines) {
    Opening opening;
    opening.results = comparison_headlines(lines);
    const bool shows_rates = opening.results.empty() || opening_has_all_limits(lines);
    if (std::string why = no_verdict_sentence(lines); !why.empty())
        opening.results.push_back(std::move(why));
    if (shows_rates)
        std::ranges::move(throughput_headlines(result, lines), std::back_inserter(opening.results));
    std::vector<std::vector<const Line*>> systems;
    for (const Line& line : lines) {
        if (!has_results(line)) continue;
        const auto own = std::ranges::find(systems, line.system,
                                           [](const auto& each) { return each.front()->system; });
        (own == systems.end() ? systems.emplace_back() : *own).push_back(&line);
    }
    for (const std::vector<const Line*>& own : systems) {
        std::string sentence =
            limit_sentence(own, result.rows.size() == 1, systems.size() <= kMaxDetailedLines);
        if (!sentence.empty()) opening.limits.push_back(std::move(sentence));
    }
    return opening;
}

}  // namespace walrus::harness
