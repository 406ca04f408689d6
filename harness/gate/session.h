// The gate's course, pure: which pair of which row comes next, and when a row is decided.
//
//   first pairs -> no regression | improved | inconclusive
//              \-> flagged -> fresh pairs -> regressed | what they say instead
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "harness/gate/decision.h"

namespace walrus::harness {

// For each pair whether the head comes first: both orders once in any two, drawn by lot.
std::vector<bool> draw_orders(std::uint32_t pairs, std::uint64_t seed);

struct SessionRules {
    DecisionRules first;
    DecisionRules confirm;  // Of a flagged row.
    // The chance that any row of equal builds fails.  A row fails only when both series say so, and
    // those chances multiply; where there are very many rows, the first level is lowered for it.
    double any_alarm_level = 0.01;
    std::uint64_t budget_ns = 18ull * 60 * 1'000'000'000;  // No pair begins that would not fit.
};
SessionRules default_session_rules();

struct NextPair {
    std::size_t row = 0;
    bool confirms = false;    // One of the fresh pairs of a flagged row.
    std::uint32_t index = 0;  // Among those of its kind.
    bool head_first = false;
};

struct RowOutcome {
    GateVerdict verdict = GateVerdict::kInconclusive;
    std::string why = {};  // Of an inconclusive one; and of one that fresh pairs did not confirm.
    std::vector<double> first;  // ln(head / base) of its pairs.
    std::vector<double> confirm;
    Change change;  // Of the pairs that decided.
};

// Rows take turns, so that a slow minute of the machine meets all of them; a flagged row comes
// before the others, so that the budget does not end between the alarm and its confirmation.
class Session {
public:
    // `bars`: for each row the loss that matters.
    Session(const std::vector<double>& bars, SessionRules rules, std::uint64_t seed,
            std::uint64_t now_ns);

    // None: every row is decided, or the budget is used up.
    std::optional<NextPair> next(std::uint64_t now_ns);
    // Returns the pair that the row needs next, or nothing if it is decided.  A caller whose pairs
    // measure several rows at once uses it for the rows that next() did not name.
    std::optional<NextPair> wanted_by(std::size_t row) const;
    // The figures of the pair that next() named; both above 0, and more is better.
    void add(const NextPair& pair, double base, double head, std::uint64_t took_ns);
    // Others used the machine during the pair.  True: take it again.  False: that was done often
    // enough, so it counts; either half is as likely to be hit, which widens the interval and moves
    // nothing.
    bool retake(const NextPair& pair);
    // It cannot be measured.
    void give_up(std::size_t row, const std::string& why);

    // After next() said that there is no other.
    GateVerdict verdict(std::size_t row) const;
    RowOutcome outcome(std::size_t row) const;
    std::size_t row_count() const { return rows_.size(); }
    bool out_of_time() const { return out_of_time_; }

private:
    struct Row {
        double bar = 0;
        std::uint32_t retakes = 0;
        std::vector<double> first;
        std::vector<double> confirm;
        std::vector<bool> orders;
        std::vector<bool> confirm_orders;
        std::uint64_t longest_ns = 0;
        bool flagged = false;
        bool decided = false;
        GateVerdict verdict = GateVerdict::kInconclusive;
        std::string gave_up;
    };
    const Row* pick() const;
    static void note(Row& row, const Decision& decision, bool confirms);
    // The time is up: rows are judged by the pairs that they have.
    void end();
    DecisionRules rules_of(const Row& row, bool confirms) const;

    const SessionRules rules_;
    const std::uint64_t end_ns_;
    std::vector<Row> rows_;
    bool out_of_time_ = false;
};

}  // namespace walrus::harness
