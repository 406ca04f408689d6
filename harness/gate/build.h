// The two sides of a gate: programs that lie somewhere, or are built from a commit.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "walrus/base/result.h"

namespace walrus::harness {

struct Build {
    std::string typed;   // "main", "old/build": as the user has it.
    std::string commit;  // Twelve digits; "" where the programs were there.
    std::string place;   // Absolute; what "{side}" stands for in a scenario's settings.
    // Paths; "" where there is none.
    std::string walrusd = {};
    std::string engine_load = {};
    std::string folder = {};    // The directory in the cache, if the gate built the commit.
    std::string file_use = {};  // The saved FileUse of the user's build command, if there is one.
    std::map<std::string, std::string> variables = {};  // See side_variables().
};

// The programs of a folder (a build folder, an installation) or one program by itself.  kNotFound:
// there is no such path.
Result<Build> find_build(const std::string& typed);

struct BuildOptions {
    std::string repository = ".";
    std::string cache;  // Directory; made.
    // What builds the commit, run by sh in its source folder; "": Walrus's own programs.
    std::string command = {};
    std::map<std::string, std::string> toolchain = {};  // See toolchain_variables().
};

// Builds commits, each once: programs are kept in the cache by commit, toolchain and flags. Sources
// and build folders of both sides have paths of equal length, since that can move code and data.
// Used by one thread; two programs may share a cache.
class Builder {
public:
    explicit Builder(BuildOptions options) : options_(std::move(options)) {}

    // kNotFound: no such commit; kIo: it does not build, with the last lines and the log's place.
    Result<Build> build(const std::string& revision) const;
    // kNotFound: neither a path nor a commit.  Builds nothing.
    Status check(const std::string& typed) const;
    // Builds the commit `typed`, or else finds the programs at that path.
    Result<Build> resolve(const std::string& typed, const std::string& other) const;
    // The messages of the commits that head has and base has not; "" without commits.
    std::string messages(const Build& base, const Build& head) const;

private:
    // Returns true if `typed` names a commit, given that the other side is `other`.  A commit hides
    // a path of the same name, unless both sides are paths and there is no build command.
    bool is_commit(const std::string& typed, const std::string& other) const;
    Result<std::string> recipe() const;
    // Checks the commit out into `folder`, and builds it there.  The user's command is observed.
    Status run_build(const std::string& commit, const std::string& folder) const;

    const BuildOptions options_;
};

// Source of the program that loads an engine (compare/walrus/load).
std::string_view engine_load_source();

}  // namespace walrus::harness
