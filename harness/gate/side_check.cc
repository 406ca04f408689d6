#include "harness/gate/side_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/program.h"
#include "harness/gate/sides/side_audit.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kObservedTurnNs = 400'000'000;

std::string real_path(const std::string& path) {
    std::error_code error;
    return path.empty() ? path : fs::weakly_canonical(fs::absolute(path, error), error).string();
}

std::string checkout_of(const std::string& repository) {
    std::string top =
        run_program({"git", "-C", repository, "rev-parse", "--show-toplevel"}).value_or("\n");
    if (top.ends_with('\n')) top.pop_back();
    return real_path(top);
}

// Fails if the run of the side, or its build with the user's command, was not observed.
Result<ObservedSide> observed_side(const Build& build, const Result<FileUse>& run) {
    if (!run) return run.error();
    ObservedSide side{.place = build.place, .folder = build.folder, .build = {}, .run = *run};
    if (build.file_use.empty()) return side;
    auto use = load_file_use(build.file_use);
    if (!use) return std::move(use).error();
    side.build = std::move(*use);
    return side;
}

// Writes a script that runs `words`, followed by the script's own arguments.
Status write_launcher(const std::string& path, const std::vector<std::string>& words) {
    std::string script = "#!/bin/sh\nexec";
    for (const std::string& word : words) {
        script += " '";
        for (const char c : word) script += c == '\'' ? std::string("'\\''") : std::string(1, c);
        script += '\'';
    }
    WALRUS_RETURN_IF_ERROR(write_whole_file(path, script + " \"$@\"\n"));
    std::error_code error;
    fs::permissions(path, fs::perms::owner_all, error);
    return error ? os_error("change", path, error.value()) : Status();
}

// Starts the row's system through `launcher`, and loads it for one short turn.
Status run_once(const GateRow& row, const Build& build, const Registry& registry,
                const Workspace& workspace, const std::string& launcher) {
    const ChildJobs jobs(launcher);
    RepetitionTaker taker(registry, workspace, jobs, {});
    const auto side =
        start_side({.row = row, .build = build, .seed = 1, .label = row.id + "-observed"},
                   {.workspace = workspace, .jobs = jobs, .taker = taker});
    if (!side) return side.error();
    const auto reading = (*side)->turn(std::min(kObservedTurnNs, row.row.workload.duration_ns));
    return reading ? Status() : reading.error();
}

// Returns true if the user's settings decide which code the row runs, and both sides can run it.
bool needs_observation(const GateSubject& subject, const GateRow& row, const Registry& registry) {
    const auto has_side = [](const auto& setting) {
        return setting.second.find("{side}") != std::string::npos;
    };
    const auto can_run = [&](const Build& build) {
        const auto system = system_on(row.system, build);
        return system && check_present(*system, registry);
    };
    return !is_engine(row.system) && std::ranges::any_of(row.system.settings, has_side) &&
           can_run(subject.base) && can_run(subject.head);
}

// Observes and judges one system.  Returns false if a side used a wrong file.
bool check_system(const GateSubject& subject, const GateRow& row, const Registry& registry,
                  const Workspace& workspace, const std::string& directory, GateResult& result) {
    SideCheck check(subject, directory);
    const std::string launcher = directory + "/launcher";
    for (const Build* build : {&subject.base, &subject.head}) {
        std::vector<std::string> words = check.begin_run();
        if (words.empty()) break;
        words.push_back(real_path("/proc/self/exe"));
        Status ran = write_launcher(launcher, words);
        if (ran) ran = run_once(row, *build, registry, workspace, launcher);
        check.end_run(*build);
        if (ran) continue;
        result.add_doubt(
            fmt::format("{}: the gate cannot tell which code {} ran, because it "
                        "failed under strace: {}",
                        row.system.name, build->typed, ran.error().message));
        return true;
    }
    std::string settings;
    for (const auto& [name, value] : row.system.settings) settings.append(value).append(" ");
    return check.judge(row.system.name, settings, result);
}

}  // namespace

