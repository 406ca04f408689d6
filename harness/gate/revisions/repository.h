// Reads the commit graph of the user's Git repository.  Commit ids have twelve digits, as in Build.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

struct Commit {
    std::string id;
    std::string subject;  // Safe to print.
    std::vector<std::string> parents;
};

// Every function fails with Git's own message if Git fails.
class Repository {
public:
    explicit Repository(std::string directory) : directory_(std::move(directory)) {}

    // Runs a Git subcommand in the repository, and returns its standard output.
    Result<std::string> git(std::vector<std::string> arguments,
                            const std::string& input = "") const;
    // Returns the commits that `git log` lists for the arguments.
    Result<std::vector<Commit>> log(std::vector<std::string> arguments) const;
    // Fails with kNotFound if the revision is no commit.
    Result<Commit> commit(const std::string& revision) const;
    // Returns the newest common ancestor.  Fails with kNotFound if there is none.
    Result<Commit> merge_base(const std::string& one, const std::string& other) const;
    // Returns the commits from `oldest` to its descendant `newest`, including both.  Each is a
    // parent of the next one, and is its first parent wherever that leads to `oldest`.
    Result<std::vector<Commit>> path(const Commit& oldest, const Commit& newest) const;
    bool is_shallow() const;

private:
    const std::string directory_;
};

}  // namespace walrus::harness
