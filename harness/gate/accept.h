// Perf-Accept: how a commit says that a loss is the price of something.
//
//   Perf-Accept: ROW PERCENT REASON      e.g.  Perf-Accept: engine-disk-1-writer 12% checksums
//
// The row may lose up to so much, in the range of commits that is judged; more still fails.
// The word "removed" in place of PERCENT allows the head to lack the benchmark.
// Against the anchor (revisions/anchor.h), all lines of a row and its threshold add up.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::harness {

struct Accepted {
    std::string row;   // As as_file_name() writes it.
    double share = 0;  // 0.12 for 12 %.
    std::string reason;
    // The shares of all lines that add up.  It is empty unless accumulated() has set it.
    std::vector<double> steps = {};
};

struct AcceptedLosses {
    std::vector<Accepted> rows;
    std::vector<Accepted> removals;
    std::vector<std::string> problems;  // Lines that say nothing, and why.

    // The largest of the row; null: none.
    const Accepted* find(std::string_view row) const;
    // Returns the line that accepts the removal of the row, or null.
    const Accepted* find_removal(std::string_view row) const;
};

// "12%", "12.5%", "12" as a share; 0: none of these.
double parse_share(std::string_view text);

// Of the messages of commits, one after the other.
AcceptedLosses read_accepted(std::string_view messages);

// Returns the losses as they apply against the anchor, with one entry for all lines of a row.
AcceptedLosses accumulated(const AcceptedLosses& losses);
// Returns what is accepted for a metric, given its own lines and those of its whole benchmark.
std::optional<Accepted> with_benchmark(std::optional<Accepted> own,
                                       const std::optional<Accepted>& benchmark);
// Returns `threshold` raised by the accepted regression.  With `is_rise` the shares are rises of an
// amount, and otherwise losses.  Sets the share of an accumulated entry to the total of its steps.
double raise_threshold(double threshold, Accepted& accepted, bool is_rise);

}  // namespace walrus::harness