SideCheck::SideCheck(const GateSubject& subject, const std::string& directory)
    : subject_(subject), traces_(directory + "/traces"), begin_ns_(file_time_ns()) {}

std::vector<std::string> SideCheck::begin_run() {
    if (subject_.base.place == subject_.head.place) return {};
    observer_ = FileObserver::start(traces_);
    if (observer_) return observer_->prefix();
    base_ = head_ = observer_.error();
    return {};
}

void SideCheck::end_run(const Build& build) {
    if (observer_) (build.place == subject_.base.place ? base_ : head_) = observer_->finish();
}

bool SideCheck::judge(const std::string& label, const std::string& command,
                      GateResult& result) const {
    if (subject_.base.place == subject_.head.place) return true;
    auto base = observed_side(subject_.base, base_);
    auto head = observed_side(subject_.head, head_);
    if (!base || !head) {
        result.add_doubt(fmt::format(
            "{}: the gate cannot tell which code each side ran: {}; install strace 5.3 or later, "
            "and run the gate where a process may trace its children",
            label, (base ? head : base).error().message));
        return true;
    }
    const std::string cache = real_path(subject_.build_options.cache);
    const Period measuring{begin_ns_, file_time_ns()};
    const AuditResult audit =
        audit_sides({.base = std::move(*base),
                     .head = std::move(*head),
                     .checkout = checkout_of(subject_.build_options.repository),
                     .cache = cache,
                     .harness = real_path("/proc/self/exe"),
                     .command = command,
                     .earlier_steps = remembered_periods(cache),
                     .measuring = measuring});
    if (!audit.doubt.empty())
        result.add_doubt(printable(fmt::format("{}: {}", label, audit.doubt)));
    if (audit.used_same_files) {
        result.notes.push_back(fmt::format(
            "{}: both sides used files with the same content, so the change does not affect it",
            label));
    }
    if (audit.wrong_file.empty()) return true;
    result.programs.clear();
    result.unjudged.clear();
    result.rows = {
        {.id = "sides", .name = label, .workload = "", .left_out = printable(audit.wrong_file)}};
    // Without this, a second gate would take the products of these runs for installed tools.
    if (const Status saved = remember_period(cache, measuring); !saved)
        result.notes.push_back(saved.error().message);
    return false;
}

void check_distinct_sides(const GateSubject& subject, GateResult& result) {
    const Build& head = subject.head;
    if (subject.base.typed == head.typed || subject.base.place != head.place) return;
    if (head.commit.empty()) {
        return result.add_doubt(fmt::format("{} and {} are both {}; pass two different builds",
                                            subject.base.typed, head.typed, head.place));
    }
    const auto changes = run_program({"git", "-C", subject.build_options.repository,
                                      "--no-optional-locks", "status", "--porcelain", "-uno"});
    const std::string same =
        fmt::format("{} and {} are the same commit", subject.base.typed, head.typed);
    if (!changes || changes->empty()) return result.notes.push_back(same);
    result.add_doubt(same + ", and the gate does not measure uncommitted changes; commit them");
}

bool check_system_sides(const GateSubject& subject, const std::vector<GateRow>& rows,
                        const Registry& registry, const Workspace& workspace,
                        const GateOptions& options, GateResult& result) {
    std::set<std::string> observed;
    for (const GateRow& row : rows) {
        if (noted_signal() != 0 || subject.base.place == subject.head.place) break;
        if (!needs_observation(subject, row, registry) || !observed.insert(row.system.name).second)
            continue;
        options.progress(row.system.name + ": observing which files each side uses");
        const auto directory = workspace.make_directory("observation");
        if (!directory) {
            result.add_doubt(directory.error().message);
            break;
        }
        const bool is_valid = check_system(subject, row, registry, workspace, *directory, result);
        std::error_code ignored;
        fs::remove_all(*directory, ignored);
        if (!is_valid) return false;
    }
    return true;
}

}  // namespace walrus::harness
