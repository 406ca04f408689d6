#include "harness/gate/build.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/program.h"
#include "harness/driver/shipped_files.h"
#include "harness/gate/sides/file_origin.h"
#include "harness/gate/sides/file_trace.h"
#include "harness/gate/sides/file_use.h"
#include "harness/gate/sides/side_environment.h"
#include "harness/report/bundle.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kShortId = 12;
constexpr const char* kFileUse = "/file-use";
constexpr const char* kServer = "walrusd";
constexpr const char* kEngineLoad = "walrus-engine-load";

// As the preset `harness` has them: what others built with it comes from ccache.
constexpr const char* kFlags =
    "-G Ninja -DCMAKE_BUILD_TYPE=RelWithDebInfo -DCMAKE_CXX_FLAGS_RELWITHDEBINFO=-O2 "
    "-DWALRUS_COLD_FLAGS=-Og "
    "-DWALRUS_UNITY=ON -DWALRUS_BUILD_TESTS=OFF -DWALRUS_BUILD_BENCH=OFF "
    "-DWALRUS_BUILD_HARNESS=OFF -DWALRUS_INSTALL=OFF";

// $1: repository, $2: commit, $3: folder.
//
// The function checks out the submodules of the tree $2, whose repository has the Git directory $1.
// It prefers the user's own copy of a submodule, which needs no network and has unpushed commits.
constexpr const char* kCheckOut = R"sh(
set -e
check_out_submodules() (
    [ -f "$2/.gitmodules" ] || exit 0
    cd "$2"
    git config -f .gitmodules --name-only --get-regexp '^submodule\..*\.path$' |
    while IFS= read -r key; do
        name=${key#submodule.}
        name=${name%.path}
        path=$(git config -f .gitmodules "$key")
        commit=$(git ls-tree HEAD -- "$path" | sed -n 's/^160000 commit \([0-9a-f]*\).*/\1/p')
        [ -n "$commit" ] || continue
        copy=$1/modules/$name
        [ -d "$copy" ] || copy=$1/../$path/.git
        if git --git-dir="$copy" --work-tree=. cat-file -e "$commit" 2>/dev/null; then
            git init -q "./$path"
            git -C "./$path" remote add origin \
                "$(git config -f "$copy/config" remote.origin.url || echo "$copy")"
            git -C "./$path" -c protocol.version=2 fetch -q --tags --update-shallow \
                "$copy" "$commit"
            git -C "./$path" checkout -q --detach "$commit"
        elif ! git submodule update --init -- "$path" </dev/null; then
            echo "cannot check out the submodule $path at $commit; fetch that commit into the" \
                 "submodule, or skip it with: git config 'submodule.$name.update' none"
            exit 1
        fi
        check_out_submodules "$copy" "$2/$path"
    done
)
mkdir -p "$3"
git -C "$1" worktree prune
git -C "$1" worktree add --force --detach "$3/source" "$2"
common=$(cd "$1" && cd "$(git rev-parse --git-common-dir)" && pwd -P)
own=$(git -C "$1" rev-parse --absolute-git-dir)
[ -d "$own/modules" ] || own=$common
check_out_submodules "$own" "$3/source"
)sh";
constexpr const char* kBuildWalrus = R"(
export include="$3/load/include.cmake"
eval cmake -S '"$3/source"' -B '"$3/build"' "$FLAGS" '-DCMAKE_PROJECT_walrus_INCLUDE="$include"'
cmake --build "$3/build" --target walrusd walrus-engine-load
cp "$3/build/walrus/node/walrusd" "$3/build/walrus-engine-load" "$3/"
rm -rf "$3/build"
git -C "$1" worktree remove --force "$3/source"
)";

// Adds the program that loads the engine, when all targets of the tree are known.
constexpr const char* kInclude =
    "cmake_language(EVAL CODE \"cmake_language(DEFER CALL include "
    "[[${CMAKE_CURRENT_LIST_DIR}/target.cmake]])\")\n";
