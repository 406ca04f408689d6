#include "harness/gate/accept.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <sstream>

#include "harness/runner/run_identity.h"

namespace walrus::harness {
namespace {

constexpr std::string_view kTrailer = "Perf-Accept:";

// Returns a positive percentage as a share, or 0.  A cost can rise by more than 100 %.
double parse_percentage(std::string_view text) {
    if (text.ends_with('%')) text.remove_suffix(1);
    double percent = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), percent);
    const bool whole = error == std::errc{} && end == text.data() + text.size();
    return whole && percent > 0 && std::isfinite(percent) ? percent / 100 : 0;
}

}  // namespace

double parse_share(std::string_view text) {
    const double share = parse_percentage(text);
    return share < 1 ? share : 0;
}

const Accepted* AcceptedLosses::find_removal(std::string_view row) const {
    const auto found = std::ranges::find(removals, row, &Accepted::row);
    return found == removals.end() ? nullptr : &*found;
}

const Accepted* AcceptedLosses::find(std::string_view row) const {
    const Accepted* largest = nullptr;
    for (const Accepted& accepted : rows) {
        if (accepted.row != row) continue;
        if (largest == nullptr || accepted.share > largest->share) largest = &accepted;
    }
    return largest;
}

AcceptedLosses read_accepted(std::string_view messages) {
    AcceptedLosses losses;
    std::istringstream lines{std::string(messages)};
    for (std::string line; std::getline(lines, line);) {
        if (!line.starts_with(kTrailer)) continue;
        std::istringstream words(line.substr(kTrailer.size()));
        std::string row, percent, reason;
        words >> row >> percent >> std::ws;
        std::getline(words, reason);
        if (percent == "removed" && !reason.empty()) {
            losses.removals.push_back({.row = as_file_name(row), .reason = reason});
            continue;
        }
        const double share = parse_percentage(percent);
        if (share == 0 || reason.empty()) {
            losses.problems.push_back(fmt::format(
                "\"{}\" is ignored; the format is Perf-Accept: ROW PERCENT REASON", line));
            continue;
        }
        losses.rows.push_back({.row = as_file_name(row), .share = share, .reason = reason});
    }
    return losses;
}

AcceptedLosses accumulated(const AcceptedLosses& losses) {
    AcceptedLosses sums{.rows = {}, .removals = losses.removals, .problems = {}};
    for (const Accepted& line : losses.rows) {
        auto sum = std::ranges::find(sums.rows, line.row, &Accepted::row);
        if (sum == sums.rows.end()) {
            sum = sums.rows.insert(sum, {.row = line.row, .reason = line.reason});
        } else {
            sum->reason += "; " + line.reason;
        }
        sum->steps.push_back(line.share);
    }
    return sums;
}

std::optional<Accepted> with_benchmark(std::optional<Accepted> own,
                                       const std::optional<Accepted>& benchmark) {
    if (!own) return benchmark;
    if (benchmark)
        own->steps.insert(own->steps.end(), benchmark->steps.begin(), benchmark->steps.end());
    return own;
}

double raise_threshold(double threshold, Accepted& accepted, bool is_rise) {
    if (accepted.steps.empty()) return std::max(threshold, accepted.share);
    const auto add = [&](double one, double other) {
        return is_rise ? (1 + one) * (1 + other) - 1 : 1 - (1 - one) * (1 - other);
    };
    accepted.share = 0;
    for (const double step : accepted.steps) {
        if (is_rise || step < 1) accepted.share = add(accepted.share, step);
    }
    return add(threshold, accepted.share);
}

}  // namespace walrus::harness
