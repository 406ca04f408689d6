#include "harness/gate/sides/side_audit.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "harness/gate/sides/file_origin.h"
#include "harness/gate/sides/side_trees.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

// Unrelated files below this size are often equal.
constexpr std::int64_t kDistinctiveBytes = 256;

constexpr const char* kUseOwnFile =
    "make the command load this file from {side}, for example with PYTHONPATH={side}/src, or let "
    "--build create a virtual environment or node_modules in its own directory";
constexpr const char* kUseOwnPrefix =
    "let --build write and install below its own directory, for example with GOBIN=$PWD/bin or "
    "-Dmaven.repo.local=$PWD/.m2, and use that copy through {side}";

struct AuditedSide {
    const char* name;
    const ObservedSide& observed;
    const AuditedSide* other = nullptr;
    std::map<std::string, std::string> pins = {};
    bool ran_change = false;        // Its run read a file of its own in which the sides differ.
    bool ran_changed_code = false;  // Such a file was code.
    bool skipped_source = false;    // Neither step read one of the changed sources.
    bool missed_change = false;     // It read no changed source, or fewer than the other side.

    const std::string& root() const {
        return observed.folder.empty() ? observed.place : observed.folder;
    }
    std::string path_of(const std::string& relative) const {
        return path_in_side(observed.place, relative);
    }
    bool has_read(const std::string& relative) const {
        const std::string path = path_of(relative);
        return observed.run.files.contains(path) ||
               (observed.build && observed.build->files.contains(path));
    }
};

// A file outside a side that one step of the side read.
struct Access {
    const AuditedSide& side;
    const FileUse& step;
    const std::string& path;
    const FileState& state;

    bool is_run() const { return &step == &side.observed.run; }
    bool is_shared() const { return is_run() && side.other->observed.run.files.contains(path); }
    bool also_read_own(const std::string& relative) const {
        std::error_code error;
        return step.files.contains(fs::weakly_canonical(side.path_of(relative), error));
    }
};

// What is wrong with a file, and what the user can do.
struct Objection {
    std::string cause;
    const char* remedy;
};
using Ruling = std::optional<Objection>;

// Returns true for the bookkeeping of a tool, such as ~/.npm/_cacache or Maven's metadata.
bool is_bookkeeping(const std::string& path) {
    return path.find("/.") != path.npos || path.find("cache/") != path.npos ||
           path.find("/maven-metadata") != path.npos || path.ends_with(".repositories") ||
           path.ends_with(".sha1") || path.ends_with("/resolver-status.properties") ||
           path.starts_with("/run/");
}

// Returns the existing paths that occur in a command.
std::set<std::string> paths_in(const std::string& command) {
    std::set<std::string> paths;
    for (std::size_t begin = 0, end = 0; end != command.npos; begin = end + 1) {
        end = command.find_first_of(" \n'\":=,;<*", begin);
        std::error_code error;
        const fs::path path = fs::canonical(command.substr(begin, end - begin), error);
        if (!error) paths.insert(path);
    }
    return paths;
}

// Returns true if the side's file `relative` is the source of the installed `file`.
bool is_source_of(const AuditedSide& side, const std::string& relative, const PackageFile& file) {
    const std::string inner = file.is_node ? file.relative.substr(file.package.size())
                                           : fmt::format("/{}", file.relative);
    const std::string path = side.path_of(relative);
    if (!path.ends_with(inner)) return false;
    const std::string directory = path.substr(0, path.size() - inner.size());
    if (!file.is_node) return !state_of(directory + "/__init__.py");
    const auto project = nlohmann::json::parse(
        read_whole_file(directory + "/package.json").value_or(""), nullptr, false);
    return project.contains("name") && project["name"] == file.package;
}

// Returns true if programs import the two sources, which have one file name, by the same name.
bool is_same_module(const std::string& path, const std::string& own) {
    const auto in_package = [](const fs::path& file) {
        return file.stem() == "index" || state_of(file.parent_path() / "__init__.py").has_value();
    };
    // A downloaded Node package is identified by its name, not by the names of its files.
    if (const auto package = package_file(path); package && package->is_node) return false;
    fs::path one = path;
    fs::path other = own;
    while (in_package(one) || in_package(other)) {
        one = one.parent_path();
        other = other.parent_path();
        if (one.filename() != other.filename() || !one.has_relative_path()) return false;
    }
    return true;
}