constexpr const char* kTarget =
    "add_executable(walrus-engine-load ${CMAKE_CURRENT_LIST_DIR}/engine_load_main.cc)\n"
    "target_compile_features(walrus-engine-load PRIVATE cxx_std_20)\n"
    "target_link_libraries(walrus-engine-load PRIVATE walrus::wal)\n";

// In a cache, an installation, a build folder.
std::string find_in(const fs::path& folder, const std::string& program) {
    for (const char* place : {"", "bin", "walrus/node", "compare/walrus/load"}) {
        const fs::path path = folder / place / program;
        if (is_program(path)) return path.string();
    }
    return "";
}

Build build_in(const fs::path& folder, const std::string& typed) {
    return {.typed = typed,
            .commit = "",
            .place = folder.string(),
            .walrusd = find_in(folder, kServer),
            .engine_load = find_in(folder, kEngineLoad)};
}

// Runs the script with the arguments `words`, after the words of `command`.
Result<std::string> run_shell(const std::string& script, const std::vector<std::string>& words,
                              std::vector<std::string> command = {}) {
    if (!command.empty()) command.insert(command.begin(), "env");
    command.insert(command.end(), {"sh", "-c", script, "sh"});
    command.insert(command.end(), words.begin(), words.end());
    return run_program(command);
}

// Returns false if a program that the cached build ran, such as its compiler, has changed since.
// It also returns false if the build was not observed, and now can be.
bool has_current_tools(const std::string& folder) {
    const auto use = load_file_use(folder + kFileUse);
    if (!use) return !check_tracing();
    return std::ranges::all_of(use->executed, [&](const std::string& program) {
        const FileState& then = use->files.at(program);
        if (is_within(program, folder) || use->period.changed(then)) return true;
        const auto now = state_of(program);
        return now && now->size_bytes == then.size_bytes && now->modified_ns == then.modified_ns;
    });
}

std::string last_lines(const std::string& text, std::size_t bytes) {
    if (text.size() <= bytes) return text;
    return text.substr(text.find('\n', text.size() - bytes) + 1);
}

Result<std::string> commit_of(const std::string& repository, const std::string& revision) {
    auto id = run_program({"git", "-C", repository, "rev-parse", "--verify", "--quiet",
                           "--end-of-options", revision + "^{commit}"});
    if (!id) {
        return Error{Errc::kNotFound,
                     fmt::format("{} is neither a path nor a commit of the repository in {}",
                                 revision, repository)};
    }
    return id->substr(0, kShortId);
}

Status write_engine_load(const std::string& folder) {
    WALRUS_RETURN_IF_ERROR(make_directories(folder + "/load"));
    WALRUS_RETURN_IF_ERROR(write_whole_file(folder + "/load/include.cmake", kInclude));
    WALRUS_RETURN_IF_ERROR(write_whole_file(folder + "/load/target.cmake", kTarget));
    return write_whole_file(folder + "/load/engine_load_main.cc", engine_load_source());
}

}  // namespace

Result<Build> find_build(const std::string& typed) {
    std::error_code error;
    const fs::path path = fs::canonical(typed, error);
    if (error) return Error{Errc::kNotFound, fmt::format("{}: no such path", typed)};
    if (fs::is_directory(path)) return build_in(path, typed);
    Build build{.typed = typed, .commit = "", .place = path.string()};
    if (!is_program(path)) return build;
    (path.filename() == kEngineLoad ? build.engine_load : build.walrusd) = path.string();
    return build;
}

bool Builder::is_commit(const std::string& typed, const std::string& other) const {
    std::error_code error;
    const bool are_paths = fs::exists(typed, error) && fs::exists(other, error);
    if (are_paths && options_.command.empty()) return false;
    return commit_of(options_.repository, typed).has_value();
}

Status Builder::check(const std::string& typed) const {
    std::error_code error;
    if (fs::exists(typed, error)) return {};
    const auto commit = commit_of(options_.repository, typed);
    return commit ? Status() : commit.error();
}

