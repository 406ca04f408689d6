#include "harness/gate/revisions/bisect_run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <csignal>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/gate/gate_words.h"
#include "harness/gate/revisions/bisection.h"
#include "harness/runner/child_process.h"

namespace walrus::harness {
namespace {

// A timed row or a counted cost of one comparison.
struct BisectedRow {
    std::string id;
    std::string name;
    std::optional<Change> change;  // It is empty if the row was not measured.
    std::string text;              // The change, or why there is none.
    double threshold = 0;          // As a loss.
    bool is_regressed = false;
    bool is_cost = false;
    bool is_tail = false;
};

std::vector<BisectedRow> bisected_rows(const GateResult& result) {
    std::vector<BisectedRow> rows;
    for (const GatedRow& row : result.rows) {
        const bool is_measured = row.left_out.empty() && row.failed.empty() &&
                                 (row.outcome.change.pairs > 0 || row.stored);
        rows.push_back(
            {.id = row.id,
             .name = row.name,
             .change = is_measured ? std::optional(row.outcome.change) : std::nullopt,
             .text = is_measured ? change_text(row) : verdict_of(row),
             .threshold = row.bar,
             .is_regressed = is_measured && row.outcome.verdict == GateVerdict::kRegressed,
             .is_tail = row.is_tail});
    }
    for (const CountedProgram& program : result.programs) {
        for (const CountedCost& cost : program.costs) {
            // A cost that fell to zero still needs a finite ratio.
            const double value = 1 / std::max(1 + cost.change.rise, kZeroAmount) - 1;
            rows.push_back({.id = cost.id,
                            .name = cost_title(program, cost),
                            .change = Change{.value = value, .low = value, .high = value},
                            .text = percent(cost.change.rise),
                            .threshold = 1 - 1 / (1 + cost.limit),
                            .is_regressed = cost.regressed(),
                            .is_cost = true});
        }
    }
    return rows;
}

const char* probe_name(Probe probe) {
    return probe == Probe::kGood ? "good" : probe == Probe::kBad ? "bad" : "inconclusive";
}

class BisectRun {
public:
    BisectRun(const GateSubject& subject, const Registry& registry, const GateOptions& options)
        : subject_(subject),
          registry_(registry),
          options_(options),
          repository_(subject.build_options.repository),
          builder_(subject.build_options) {}

    Result<BisectResult> run(const std::string& good, const std::string& bad) {
        const auto range = find_range(good, bad);
        if (!range) return range.error();
        const auto& [oldest, newest] = *range;
        options_.progress(fmt::format("bisect: comparing {} with {}", newest.id, oldest.id));
        result_.comparisons.push_back({.base = oldest, .head = newest});
        auto whole = measure(result_.comparisons.back(), options_);
        if (!whole) return whole.error();
        result_.whole = std::move(*whole);
        if (choose_row()) {
            WALRUS_RETURN_IF_ERROR(search(0));
        } else if (result_.whole.end() == GateEnd::kPassed) {
            result_.end = BisectEnd::kNoRegression;
        }
        if (noted_signal() != 0) result_.end = BisectEnd::kInterrupted;
        WALRUS_RETURN_IF_ERROR(save());
        return std::move(result_);
    }

private:
    // Returns both ends of the range.  The first is an ancestor of the second.
    Result<std::pair<Commit, Commit>> find_range(const std::string& good, const std::string& bad) {
        const auto named = repository_.commit(good);
        const auto newest = named ? repository_.commit(bad) : named;
        if (!newest) return Error{newest.error().code, "--bisect: " + newest.error().message};
        const auto oldest = repository_.merge_base(named->id, newest->id);
        if (!oldest) return oldest.error();
        if (oldest->id == newest->id) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("--bisect: {} has no commit that {} lacks; pass the older, "
                                     "faster commit first",
                                     bad, good)};
        }
        if (oldest->id != named->id) {
            result_.notes.push_back(fmt::format(
                "{} is not an ancestor of {}, so the range starts at their merge base {}", good,
                bad, oldest->id));
        }
        return std::pair(*oldest, *newest);
    }

    Status save() const {
        WALRUS_RETURN_IF_ERROR(make_directories(options_.out));
        return write_whole_file(options_.out + "/bisect.json", bisect_json(result_).dump(1) + "\n");
    }