// Returns the name that a jar has for the class of a source, or "" for other languages.
std::string class_of(const std::string& relative) {
    const std::string path = fs::path("/" + relative).replace_extension(".class");
    if (!relative.ends_with(".java") && !relative.ends_with(".kt") && !relative.ends_with(".scala"))
        return "";
    for (const std::string_view root : {"/java/", "/kotlin/", "/scala/", "/src/"}) {
        if (const std::size_t at = path.find(root); at != path.npos)
            return path.substr(at + root.size());
    }
    return path.substr(1);
}

class Audit {
public:
    explicit Audit(const AuditInput& input)
        : input_(input),
          trees_(input.base.place, input.head.place, input.cache),
          named_(paths_in(input.command)),
          sides_{AuditedSide{"base", input.base}, AuditedSide{"head", input.head}} {
        sides_[0].other = &sides_[1];
        sides_[1].other = &sides_[0];
        for (AuditedSide& side : sides_) summarise(side);
        saw_change_ = sides_[0].ran_change || sides_[1].ran_change ||
                      (has_private_binary(sides_[0]) && has_private_binary(sides_[1]));
    }

    AuditResult run() {
        for (const bool of_run : {true, false}) {
            for (const AuditedSide& side : sides_) {
                if (!of_run && !side.observed.build) continue;
                std::string wrong =
                    check_step(side, of_run ? side.observed.run : *side.observed.build);
                if (!wrong.empty()) return {.wrong_file = std::move(wrong)};
            }
        }
        for (const AuditedSide& side : sides_) {
            if (std::string doubt = doubt_about(side); !doubt.empty())
                return {.doubt = std::move(doubt)};
        }
        return {.used_same_files = !saw_change_};
    }

private:
    // Returns true if the file belongs to the side.  One side may lie within the other.
    static bool owns(const AuditedSide& side, const std::string& path) {
        const std::string& other = side.other->root();
        return is_within(path, side.root()) &&
               !(is_within(path, other) && is_within(other, side.root()));
    }

    // Determines which of the differences between the sides this side has read.
    void summarise(AuditedSide& side) {
        side.pins = pinned_packages(side.observed.place);
        const FileUse& run = side.observed.run;
        for (const auto& [path, state] : run.files) {
            if (!owns(side, path) || side.other->observed.run.files.contains(path)) continue;
            if (run.period.changed(state) && !run.executed.contains(path)) continue;
            if (!trees_.differ_in(fs::path(path).lexically_relative(side.observed.place))) continue;
            // Git's link from a worktree to its repository differs in any two worktrees.
            if (path.ends_with("/.git")) continue;
            side.ran_change = true;
            side.ran_changed_code = side.ran_changed_code || is_code(path);
        }
        bool has_read_any = false;
        for (const std::string& relative : trees_.changed_sources()) {
            const bool has_read = side.has_read(relative);
            has_read_any = has_read_any || has_read;
            if (!has_read) side.skipped_source = true;
            if (!has_read && side.other->has_read(relative)) side.missed_change = true;
        }
        if (!has_read_any) side.missed_change = true;
    }

    // Returns true if only this side ran some binary outside its tree, as the outputs of Bazel are.
    static bool has_private_binary(const AuditedSide& side) {
        return std::ranges::any_of(side.observed.run.files, [&](const auto& file) {
            return !owns(side, file.first) && !is_of_system(file.first) &&
                   !side.other->observed.run.files.contains(file.first) && is_binary(file.first);
        });
    }

    // Returns the message about the first wrong file of a step, or "".
    std::string check_step(const AuditedSide& side, const FileUse& step) {
        for (const auto& [path, state] : step.files) {
            if (path == input_.harness || step.period.changed(state)) continue;
            const Access access{side, step, path, state};
            const Ruling ruling = owns(side, path) ? check_fetched(access) : check(access);
            if (!ruling) continue;
            return fmt::format("the {}{} used {}, which {}; {}",
                               access.is_run() ? "" : "build of the ", side.name, path,
                               ruling->cause, ruling->remedy);
        }
        return "";
    }

