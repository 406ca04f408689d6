#include "harness/gate/revisions/repository.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <sstream>

#include "harness/driver/program.h"
#include "walrus/base/printable.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::size_t kCommitDigits = 12;

}  // namespace

Result<std::string> Repository::git(std::vector<std::string> arguments,
                                    const std::string& input) const {
    arguments.insert(arguments.begin(), {"git", "-C", directory_});
    return run_program(arguments, input);
}

Result<std::vector<Commit>> Repository::log(std::vector<std::string> arguments) const {
    arguments.insert(arguments.begin(), {"log", "--no-show-signature", "--format=%H %P%n%s"});
    arguments.emplace_back("--");
    const auto output = git(std::move(arguments));
    if (!output) return output.error();
    std::vector<Commit> commits;
    std::istringstream lines(*output);
    for (std::string line, subject; std::getline(lines, line) && std::getline(lines, subject);) {
        std::vector<std::string> ids = split_words(line);
        if (ids.empty()) continue;
        for (std::string& id : ids) id.resize(kCommitDigits);
        commits.push_back({ids.front(), printable(subject), {ids.begin() + 1, ids.end()}});
    }
    return commits;
}

Result<Commit> Repository::commit(const std::string& revision) const {
    const auto found = log({"-1", "--end-of-options", revision + "^{commit}"});
    if (found && !found->empty()) return found->front();
    return Error{Errc::kNotFound,
                 fmt::format("{} is not a commit of the repository in {}; check the name, and "
                             "fetch the full history with its tags",
                             revision, directory_)};
}

Result<Commit> Repository::merge_base(const std::string& one, const std::string& other) const {
    const auto id = git({"merge-base", one, other});
    if (id) return commit(id->substr(0, kCommitDigits));
    return Error{Errc::kNotFound,
                 fmt::format("{} and {} have no common ancestor; if the clone is shallow, run: git "
                             "fetch --unshallow",
                             one, other)};
}

Result<std::vector<Commit>> Repository::path(const Commit& oldest, const Commit& newest) const {
    const auto between = log({"--ancestry-path", oldest.id + ".." + newest.id});
    if (!between) return between.error();
    std::map<std::string, const Commit*> by_id = {{oldest.id, &oldest}};
    for (const Commit& each : *between) by_id[each.id] = &each;
    std::vector<Commit> commits = {newest};
    while (commits.back().id != oldest.id) {
        const std::vector<std::string>& parents = commits.back().parents;
        const auto parent = std::ranges::find_if(
            parents, [&](const std::string& id) { return by_id.contains(id); });
        if (parent == parents.end()) {
            return Error{Errc::kNotFound,
                         fmt::format("{} is not an ancestor of {}", oldest.id, newest.id)};
        }
        commits.push_back(*by_id.at(*parent));
    }
    std::ranges::reverse(commits);
    return commits;
}

bool Repository::is_shallow() const {
    return git({"rev-parse", "--is-shallow-repository"}).value_or("").starts_with("true");
}

}  // namespace walrus::harness