Result<Build> Builder::resolve(const std::string& typed, const std::string& other) const {
    auto found = is_commit(typed, other) ? build(typed) : find_build(typed);
    if (found) found->variables = side_variables(options_.toolchain, found->place);
    return found;
}

// What a program depends on besides its source.
Result<std::string> Builder::recipe() const {
    if (!options_.command.empty()) {
        // A user's build may contain its own absolute path.
        std::error_code error;
        return fmt::format("{}\n{}{}", fs::absolute(options_.cache, error).string(), kCheckOut,
                           options_.command);
    }
    const auto compiler = run_shell("${CXX:-c++} --version | head -n 1", {});
    if (!compiler) return compiler.error();
    return fmt::format("{}{}{}{}", *compiler, kFlags, kTarget, engine_load_source());
}

Status Builder::run_build(const std::string& commit, const std::string& folder) const {
    const bool ours = options_.command.empty();
    if (ours) WALRUS_RETURN_IF_ERROR(write_engine_load(folder));
    const std::string steps = ours ? fmt::format("FLAGS=\"{}\"\n{}", kFlags, kBuildWalrus)
                                   : fmt::format("cd \"$3/source\"\n{}", options_.command);
    const std::string script = fmt::format("exec >\"$3/build.log\" 2>&1\n{}{}", kCheckOut, steps);
    const std::vector<std::string> words = {options_.repository, commit, folder};
    if (ours) {
        const auto built = run_shell(script, words);
        return built ? Status() : built.error();
    }
    export_variables(side_variables(options_.toolchain, folder + "/source"));
    const std::int64_t begin_ns = file_time_ns();
    const auto observer = FileObserver::start(folder + "/traces");
    const auto built =
        run_shell(script, words, observer ? observer->prefix() : std::vector<std::string>());
    // A failed build can leave products behind, too.
    WALRUS_RETURN_IF_ERROR(remember_period(options_.cache, {begin_ns, file_time_ns()}));
    const Result<FileUse> use = observer ? observer->finish() : observer.error();
    if (!built) return built.error();
    return use ? save_file_use(*use, folder + kFileUse) : Status();
}

Result<Build> Builder::build(const std::string& revision) const {
    const auto commit = commit_of(options_.repository, revision);
    if (!commit) return commit.error();
    const auto how = recipe();
    if (!how) return how.error();
    WALRUS_RETURN_IF_ERROR(make_directories(options_.cache));
    std::error_code error;
    std::string key = *how;
    for (const auto& [name, value] : options_.toolchain) key += fmt::format("\n{}={}", name, value);
    const std::string hash = sha256_hex(key).substr(0, 8);
    const std::string folder =
        fs::canonical(options_.cache, error) / fmt::format("{}-{}", *commit, hash);
    if (error) return os_error("open", options_.cache, error.value());
    const bool ours = options_.command.empty();
    const std::string done = folder + "/built";
    if (!fs::exists(done, error) || (!ours && !has_current_tools(folder))) {
        fs::remove_all(folder, error);
        WALRUS_RETURN_IF_ERROR(make_directories(folder));
        if (const Status built = run_build(*commit, folder); !built) {
            const std::string log = folder + "/build.log";
            const std::string output = read_whole_file(log).value_or(built.error().message);
            return Error{Errc::kIo, fmt::format("{} does not build:\n{}(full output: {})", revision,
                                                last_lines(output, 1500), log)};
        }
        WALRUS_RETURN_IF_ERROR(write_whole_file(done, *how));
    }
    Build build = build_in(ours ? folder : folder + "/source", revision);
    build.commit = *commit;
    build.folder = folder;
    if (!ours) build.file_use = folder + kFileUse;
    return build;
}

std::string Builder::messages(const Build& base, const Build& head) const {
    if (base.commit.empty() || head.commit.empty()) return "";
    return run_program({"git", "-C", options_.repository, "log", "--format=%B",
                        base.commit + ".." + head.commit})
        .value_or("");
}

}  // namespace walrus::harness
