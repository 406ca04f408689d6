#include "harness/gate/command/stored_results.h"

#include <sys/stat.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <utility>

#include "harness/driver/command_template.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/shipped_files.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

bool is_older_copy(const std::filesystem::path& file, const RepeatedRun& runs) {
    struct stat status {};
    if (::stat(file.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return false;
    const std::int64_t modified_ms =
        status.st_mtim.tv_sec * 1000 + status.st_mtim.tv_nsec / 1'000'000;
    return std::cmp_equal(status.st_size, runs.output.size()) &&
           std::cmp_less_equal(modified_ms, runs.started_at_ms) &&
           read_whole_file(file).value_or("") == runs.output;
}

// Returns true if the output is the content of a file that the command names or the build has.
bool copies_a_file(const BenchmarkCommand& command, const Build& build, const RepeatedRun& runs) {
    const auto arguments = expand_command(command.text, {{"side", build.place}, {"result", ""}});
    for (const std::string& argument : arguments.value_or(std::vector<std::string>())) {
        if (is_older_copy(argument, runs)) return true;
        // The argument can be the script of a shell.
        for (const std::string& word : split_words(argument))
            if (is_older_copy(word, runs)) return true;
    }
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator entry(
             build.place, std::filesystem::directory_options::skip_permission_denied, error);
         !error && entry != decltype(entry)(); entry.increment(error)) {
        if (is_older_copy(entry->path(), runs)) return true;
    }
    return false;
}

}  // namespace

bool is_stored_output(const BenchmarkCommand& command, const Build& build,
                      const RepeatedRun& runs) {
    if (command.format == OutputFormat::kTime) return false;
    const auto is_same = [](const auto& first, const auto& second) {
        const bool is_judged = first.second.unjudged.empty();
        return first.first == second.first &&
               (!is_judged || (first.second.value == second.second.value &&
                               first.second.spread == second.second.spread));
    };
    if (!std::ranges::equal(runs.first, runs.second, is_same)) return false;
    const auto varies = [](const auto& entry) {
        constexpr double kRoundingError = 1e-9;
        return entry.second.unjudged.empty() && entry.second.spread.relative > kRoundingError;
    };
    if (std::ranges::any_of(runs.second, varies)) return true;
    // A file that is no program holds a tool's results, which may be compressed or filtered.  With
    // the generic format, it may instead be an artifact whose size the command measures.
    std::error_code error;
    if (command.format != OutputFormat::kJson && !is_program(build.place) &&
        std::filesystem::is_regular_file(build.place, error)) {
        return true;
    }
    return copies_a_file(command, build, runs);
}

void judge_stored_figures(const BenchmarkFigure& base, const BenchmarkFigure& head,
                          const DecisionRules& rules, GatedRow& row) {
    row.stored = StoredFigures{.base = base.value,
                               .head = head.value,
                               .base_samples = base.spread.samples,
                               .head_samples = head.spread.samples};
    const double change = std::log(head.value / base.value);
    const bool has_samples = base.spread.is_known() && head.spread.is_known();
    const auto margin = [&](double level) {
        return has_samples ? welch_margin(base.spread, head.spread, level) : 0;
    };
    const double interval = margin(kIntervalTail);
    row.has_interval = interval > 0;
    row.outcome = {};
    row.outcome.change = {.value = std::expm1(change),
                          .low = std::expm1(change - interval),
                          .high = std::expm1(change + interval)};
    const double bar = std::log(1 - row.bar);
    if (!has_samples && !(base.is_exact && head.is_exact)) {
        row.outcome.why =
            "a stored result has only one sample, so its noise is unknown; store repetitions, or "
            "let --run run the benchmark";
    } else if (change + margin(rules.alarm_level) < bar) {
        row.outcome.verdict = GateVerdict::kRegressed;
    } else if (change - margin(rules.alarm_level) > -bar) {
        row.outcome.verdict = GateVerdict::kImproved;
    } else if (change - margin(rules.miss_level) > bar) {
        row.outcome.verdict = GateVerdict::kNoRegression;
    } else {
        row.outcome.why = "the stored samples are too few or too noisy; store more repetitions";
    }
}

}  // namespace walrus::harness
