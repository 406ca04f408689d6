#include "harness/gate/revisions/accept_commit.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "walrus/base/printable.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

struct WantedAcceptance {
    std::string origin;  // Identifies the gate run.
    std::vector<std::string> lines;
};

Result<WantedAcceptance> read_wanted(const std::string& path, const std::string& reason) {
    const auto text = read_whole_file(path);
    if (!text) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("--accept: {}; pass the --out directory of the failed gate",
                                 text.error().message)};
    }
    WantedAcceptance wanted;
    try {
        const auto document = nlohmann::json::parse(*text);
        wanted.origin = printable(fmt::format("The gate measured {} at {}.",
                                              document.at("head").at("commit").get<std::string>(),
                                              document.at("started_at").get<std::string>()));
        for (const auto& each : document.at("to_accept")) {
            wanted.lines.push_back(
                fmt::format("Perf-Accept: {} {}", printable(each.get<std::string>()), reason));
        }
        if (!document.at("head").at("commit").get<std::string>().empty()) return wanted;
    } catch (const nlohmann::json::exception& error) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("--accept: {} is not a result of this version of the gate; run "
                                 "the gate again ({})",
                                 path, error.what())};
    }
    return Error{Errc::kInvalidArgument,
                 fmt::format("--accept: {} compares paths, for which the gate reads no commit "
                             "message; raise the threshold with --bar 'PATTERN=PERCENT'",
                             path)};
}

}  // namespace

Result<AcceptCommit> commit_acceptance(const Repository& repository, const std::string& result,
                                       const std::string& reason) {
    const std::string one_line = fmt::format("{}", fmt::join(split_words(reason), " "));
    if (one_line.empty())
        return Error{Errc::kInvalidArgument, "--accept: the reason is empty; say why it is slower"};
    std::error_code ignored;
    const std::string path =
        std::filesystem::is_directory(result, ignored) ? result + "/gate.json" : result;
    const auto wanted = read_wanted(path, one_line);
    if (!wanted) return wanted.error();
    if (wanted->lines.empty()) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("--accept: {} has no confirmed regression to accept", path)};
    }
    // Accepted losses add up since the anchor, so a second commit would allow twice the loss.
    const auto earlier =
        repository.log({"-1", "--fixed-strings", "--grep=" + wanted->origin, "HEAD"});
    if (!earlier) return earlier.error();
    if (!earlier->empty()) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("--accept: commit {} already accepts {}; run the gate again",
                                 earlier->front().id, path)};
    }
    const std::string message = fmt::format("Accept a performance regression\n\n{}\n\n{}\n",
                                            wanted->origin, fmt::join(wanted->lines, "\n"));
    const auto committed =
        repository.git({"commit", "--quiet", "--allow-empty", "--only", "--file=-"}, message);
    if (!committed) return committed.error();
    const auto commit = repository.commit("HEAD");
    if (!commit) return commit.error();
    return AcceptCommit{commit->id, wanted->lines};
}

}  // namespace walrus::harness