    // Builds a commit.  A build can take long and does not poll for signals, so they end the
    // process.
    Result<Build> build(const Commit& commit) const {
        options_.progress(commit.id + ": building or locating the programs");
        std::signal(SIGINT, SIG_DFL);
        std::signal(SIGTERM, SIG_DFL);
        auto built = builder_.resolve(commit.id, "");
        note_signals_instead_of_dying();
        return built;
    }

    // Runs the gate for the latest comparison, and sets its directory if both commits build.
    Result<GateResult> measure(BisectComparison& comparison, GateOptions options) const {
        const auto base = build(comparison.base);
        const auto head = base ? build(comparison.head) : base;
        if (!head) return head.error();
        GateSubject subject = subject_;
        subject.base = *base;
        subject.head = *head;
        // An accepted loss is still a loss to find, but an accepted removal is no failure.
        subject.accepted.removals = read_accepted(builder_.messages(*base, *head)).removals;
        options.out =
            fmt::format("{}/{}-{}", options_.out, result_.comparisons.size(), comparison.head.id);
        comparison.directory = options.out;
        // By this file, `history` tells the comparisons of a bisection from other gate results.
        WALRUS_RETURN_IF_ERROR(save());
        return run_gate(subject, registry_, options);
    }

    // Chooses the row to follow.  Returns false if nothing regressed in the whole range.
    bool choose_row() {
        std::vector<BisectedRow> rows = bisected_rows(result_.whole);
        std::erase_if(rows, [](const BisectedRow& row) { return !row.is_regressed; });
        if (rows.empty()) return false;
        // Tail latencies are the noisiest rows, so they come last.
        std::ranges::sort(rows, {}, [](const BisectedRow& row) {
            return std::pair(row.is_tail, row.change->value);
        });
        row_ = rows.front();
        result_.row_id = row_.id;
        result_.row_name = row_.name;
        BisectComparison& whole = result_.comparisons.front();
        whole.change = row_.change;
        whole.change_text = row_.text;
        whole.finding = probe_name(Probe::kBad);
        std::vector<std::string> others;
        for (std::size_t i = 1; i < rows.size(); ++i) others.push_back(rows[i].name);
        if (others.empty()) return true;
        result_.notes.push_back(
            fmt::format("these rows regressed too: {}; to follow one of them, add --exclude {}",
                        fmt::join(others, "; "), row_.id));
        return true;
    }

    // Compares two commits in the followed row, and returns what that says about the loss `total`.
    Probe probe(const Commit& base, const Commit& head, double total) {
        GateOptions options = options_;
        options.focus = GateFocus{.id = row_.id, .threshold = half_loss(total)};
        options.counts = row_.is_cost;
        options.times = !row_.is_cost;
        result_.comparisons.push_back({.base = base, .head = head});
        BisectComparison& comparison = result_.comparisons.back();
        const auto measured = measure(comparison, options);
        Probe probe = Probe::kUntestable;
        if (!measured) {
            options_.progress(measured.error().message);
            comparison.finding = comparison.directory.empty()
                                     ? "skipped: the build fails"
                                     : "skipped: " + measured.error().message;
        } else {
            const std::vector<BisectedRow> rows = bisected_rows(*measured);
            const auto row = std::ranges::find(rows, row_.id, &BisectedRow::id);
            comparison.finding = "skipped: the benchmark has no result";
            if (noted_signal() != 0) {
                comparison.finding = "interrupted";
            } else if (row != rows.end() && row->change) {
                probe = judge_probe(*row->change, total);
                comparison.change = row->change;
                comparison.change_text = row->text;
                comparison.finding = probe_name(probe);
            }
        }
        options_.progress(
            fmt::format("bisect: {} against {}: {}", head.id, base.id, comparison.finding));
        return probe;
    }

