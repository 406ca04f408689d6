#include "harness/cli/history_command.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/trend/trend.h"
#include "harness/trend/trend_text.h"

namespace walrus::harness {
namespace {

constexpr const char* kHistoryExamples = R"(
Examples:
  walrus-harness history bundles                     print the latest results; write history.html
  walrus-harness history build/gate-cache/history    find steps and drift in the gate's results
  walrus-harness history --out nightly.html bundles results/reference
  walrus-harness -o json history bundles             every point and every change

Rows are joined when their workload, durability class and machine are the same.
Gate results are joined by their ratios, so they can come from different machines.

Exit codes: 0 ok (skipped bundles are listed), 1 no bundle could be read or no page written,
2 no such directory, or no bundle in it.)";

constexpr const char* kUsualPage = "history.html";
constexpr std::size_t kNamedAtMost = 10;  // The page names all.

void complain_about_left_out(const std::vector<std::string>& left_out) {
    for (std::size_t i = 0; i < left_out.size() && i < kNamedAtMost; ++i) {
        fmt::print(stderr, "left out: {}\n", left_out[i]);
    }
    if (left_out.size() > kNamedAtMost) {
        fmt::print(stderr, "left out: {} more; the page lists all of them\n",
                   left_out.size() - kNamedAtMost);
    }
}

}  // namespace

struct HistoryCommand::Arguments {
    std::vector<std::string> directories;
    std::string out;
    TrendBranch branch;
};

HistoryCommand::HistoryCommand(CLI::App& app) : arguments_(std::make_unique<Arguments>()) {
    Arguments& a = *arguments_;
    CLI::App* history =
        app.add_subcommand("history", "Chart the results of many runs over time and mark changes");
    history->footer(kHistoryExamples);
    history
        ->add_option("directory", a.directories,
                     "Directories to search for bundles and gate results, recursively")
        ->required();
    history->add_option("--out", a.out,
                        "HTML file to write (default: history.html; with -o json: none)");
    history->add_option("--branch", a.branch.revision,
                        "Show the gate results of this branch's first-parent commits (default: "
                        "HEAD, or all results if HEAD has none)");
    history->add_option("--repository", a.branch.repository,
                        "Git repository that gives the order of gate results (default: the "
                        "current directory)");
}

HistoryCommand::~HistoryCommand() = default;

ExitCode HistoryCommand::run(Output output) const {
    const Arguments& a = *arguments_;
    const auto trends = read_trends(a.directories, a.branch);
    if (!trends) {
        complain(trends.error());
        return ExitCode::kUsage;
    }
    complain_about_left_out(trends->left_out);
    const std::string page = a.out.empty() && output == Output::kText ? kUsualPage : a.out;
    const Status written =
        page.empty() ? Status() : write_whole_file(page, render_trends_page(*trends));
    if (output == Output::kJson) {
        fmt::print("{}\n", trends_json(*trends).dump(1));
    } else {
        fmt::print("{}", render_trends(*trends));
        if (written) fmt::print("\npage: {}\n", page);
    }
    if (!written) complain(written.error());
    const bool has_results = !trends->runs.empty() || !trends->gate.rows.empty();
    return written && has_results ? ExitCode::kOk : ExitCode::kFailure;
}

}  // namespace walrus::harness
