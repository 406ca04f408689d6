// `gate --bisect`: finds the commit between two revisions that caused a regression.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "harness/gate/gate_run.h"
#include "harness/gate/revisions/repository.h"

namespace walrus::harness {

inline constexpr const char* kBisectSchema = "walrus.bisect/v1";

struct BisectComparison {
    Commit base;
    Commit head;
    std::string directory = {};         // It has the gate's result.  It is "" if a build failed.
    std::optional<Change> change = {};  // Of the followed row, if that was measured.
    std::string change_text = {};
    std::string finding = {};  // For example "good", "bad" or "skipped: it does not build".
};

enum class BisectEnd {
    kFound,         // The only suspect is slower than its parent.
    kGradual,       // Several commits share the loss, which passes its half at the only suspect.
    kRange,         // The suspects could not be told apart.
    kUnconfirmed,   // The only suspect was not shown to be slower than its parent.
    kNoRegression,  // The gate passes on the whole range.
    kUndecided,     // The gate neither passes nor confirms a regression on the whole range.
    kInterrupted,
};

struct BisectResult {
    BisectEnd end = BisectEnd::kUndecided;
    // The gate's result for the whole range.
    GateResult whole;
    // The row or cost with the largest regression, which the bisection follows.
    std::string row_id;
    std::string row_name;
    std::vector<Commit> suspects;  // The oldest first.
    std::vector<BisectComparison> comparisons;
    // The index of the comparison of the only suspect with its parent.
    std::optional<std::size_t> own_comparison;
    std::vector<std::string> notes;
};

// Bisects the revisions `good` to `bad` with the scenario or the commands of `subject`, whose
// builds are ignored.  Commits are built in the cache, so the user's checkout does not change.
// Writes bisect.json and a directory for each comparison into `options.out`.  Fails with kIo if an
// end of the range does not build, and otherwise if the range is invalid.
Result<BisectResult> run_bisect(const std::string& good, const std::string& bad,
                                const GateSubject& subject, const Registry& registry,
                                const GateOptions& options);

std::string bisect_text(const BisectResult& result);
nlohmann::json bisect_json(const BisectResult& result);

}  // namespace walrus::harness
