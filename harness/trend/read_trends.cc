// Finds bundles and gate results below directories.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <sstream>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/program.h"
#include "harness/report/result_json.h"
#include "harness/trend/trend.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr const char* kResultName = "result.json";
constexpr std::size_t kShortCommitDigits = 12;

// `directory` itself, or what is below it: a bundle holds no other.  Links are not followed, since
// they may lead in a circle.
void find_bundles(const fs::path& directory, std::vector<std::string>& bundles,
                  std::vector<std::string>& gate_files, TrendCollector& collector) {
    std::error_code error;
    if (fs::is_regular_file(directory / kResultName, error)) {
        bundles.push_back(directory.string());
        return;
    }
    if (fs::is_regular_file(directory / "bisect.json", error))
        return collector.leave_out(directory.string(), "the comparisons belong to a bisection");
    std::vector<fs::path> below;
    fs::directory_iterator it(directory, error);
    for (; !error && it != fs::directory_iterator(); it.increment(error)) {
        std::error_code ignored;
        if (it->is_directory(ignored) && !it->is_symlink(ignored)) below.push_back(it->path());
        const std::string name = it->path().filename();
        if (name == "gate.json" || name.ends_with(".gate.json")) gate_files.push_back(it->path());
    }
    if (error) collector.leave_out(directory.string(), error.message());
    std::ranges::sort(below);
    for (const fs::path& next : below) find_bundles(next, bundles, gate_files, collector);
}

// A document of another kind is no damaged one.
std::string why_unreadable(const std::string& text, const Error& error) {
    const auto document = nlohmann::json::parse(text, nullptr, false);
    if (!document.is_object() || !document.contains("schema") ||
        !document.at("schema").is_string() || document.at("schema") == kResultSchema) {
        return error.message;
    }
    return fmt::format("has no results to chart ({})", document.at("schema").get<std::string>());
}

// Returns the first-parent commits of the revision, the oldest first.
Result<std::vector<TrendCommit>> first_parents(const std::string& repository,
                                               const std::string& revision) {
    const auto log =
        run_program({"git", "-C", repository, "log", "--no-show-signature", "--first-parent",
                     "--reverse", "--format=%H %s", "--end-of-options", revision, "--"});
    if (!log) {
        return Error{Errc::kNotFound,
                     fmt::format("--branch: {} is not a commit of the repository in {}; check the "
                                 "name, or pass --repository",
                                 revision, repository)};
    }
    std::vector<TrendCommit> commits;
    std::istringstream lines(*log);
    for (std::string line; std::getline(lines, line);) {
        commits.push_back(
            {line.substr(0, kShortCommitDigits), printable(line.substr(line.find(' ') + 1))});
    }
    return commits;
}

Status add_gate_results(std::vector<std::string> files, const TrendBranch& branch, Trends& trends) {
    std::ranges::sort(files);
    GateTrendCollector collector;
    for (const std::string& file : files) {
        const auto text = read_whole_file(file);
        const std::string problem = text ? collector.add(*text) : text.error().message;
        if (!problem.empty()) trends.left_out.push_back(fmt::format("{}: {}", file, problem));
    }
    if (collector.empty()) return {};
    const bool is_chosen = !branch.revision.empty();
    auto commits = first_parents(branch.repository, is_chosen ? branch.revision : "HEAD");
    if (!commits && is_chosen) return commits.error();
    const bool uses_branch = commits && (is_chosen || collector.has_results_in(*commits));
    trends.gate =
        collector.finish(uses_branch ? *commits : std::vector<TrendCommit>(), trends.left_out);
    return {};
}

}  // namespace

Result<Trends> read_trends(const std::vector<std::string>& directories, const TrendBranch& branch) {
    TrendCollector collector;
    std::vector<std::string> bundles;
    std::vector<std::string> gate_files;
    for (const std::string& directory : directories) {
        std::error_code error;
        if (!fs::is_directory(directory, error)) {
            return Error{Errc::kNotFound, directory + ": no such directory"};
        }
        find_bundles(directory, bundles, gate_files, collector);
    }
    if (bundles.empty() && gate_files.empty()) {
        return Error{
            Errc::kNotFound,
            fmt::format("{}: no bundle found; create one with `walrus-harness run --out DIR ...`, "
                        "or gate two commits with `walrus-harness gate --history DIR ...`",
                        fmt::join(directories, ", "))};
    }
    std::ranges::sort(bundles);
    const auto repeated = std::ranges::unique(bundles);
    bundles.erase(repeated.begin(), repeated.end());
    for (const std::string& bundle : bundles) {
        const auto text = read_whole_file(bundle + "/" + kResultName);
        const auto result = text ? parse_result(*text) : Result<RunResult>(text.error());
        if (result) {
            collector.add(bundle, *result);
        } else {
            collector.leave_out(
                bundle, text ? why_unreadable(*text, result.error()) : result.error().message);
        }
    }
    Trends trends = collector.finish();
    WALRUS_RETURN_IF_ERROR(add_gate_results(std::move(gate_files), branch, trends));
    return trends;
}

}  // namespace walrus::harness
