// The results of many gate runs, in the order of the user's commits.  This code is pure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "harness/stats/ratio_chain.h"

namespace walrus::harness {

struct TrendCommit {
    std::string id;       // Twelve digits.
    std::string subject;  // It is empty if the repository is not at hand.
};

struct GateTrendRow {
    std::string id;
    std::string name;
    std::string workload;
    // The row is an amount such as memory, so the chain's ratios are those of the amount.
    // Otherwise they are ratios of speed.
    bool lower_is_better = false;
    std::string latest;  // The head's figure in the newest result, which depends on its host.
    RatioChain chain;    // Its positions are indexes into GateTrends::commits.

    bool is_loss(const ChainChange& change) const {
        return (change.log_ratio > 0) == lower_is_better;
    }
};

struct GateTrends {
    std::size_t results = 0;
    // The commits come from Git, and include those without a result.
    bool has_all_commits = false;
    std::vector<TrendCommit> commits;  // Bases from other branches, and then the oldest commit.
    std::vector<GateTrendRow> rows;    // The rows with a change come first.

    const TrendCommit& commit_at(const GateTrendRow& row, std::size_t point) const {
        return commits[row.chain.points[point].position];
    }
};

// Collects gate results one by one, and keeps a few numbers of each row.
class GateTrendCollector {
public:
    // Adds the text of a gate.json or of a file in a gate's history.  A result that is in both
    // counts once.  Returns why the result is unusable, or "".
    std::string add(const std::string& text);
    bool empty() const { return runs_.empty(); }
    // Returns true if a result has its head in `branch`.
    bool has_results_in(const std::vector<TrendCommit>& branch) const;

    // `branch` has a branch's first-parent commits, the oldest first.  Results of other commits are
    // left out, and are counted in `left_out`.  If `branch` is empty, the results give the order.
    GateTrends finish(const std::vector<TrendCommit>& branch, std::vector<std::string>& left_out);

private:
    struct Figure {
        std::size_t row = 0;  // An index into `rows_`.
        MeasuredRatio ratio;
        double min_effect = 0;  // It is 0 if an accepted regression hides the threshold.
        std::string shown;
    };
    struct Comparison {
        std::string base;
        std::vector<Figure> figures;
    };
    struct Run {
        std::string head;
        std::vector<Comparison> comparisons;  // With the base, and with the anchor.
    };
    class Reader;

    // Returns the commits in an order in which each head follows its bases.
    std::vector<TrendCommit> order_by_results() const;

    std::map<std::string, Run> runs_;  // By a key that starts with the time.
    std::vector<GateTrendRow> rows_;
    std::map<std::pair<std::string, std::string>, std::size_t> row_indexes_;  // By id and workload.
};

}  // namespace walrus::harness
