#include "harness/gate/gate_words.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

std::string bound(double share) {
    return std::isfinite(share) && share > -1 ? fmt::format("{:+.0f}", share * 100) : "?";
}

std::string accepted_text(const std::optional<Accepted>& accepted) {
    if (!accepted) return "";
    return fmt::format("; up to {:g} % accepted: {}", accepted->share * 100, accepted->reason);
}

std::string sees_text(const Change& change) {
    if (change.sees_loss >= 1) return "too few pairs to confirm a regression";
    return fmt::format("regressions of {:.0f} % or more were detectable",
                       std::ceil(change.sees_loss * 100 - 1e-6));
}

// The regression that a Perf-Accept line must allow.
struct NeededAcceptance {
    std::string id;
    double share = 0;
    bool is_rise = false;
    bool is_removal = false;
};

std::vector<NeededAcceptance> needed_acceptances(const GateResult& result) {
    std::vector<NeededAcceptance> needed;
    // `ratio` is head by base, where more is better.  A new line adds to accumulated lines.
    const auto add = [&](const std::string& id, double ratio, bool is_rise,
                         const std::optional<Accepted>& accepted) {
        const double earlier = accepted && !accepted->steps.empty() ? accepted->share : 0;
        needed.push_back(
            {id, is_rise ? 1 / ratio / (1 + earlier) - 1 : 1 - ratio / (1 - earlier), is_rise});
    };
    for (const GatedRow& row : result.rows) {
        if (row.vanished) {
            needed.push_back({.id = row.id, .is_removal = true});
        } else if (row.left_out.empty() && row.outcome.verdict == GateVerdict::kRegressed) {
            add(row.id, 1 + row.outcome.change.low, limits_rise(row.unit), row.accepted);
        }
    }
    for (const CountedProgram& program : result.programs) {
        for (const CountedCost& cost : program.costs) {
            if (cost.regressed()) add(cost.id, 1 / (1 + cost.change.rise), true, cost.accepted);
        }
    }
    return needed;
}

std::string acceptance_text(const NeededAcceptance& needed) {
    if (needed.is_removal) return needed.id + " removed";
    // Rounding up would reach 100 %, which is not accepted.
    if (!needed.is_rise && needed.share > 0.98)
        return fmt::format("{} {:.8g}%", needed.id, 100 - 90 * (1 - needed.share));
    return fmt::format("{} {:.0f}%", needed.id, std::ceil(needed.share * 100 - 1e-9) + 1);
}

}  // namespace

std::vector<std::string> acceptances(const GateResult& result) {
    std::vector<NeededAcceptance> needed = needed_acceptances(result);
    std::map<std::string, std::size_t> places;
    for (std::size_t i = 0; i < needed.size(); ++i) places[needed[i].id] = i;
    if (result.anchor) {
        for (const NeededAcceptance& each : needed_acceptances(*result.anchor)) {
            const auto [place, is_new] = places.try_emplace(each.id, needed.size());
            if (is_new) needed.push_back(each);
            needed[place->second].share = std::max(needed[place->second].share, each.share);
        }
    }
    std::vector<std::string> lines(needed.size());
    std::ranges::transform(needed, lines.begin(), acceptance_text);
    return lines;
}