    // Applies all rules to one file.
    Ruling check(const Access& access) {
        const AuditedSide& other = *access.side.other;
        const std::string built = built_tree_of(access.path);
        const bool is_of_other = owns(other, access.path);
        const std::string owner = is_of_other      ? fmt::format("the {}", other.name)
                                  : !built.empty() ? "the build of another commit"
                                                   : "your checkout";
        if (!built.empty() && access.is_run()) return Objection{"belongs to " + owner, kUseOwnFile};
        const std::string& tree = is_of_other      ? other.observed.place
                                  : !built.empty() ? built
                                                   : input_.checkout;
        if (is_within(access.path, tree)) {
            const std::string relative = fs::path(access.path).lexically_relative(tree);
            const bool has_own = state_of(access.side.path_of(relative)).has_value();
            // A directory that the user supplied as a side may also hold tools and inputs.
            if (trees_.differ_in(relative) && (has_own || !is_of_other || !built.empty()))
                return check_changed_file(access, relative, owner);
            if (has_own) return std::nullopt;
            if (is_foreign_product(access, tree))
                return Objection{"is code that only " + owner + " has", kUseOwnFile};
        }
        if (Ruling ruling = check_writer(access)) return ruling;
        if (Ruling ruling = check_pinned_version(access)) return ruling;
        // A build may use an installed copy of the project as a tool, if it compiles the change.
        if (!access.is_run() && !access.side.missed_change) return std::nullopt;
        if (state_of(access.path) != access.state) return std::nullopt;
        if (Ruling ruling = check_copy(access)) return ruling;
        if (access.is_shared() && !is_of_interpreter(access.path) &&
            !origins_.is_dependency(access.path)) {
            const std::string own = changed_module_like(access.path, access.side);
            if (!own.empty() && !access.also_read_own(own))
                return Objection{"is another version of its own " + own, kUseOwnFile};
        }
        return check_compiled_from(access);
    }

    // Checks whether the build put another version of a changed module into the side, as a clone or
    // the download of a release does.
    Ruling check_fetched(const Access& access) {
        const ObservedSide& side = access.side.observed;
        if (!access.is_run() || !side.build || !side.build->period.changed(access.state) ||
            trees_.differ_in(fs::path(access.path).lexically_relative(side.place)))
            return std::nullopt;
        const std::string own = changed_module_like(access.path, access.side);
        if (own.empty() || access.side.has_read(own)) return std::nullopt;
        return Objection{"is another version of its own " + own, kUseOwnFile};
    }

    // Returns the changed source that programs import by the same name as `path`, if the side's
    // version of that source has other content.  Otherwise returns "".
    std::string changed_module_like(const std::string& path, const AuditedSide& side) {
        if (!is_source(path)) return "";
        for (const std::string& relative : trees_.changed_with_name_of(path)) {
            const std::string own = side.path_of(relative);
            if (is_same_module(path, own) && !have_same_content(path, own)) return relative;
        }
        return "";
    }

    // Returns the source directory of the cached build that contains `path`, or "".
    std::string built_tree_of(const std::string& path) const {
        if (!is_within(path, input_.cache)) return "";
        const std::string folder = path.substr(0, path.find('/', input_.cache.size() + 1));
        return state_of(folder + "/build.log") ? folder + "/source" : "";
    }

    // Checks a file of another tree whose counterparts differ between the sides.
    Ruling check_changed_file(const Access& access, const std::string& relative,
                              const std::string& owner) const {
        if (relative == ".git" || fs::path(relative).filename() == ".gitignore")
            return std::nullopt;
        const bool is_data = !is_code(access.path);
        // Tools look for files such as Cargo.toml in all parent directories.
        if (is_data && access.also_read_own(relative)) return std::nullopt;
        // The command can give the same input, or the same benchmark script, to different code.
        if (access.is_run() && named_.contains(access.path) && !is_binary(access.path) &&
            access.side.ran_changed_code)
            return std::nullopt;
        const bool is_above = is_data && is_within(access.side.root(), input_.checkout) &&
                              !named_.contains(access.path);
        return Objection{
            fmt::format("belongs to {}, although base and head differ in {}", owner, relative),
            !is_above ? kUseOwnFile
                      : "make the command read this file from {side}; if a tool finds it in a "
                        "parent directory, run the tool in {side} and pass a --cache outside the "
                        "checkout"};
    }