    // Finds the cause of the loss that the comparison with the index `whole` has shown.
    Status search(std::size_t whole) {
        const BisectComparison range = result_.comparisons[whole];
        const double total = range.change->value;
        const auto path = repository_.path(range.base, range.head);
        if (!path) return path.error();
        Bisection bisection(path->size() - 1);
        result_.end = BisectEnd::kRange;
        result_.own_comparison.reset();
        for (;;) {
            result_.suspects.assign(
                path->begin() + static_cast<std::ptrdiff_t>(bisection.good() + 1),
                path->begin() + static_cast<std::ptrdiff_t>(bisection.bad() + 1));
            const auto next = bisection.next();
            if (!next || noted_signal() != 0) break;
            options_.progress(fmt::format(
                "bisect: {} commits left in {}..{}, about {} more comparisons",
                result_.suspects.size(), (*path)[bisection.good()].id, (*path)[bisection.bad()].id,
                std::ceil(std::log2(result_.suspects.size())) + 1));
            bisection.record(*next, probe(range.base, (*path)[*next], total));
        }
        if (result_.suspects.size() > 1 || noted_signal() != 0) return {};
        const Commit& parent = (*path)[bisection.good()];
        const Commit& suspect = (*path)[bisection.bad()];
        // One wrong step would blame an innocent commit, so new pairs must confirm the suspect.
        if (path->size() > 2) probe(parent, suspect, total);
        judge_suspect(whole);
        return result_.end == BisectEnd::kFound ? search_merged(parent, suspect) : Status();
    }

    // Judges the only suspect by the latest comparison, which is the one with its parent.
    void judge_suspect(std::size_t whole) {
        const double total = result_.comparisons[whole].change->value;
        result_.own_comparison = result_.comparisons.size() - 1;
        BisectComparison& own = result_.comparisons.back();
        result_.end = BisectEnd::kUnconfirmed;
        if (!own.change) return;
        const double loss = -own.change->value;
        if (own.change->high < 0 && loss > std::min(half_loss(total), row_.threshold)) {
            result_.end = BisectEnd::kFound;
            own.finding = "bad";
            const double other_loss = 1 - (1 + total) / (1 - loss);
            if (other_loss < -row_.threshold) {
                result_.notes.push_back(fmt::format(
                    "{0} lost more than the whole range, so a later commit may have reverted it; "
                    "if so, bisect from that commit to {1}",
                    own.head.id, result_.comparisons[whole].head.id));
            }
            if (other_loss <= row_.threshold) return;
            result_.notes.push_back(fmt::format(
                "{2} explains only a part of the loss; also bisect {0} to {1}, and {2} to {3}",
                result_.comparisons[whole].base.id, own.base.id, own.head.id,
                result_.comparisons[whole].head.id));
            return;
        }
        for (std::size_t i = whole; i < result_.comparisons.size(); ++i) {
            const auto& change = result_.comparisons[i].change;
            if (change && is_partial_loss(*change, total)) result_.end = BisectEnd::kGradual;
        }
    }

    // Continues the search in the branch that brought the loss, if `merge` is a merge commit.
    Status search_merged(const Commit& parent, const Commit& merge) {
        const double total = result_.comparisons.back().change->value;
        bool are_all_good = true;
        for (const std::string& id : merge.parents) {
            if (id == parent.id || noted_signal() != 0) continue;
            const auto tip = repository_.commit(id);
            const auto fork = tip ? repository_.merge_base(parent.id, id) : tip;
            if (fork && fork->id == id) continue;
            const Probe branch = fork ? probe(*fork, *tip, total) : Probe::kUntestable;
            are_all_good = are_all_good && branch == Probe::kGood;
            if (branch != Probe::kBad) continue;
            result_.notes.push_back(
                fmt::format("the loss came in with the merge {} ({})", merge.id, merge.subject));
            return search(result_.comparisons.size() - 1);
        }
        if (merge.parents.size() < 2 || noted_signal() != 0) return {};
        result_.notes.emplace_back(
            are_all_good
                ? "the merged branch alone is not slower, so the loss comes from combining "
                  "the branches"
                : "the merged branch could not be judged alone, so the cause may be one "
                  "of its commits");
        return {};
    }

    const GateSubject& subject_;
    const Registry& registry_;
    const GateOptions& options_;
    const Repository repository_;
    const Builder builder_;
    BisectedRow row_;  // The followed row, as measured on the whole range.
    BisectResult result_;
};

}  // namespace

Result<BisectResult> run_bisect(const std::string& good, const std::string& bad,
                                const GateSubject& subject, const Registry& registry,
                                const GateOptions& options) {
    return BisectRun(subject, registry, options).run(good, bad);
}

}  // namespace walrus::harness
