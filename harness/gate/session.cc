#include "harness/gate/session.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/random.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kFreeRetakes = 2;
constexpr std::size_t kPairsPerRetake = 4;

std::string_view instead_of(GateVerdict verdict) {
    return verdict == GateVerdict::kInconclusive
               ? "a regression was suspected, but new pairs were inconclusive"
               : "a regression was suspected, but new pairs did not confirm it";
}

SessionRules with_level_for(std::size_t rows, SessionRules rules) {
    const double share =
        rules.any_alarm_level / static_cast<double>(std::max<std::size_t>(1, rows));
    rules.first.alarm_level = std::min(rules.first.alarm_level, share / rules.confirm.alarm_level);
    return rules;
}

}  // namespace

std::vector<bool> draw_orders(std::uint32_t pairs, std::uint64_t seed) {
    SeededRandom random(seed);
    std::vector<bool> head_first;
    while (head_first.size() < pairs) {
        const bool first = random.below(2) == 1;
        head_first.push_back(first);
        head_first.push_back(!first);
    }
    return head_first;
}

SessionRules default_session_rules() {
    SessionRules rules;
    rules.confirm.alarm_level = 0.05;
    return rules;
}

Session::Session(const std::vector<double>& bars, SessionRules rules, std::uint64_t seed,
                 std::uint64_t now_ns)
    : rules_(with_level_for(bars.size(), std::move(rules))),
      end_ns_(now_ns + rules_.budget_ns),
      rows_(bars.size()) {
    SeededRandom random(seed);
    for (std::size_t i = 0; i < rows_.size(); ++i) {
        Row& row = rows_[i];
        row.bar = bars[i];
        row.orders = draw_orders(rules_.first.looks.back(), random.next());
        row.confirm_orders = draw_orders(rules_.confirm.looks.back(), random.next());
    }
}

DecisionRules Session::rules_of(const Row& row, bool confirms) const {
    DecisionRules rules = confirms ? rules_.confirm : rules_.first;
    rules.bar = row.bar;
    return rules;
}

bool Session::retake(const NextPair& pair) {
    Row& row = rows_[pair.row];
    const std::size_t pairs = row.first.size() + row.confirm.size();
    if (row.retakes >= kFreeRetakes + pairs / kPairsPerRetake) return false;
    ++row.retakes;
    return true;
}

const Session::Row* Session::pick() const {
    const Row* best = nullptr;
    for (const Row& row : rows_) {
        if (row.decided) continue;
        if (row.flagged) return &row;
        if (best == nullptr || row.first.size() < best->first.size()) best = &row;
    }
    return best;
}

std::optional<NextPair> Session::next(std::uint64_t now_ns) {
    const Row* row = pick();
    if (row == nullptr) return std::nullopt;
    if (now_ns + row->longest_ns > end_ns_) {
        end();
        return std::nullopt;
    }
    return wanted_by(static_cast<std::size_t>(row - rows_.data()));
}

std::optional<NextPair> Session::wanted_by(std::size_t row) const {
    const Row& state = rows_[row];
    if (state.decided) return std::nullopt;
    const std::size_t index = state.flagged ? state.confirm.size() : state.first.size();
    return NextPair{.row = row,
                    .confirms = state.flagged,
                    .index = static_cast<std::uint32_t>(index),
                    .head_first = (state.flagged ? state.confirm_orders : state.orders)[index]};
}

void Session::note(Row& row, const Decision& decision, bool confirms) {
    row.flagged = decision.verdict == GateVerdict::kRegressed;
    row.decided = confirms || !row.flagged;
    row.verdict = decision.verdict;
}

// A row that would be flagged only now has no time to be confirmed, and stays undecided.
void Session::end() {
    out_of_time_ = true;
    for (Row& row : rows_) {
        if (row.decided) continue;
        const bool confirms = row.flagged;
        const std::vector<double>& pairs = confirms ? row.confirm : row.first;
        const Decision last = decide_at_end(pairs, rules_of(row, confirms));
        if (last.verdict != GateVerdict::kInconclusive) note(row, last, confirms);
    }
}

void Session::add(const NextPair& pair, double base, double head, std::uint64_t took_ns) {
    WALRUS_ASSERT(base > 0 && head > 0);
    Row& row = rows_[pair.row];
    row.longest_ns = std::max(row.longest_ns, took_ns);
    std::vector<double>& pairs = pair.confirms ? row.confirm : row.first;
    pairs.push_back(std::log(head / base));
    const Decision decision = decide(pairs, rules_of(row, pair.confirms));
    if (decision.final) note(row, decision, pair.confirms);
}

void Session::give_up(std::size_t row, const std::string& why) {
    rows_[row].decided = true;
    rows_[row].verdict = GateVerdict::kInconclusive;
    rows_[row].gave_up = why;
}

GateVerdict Session::verdict(std::size_t index) const {
    const Row& row = rows_[index];
    // A loss and then a gain, both beyond the bar, are no gain: something else is wrong.
    const bool contradiction = !row.confirm.empty() && row.verdict == GateVerdict::kImproved;
    return row.decided && !contradiction ? row.verdict : GateVerdict::kInconclusive;
}

RowOutcome Session::outcome(std::size_t index) const {
    const Row& row = rows_[index];
    RowOutcome outcome{
        .verdict = verdict(index), .first = row.first, .confirm = row.confirm, .change = {}};
    outcome.change = row.confirm.empty() ? change_of(row.first, rules_of(row, false))
                                         : change_of(row.confirm, rules_of(row, true));
    if (!row.gave_up.empty()) {
        outcome.why = row.gave_up;
    } else if (!row.decided) {
        outcome.why = row.flagged ? "a regression was suspected, but the time budget ended before "
                                    "new pairs confirmed it"
                                  : "the time budget ended";
    } else if (!row.confirm.empty() && row.verdict != GateVerdict::kRegressed) {
        outcome.why = instead_of(row.verdict);
    } else if (row.verdict == GateVerdict::kInconclusive) {
        outcome.why = "too noisy for the number of pairs";
    }
    return outcome;
}

}  // namespace walrus::harness