GateTally tally(const GateResult& result) {
    GateTally tally;
    for (const GatedRow& row : result.rows) {
        for (const GatedLimit& limit : row.limits) {
            if (limit.verdict() == LimitVerdict::kMissed) ++tally.missed_limits;
            if (limit.verdict() == LimitVerdict::kInconclusive) ++tally.inconclusive_limits;
        }
        if (!row.left_out.empty()) {
            if (row.required) ++tally.left_out;
            if (row.excluded) ++tally.excluded;
            continue;
        }
        ++tally.timed;
        if (!row.failed.empty()) {
            ++tally.failed;
            continue;
        }
        // The tails of equal builds often differ by more than the threshold in a few pairs.
        const Change& change = row.outcome.change;
        const bool has_lost = change.value < -row.bar && (!row.is_tail || change.high < 0);
        if (row.outcome.verdict == GateVerdict::kInconclusive &&
            (has_lost || !row.outcome.confirm.empty())) {
            ++tally.suspected;
        }
        switch (row.outcome.verdict) {
            case GateVerdict::kRegressed: ++tally.regressed; break;
            case GateVerdict::kNoRegression: ++tally.unchanged; break;
            case GateVerdict::kImproved: ++tally.improved; break;
            case GateVerdict::kInconclusive: ++tally.inconclusive; break;
        }
    }
    for (const CountedProgram& program : result.programs) {
        if (!program.left_out.empty() && program.required) ++tally.left_out;
        for (const CountedCost& cost : program.costs) {
            ++(cost.excluded      ? tally.excluded
               : cost.regressed() ? tally.regressed
               : cost.improved()  ? tally.improved
                                  : tally.unchanged);
        }
    }
    return tally;
}

std::string budget_warning(const std::vector<std::uint64_t>& pair_ns, const SessionRules& rules) {
    if (pair_ns.empty()) return "";
    std::uint64_t needed_ns = std::ranges::max(pair_ns) * rules.confirm.looks.front();
    // One more pair allows for a warm-up or a repeated pair.
    for (const std::uint64_t each : pair_ns) needed_ns += each * (rules.first.looks.front() + 1);
    if (needed_ns <= rules.budget_ns) return "";
    return fmt::format(
        "warning: the --budget of {} is too short to confirm a regression, which takes "
        "about {} or more; raise --budget or shorten the benchmarks",
        format_duration(rules.budget_ns), format_duration(needed_ns));
}

std::string percent(double share) {
    const double rounded = std::round(share * 1000) / 10;
    return fmt::format("{:+.1f} %", rounded == 0 ? 0.0 : rounded);
}

std::string gate_figure_text(FigureUnit unit, double figure, std::string_view unit_name) {
    if (unit == FigureUnit::kAmount || unit == FigureUnit::kInverseAmount) {
        const double value = unit == FigureUnit::kAmount ? figure : 1 / figure;
        const bool is_zero = unit == FigureUnit::kInverseAmount && value < 1.5 * kZeroAmount;
        const std::string number = value >= 1e4 && value < 1e15
                                       ? amount(value)
                                       : fmt::format("{:.5g}", is_zero ? 0 : value);
        return fmt::format("{}{}{}", number, unit_name.empty() ? "" : " ", unit_name);
    }
    if (unit == FigureUnit::kBytesPerSecond) return amount(figure / 1e6) + " MB/s";
    if (unit == FigureUnit::kRecordsPerSecond) return amount(figure) + " records/s";
    if (unit == FigureUnit::kOperationsPerSecond) return amount(figure) + " ops/s";
    if (unit == FigureUnit::kInverseBytes) return amount(1 / figure / 1024) + " KiB";
    if (unit == FigureUnit::kInverseAllocations) {
        return amount(1 / figure < 1.5 * kZeroAllocations ? 0 : 1 / figure);
    }
    double time = 1 / figure;
    const char* name = "s";
    for (const char* smaller : {"ms", "us", "ns"}) {
        if (time >= 1) break;
        time *= 1000;
        name = smaller;
    }
    return fmt::format("{:.{}f} {}", time, time < 10 ? 4 : time < 100 ? 3 : 2, name);
}

std::string pair_text(FigureUnit unit, const MeasuredPair& pair) {
    const std::string figures = fmt::format("base {}, head {}", pair.base_shown, pair.head_shown);
    if (unit != FigureUnit::kInverseSeconds) return figures + ", " + percent(pair.ratio - 1);
    return fmt::format("{}, time {} (speed {})", figures, percent(1 / pair.ratio - 1),
                       percent(pair.ratio - 1));
}