    // Returns true for code that only `tree` has, if it may be built from the changed sources.
    bool is_foreign_product(const Access& access, const std::string& tree) {
        if (!access.is_shared() || !is_code(access.path) || is_tooling(tree, access.path) ||
            origins_.is_dependency(access.path))
            return false;
        const bool is_named = std::ranges::any_of(named_, [&](const std::string& named) {
            return is_within(access.path, named) && !is_within(tree, named);
        });
        if (!is_binary(access.path)) return !saw_change_ && !is_named;
        return !saw_change_ || (!is_named && access.side.skipped_source);
    }

    // Checks whether another step of a gate has written the file.
    Ruling check_writer(const Access& access) {
        const AuditedSide& side = access.side;
        const std::optional<FileUse>& build = side.observed.build;
        if (build && build->period.changed(access.state)) return std::nullopt;
        const auto produced = [&](const Period& period) { return period.produced(access.state); };
        const bool by_earlier_step = std::ranges::any_of(input_.earlier_steps, produced);
        if (!by_earlier_step && !produced(input_.measuring)) return std::nullopt;
        if (origins_.is_dependency(access.path)) return std::nullopt;
        const char* remedy = package_file(access.path) ? kUseOwnFile : kUseOwnPrefix;
        const bool is_data = !is_code(access.path);
        if (is_data && (!by_earlier_step || is_bookkeeping(access.path))) return std::nullopt;
        const std::optional<FileUse>& other_build = side.other->observed.build;
        const std::string writer = other_build && produced(other_build->period)
                                       ? fmt::format("the build of the {}", side.other->name)
                                   : by_earlier_step ? "an earlier run of the gate"
                                                     : "another run of the command";
        if (access.is_run() && by_earlier_step && build &&
            access.state.changed_ns > build->period.end_ns)
            return Objection{fmt::format("{} wrote afterwards", writer), remedy};
        // A file that is written once is a dependency, unless it let the side skip the change.
        const bool is_stale =
            access.is_run()
                ? access.is_shared() && (!saw_change_ || (!is_data && side.missed_change))
                : side.missed_change && side.skipped_source && is_binary(access.path);
        if (!is_stale) return std::nullopt;
        return Objection{fmt::format("{} left behind", writer), remedy};
    }

    // Checks that a shared package is not one whose version the change replaces.
    static Ruling check_pinned_version(const Access& access) {
        const auto file = package_file(access.path);
        if (!file || !access.is_shared()) return std::nullopt;
        const auto own = access.side.pins.find(file->package);
        const auto other = access.side.other->pins.find(file->package);
        if (own == access.side.pins.end() || other == access.side.other->pins.end() ||
            own->second == other->second)
            return std::nullopt;
        return Objection{fmt::format("both sides share, although they require the versions {} and "
                                     "{} of {}",
                                     own->second, other->second, file->package),
                         "let --build create a virtual environment or node_modules in its own "
                         "directory, and use that through {side}"};
    }

    // Checks whether the file is an installed copy of a file in which the sides differ.
    Ruling check_copy(const Access& access) {
        const AuditedSide& side = access.side;
        const auto package = package_file(access.path);
        if (!package && origins_.is_dependency(access.path)) return std::nullopt;
        const bool is_compiled = is_binary(access.path);
        std::vector<std::string> candidates = trees_.changed_with_name_of(access.path);
        const std::size_t namesakes = candidates.size();
        if (is_compiled) {
            for (std::string& relative : trees_.changed_with_size(access.state.size_bytes))
                candidates.push_back(std::move(relative));
        }
        const bool is_distinctive = access.state.size_bytes >= (package ? kDistinctiveBytes : 1);
        const bool is_program = !package && access.is_shared() &&
                                (is_compiled || access.step.executed.contains(access.path)) &&
                                !(saw_change_ && is_of_system(access.path));
        for (std::size_t i = 0; i < candidates.size(); ++i) {
            const std::string& relative = candidates[i];
            if (have_same_content(access.path, side.path_of(relative))) continue;
            if (is_distinctive && have_same_content(access.path, side.other->path_of(relative))) {
                return Objection{
                    fmt::format("is a copy of the {}'s {}", side.other->name, relative),
                    package ? kUseOwnFile : kUseOwnPrefix};
            }
            if (i >= namesakes || access.also_read_own(relative)) continue;
            if (package ? is_source_of(side, relative, *package)
                        : is_program && is_code(side.path_of(relative))) {
                return Objection{fmt::format("is another version of its own {}", relative),
                                 package ? kUseOwnFile : kUseOwnPrefix};
            }
        }
        return std::nullopt;
    }