std::string change_text(const GatedRow& row) {
    const Change& change = row.outcome.change;
    if (change.pairs == 0 && !row.stored) return "";
    const auto interval = [&](double low, double high) {
        return row.has_interval ? fmt::format(" [{}, {}]", bound(low), bound(high)) : "";
    };
    const bool is_allocations = row.unit == FigureUnit::kInverseAllocations;
    if (is_allocations && change.value < 0 && middles_of(row).base == amount(0))
        return "up from zero";
    const auto growth = [](double share) { return 1 / (1 + share) - 1; };
    if (row.unit == FigureUnit::kInverseAmount) {
        const std::string zero = gate_figure_text(row.unit, 1 / kZeroAmount, row.unit_name);
        if (change.value < 0 && middles_of(row).base == zero) return "up from zero";
        return percent(growth(change.value)) + interval(growth(change.high), growth(change.low));
    }
    if (is_allocations || row.unit == FigureUnit::kInverseBytes) {
        return fmt::format("{} {}{}", is_allocations ? "allocated" : "memory",
                           percent(growth(change.value)),
                           interval(growth(change.high), growth(change.low)));
    }
    return fmt::format("{}{}{}", row.unit == FigureUnit::kInverseSeconds ? "speed " : "",
                       percent(change.value), interval(change.low, change.high));
}

Middles middles_of(const GatedRow& row) {
    std::vector<PairedFigures> pairs;
    const bool confirmed = !row.outcome.confirm.empty();
    for (const MeasuredPair& pair : row.pairs) {
        if (!pair.retaken && pair.confirms == confirmed) pairs.push_back({pair.base, pair.head});
    }
    if (pairs.empty() && !row.stored) return {};
    const PairedFigures figures = row.stored ? PairedFigures{row.stored->base, row.stored->head}
                                             : paired_figures(pairs, 1 + row.outcome.change.value);
    return {.base = gate_figure_text(row.unit, figures.base, row.unit_name),
            .head = gate_figure_text(row.unit, figures.head, row.unit_name)};
}

std::string verdict_of(const GatedRow& row) {
    if (row.excluded) return row.left_out;
    if (!row.left_out.empty()) return "not measured: " + row.left_out;
    if (!row.failed.empty()) return "failed: " + row.failed;
    std::string text(verdict_name(row.outcome.verdict));
    if (!row.outcome.why.empty()) text += ": " + row.outcome.why;
    const bool unknown = row.outcome.verdict == GateVerdict::kInconclusive;
    if (unknown && row.outcome.change.pairs > 0) text += "; " + sees_text(row.outcome.change);
    return text + accepted_text(row.accepted);
}

std::string verdict_of(const CountedCost& cost) {
    if (cost.excluded) return "excluded";
    const char* text = cost.regressed()  ? "regressed"
                       : cost.improved() ? "improved"
                                         : "no regression";
    return text + accepted_text(cost.accepted);
}

std::string known_errors(const GatedRow& row) {
    if (!row.calibration) {
        return row.outcome.change.pairs == 0 ? "" : sees_text(row.outcome.change);
    }
    const Calibration& known = *row.calibration;
    std::string text =
        known.finds_loss >= 1 ? "none" : fmt::format("{:.0f} %", known.finds_loss * 100);
    text += fmt::format("; {:.1f} % false alarms", known.false_alarms * 100);
    if (known.slower_percent > 0) {
        text += fmt::format(
            "; an injected {} % slowdown (a {:.0f} % regression) was detected in {:.0f} % "
            "of trials",
            known.slower_percent, known.slower_lost * 100, known.finds_slower * 100);
    }
    return text;
}

std::string amount(double value) {
    return value >= 1000 ? format_count(static_cast<std::uint64_t>(std::llround(value)))
                         : fmt::format("{:.2f}", value);
}

std::string cost_title(const CountedProgram& program, const CountedCost& cost) {
    return fmt::format("{}: {}", program.name, cost_name(cost.change.cost));
}

}  // namespace walrus::harness