    // Checks whether a binary was compiled from another tree's version of a changed source.
    Ruling check_compiled_from(const Access& access) {
        if (trees_.changed_sources().empty() || is_of_system(access.path) ||
            (access.is_run() && !access.is_shared()) || !is_binary(access.path) ||
            origins_.is_dependency(access.path))
            return std::nullopt;
        const std::string origin = origins_.installed_from(access.path);
        if (!origin.empty() && !owns(access.side, origin) &&
            (origin == input_.checkout || is_within(origin, input_.cache)))
            return Objection{"pip installed from " + origin, kUseOwnFile};
        const std::optional<FileUse>& build = access.side.observed.build;
        if (build && build->period.changed(access.state)) return std::nullopt;
        const std::string bytes = read_whole_file(access.path).value_or("");
        const bool is_jar = access.path.ends_with(".jar");
        const std::set<std::string> paths =
            is_jar ? std::set<std::string>() : foreign_paths_in(bytes, access.side);
        for (const std::string& relative : trees_.changed_sources()) {
            const std::string entry = is_jar ? class_of(relative) : "";
            const auto is_this_source = [&](const std::string& path) {
                return path.ends_with("/" + relative);
            };
            if (entry.empty() ? std::ranges::any_of(paths, is_this_source)
                              : bytes.find(entry) != bytes.npos) {
                return Objection{fmt::format("was compiled from another copy of {}", relative),
                                 kUseOwnPrefix};
            }
        }
        return std::nullopt;
    }

    // Returns the paths of other trees in a binary.  Compilers record the paths of their sources.
    std::set<std::string> foreign_paths_in(const std::string& bytes,
                                           const AuditedSide& side) const {
        std::set<std::string> paths;
        for (const std::string& root : {input_.checkout, input_.cache, side.other->root()}) {
            if (root.empty()) continue;
            for (std::size_t at = bytes.find(root); at != bytes.npos;
                 at = bytes.find(root, at + 1)) {
                const std::string path = bytes.c_str() + at;
                if (is_within(path, root) && !owns(side, path)) paths.insert(path);
            }
        }
        return paths;
    }

    // Returns true if a step read one of the side's sources, other than a shell script.  A binary
    // counts too if the user supplied the side.
    static bool has_read_own_code(const AuditedSide& side) {
        const std::optional<FileUse>& build = side.observed.build;
        const auto is_own_code = [&](const auto& file) {
            const std::string& path = file.first;
            return owns(side, path) &&
                   ((is_source(path) && !path.ends_with(".sh")) || (!build && is_binary(path)));
        };
        return std::ranges::any_of(side.observed.run.files, is_own_code) ||
               (build && std::ranges::any_of(build->files, is_own_code));
    }

    // Returns why the trace of the side's run cannot show which code ran, or "".
    std::string doubt_about(const AuditedSide& side) const {
        const FileUse& run = side.observed.run;
        const bool used_own =
            std::ranges::any_of(run.named, [&](const auto& path) { return owns(side, path); }) ||
            std::ranges::any_of(run.files,
                                [&](const auto& file) { return owns(side, file.first); });
        if (!used_own) {
            return fmt::format(
                "the {} read no file of {}, so the gate cannot tell which code ran; run the "
                "program in {{side}} directly, not through a container engine or a remote host",
                side.name, side.observed.place);
        }
        if (saw_change_) return "";
        const auto compiled = std::ranges::find_if(trees_.changed_sources(), needs_compiler);
        if (compiled != trees_.changed_sources().end() && !has_read_own_code(side)) {
            return fmt::format(
                "both sides ran the same programs although {} differs, and the {} read none of its "
                "own sources; let --build compile them without a daemon, and run the result in "
                "{{side}}",
                *compiled, side.name);
        }
        if (run.outside_server.empty()) return "";
        return fmt::format(
            "both sides read the same files and used the server at {}, so the gate cannot tell "
            "which code ran; let the command start that server, and disable build daemons, for "
            "example with --no-daemon",
            run.outside_server);
    }

    const AuditInput& input_;
    SideTrees trees_;
    FileOrigins origins_;
    const std::set<std::string> named_;
    std::array<AuditedSide, 2> sides_;
    bool saw_change_ = false;  // The runs of the two sides used different files.
};

}  // namespace

AuditResult audit_sides(const AuditInput& input) {
    return Audit(input).run();
}

}  // namespace walrus::harness
