#include "harness/cli/recorded_run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <set>

#include "harness/driver/command_template.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/private_directory.h"
#include "harness/driver/shell_word.h"
#include "harness/scenario/saved_scenario.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

bool is_present(const fs::path& path) {
    std::error_code ignored;
    return fs::exists(path, ignored);
}

std::optional<RecordedRun::Kind> recorded_kind(const fs::path& directory) {
    using enum RecordedRun::Kind;
    if (is_present(directory / "state.json") && is_present(directory / "disk")) return kCrashPoint;
    if (!is_present(directory / "result.json")) return std::nullopt;
    return is_present(directory / "histories") || is_present(directory / "scenario.toml")
               ? kFaults
               : kBenchmark;
}

// Returns the directory itself if it is a bundle, or else the only failure in it.
Result<std::string> find_recorded_bundle(const std::string& directory) {
    if (recorded_kind(directory)) return directory;
    const auto failure = nlohmann::json::parse(
        read_whole_file(directory + "/failure.json").value_or(""), nullptr, false);
    if (failure.contains("bundle") && failure["bundle"].is_string()) {
        const fs::path named =
            fs::path(directory) / fs::path(failure["bundle"].get<std::string>()).filename();
        if (recorded_kind(named)) return named.string();
    }
    std::set<std::string> inside;
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(directory, error))
        if (recorded_kind(entry.path())) inside.insert(entry.path().string());
    if (inside.size() == 1) return *inside.begin();
    if (inside.empty()) {
        return Error{Errc::kNotFound,
                     fmt::format("{} is not a bundle; pass a directory that run, bench or explore "
                                 "wrote, which has a result.json or a state.json",
                                 directory)};
    }
    return Error{Errc::kInvalidArgument,
                 fmt::format("{} has several bundles; pass one of them:\n  {}", directory,
                             fmt::join(inside, "\n  "))};
}

// Returns true if a word of the command looks like a relative path.
bool names_relative_file(const std::string& command) {
    return std::ranges::any_of(
        split_command(command).value_or(std::vector<std::string>()), [](const std::string& word) {
            return word.starts_with("./") || word.starts_with("../") ||
                   (!word.starts_with('/') && (word.ends_with(".sh") || word.ends_with(".py")));
        });
}

fs::path replayed_files(const std::string& data_directory) {
    return real_directory(data_directory) / fmt::format("{}{}", kReplayedFilesPrefix, ::getpid());
}

}  // namespace

Result<RecordedRun> RecordedRun::open(RecordedRunArguments arguments) {
    auto bundle = find_recorded_bundle(arguments.bundle);
    if (!bundle) return std::move(bundle).error();
    auto record = read_files_record(*bundle);
    if (!record) return std::move(record).error();
    RecordedRun run;
    run.arguments_ = std::move(arguments);
    run.arguments_.bundle = std::move(*bundle);
    run.kind_ = recorded_kind(run.bundle()).value_or(Kind::kFaults);
    run.record_ = std::move(*record);
    run.choose_files();
    return run;
}

void RecordedRun::choose_files() {
    if (!record_ || !arguments_.files.empty()) return;
    for (const auto& [name, reason] : record_->left_out) {
        if (is_present((fs::path(bundle()) / record_->copy / name).lexically_normal())) continue;
        const bool has_original = is_present(fs::path(record_->original) / name);
        (has_original ? borrowed_ : missing_).push_back(name);
        uses_originals_ = uses_originals_ || (has_original && reason != kSecretFileReason);
    }
}

void RecordedRun::place_files_in(const std::string& data_directory) {
    if (record_ && arguments_.files.empty() && !uses_originals_) data_directory_ = data_directory;
}

std::string RecordedRun::directory() const {
    if (!arguments_.files.empty()) return real_directory(arguments_.files);
    if (!record_) return "";
    return uses_originals_ ? record_->original
                           : (replayed_files(data_directory_) / record_->copy).string();
}

Status RecordedRun::refresh_files() const {
    if (data_directory_.empty()) return {};
    const fs::path target = replayed_files(data_directory_);
    std::error_code error;
    fs::remove_all(target, error);
    WALRUS_RETURN_IF_ERROR(make_private_directory(target));
    // An archive may have dropped the empty directories.
    WALRUS_RETURN_IF_ERROR(make_directories(directory()));
    const std::string source = bundle() + "/files";
    if (is_present(source)) fs::copy(source, target / "files", fs::copy_options::recursive, error);
    if (error) return os_error("copy", source, error.value());
    for (const std::string& name : borrowed_) {
        const fs::path original = fs::path(record_->original) / name;
        const fs::path copy = (fs::path(directory()) / name).lexically_normal();
        if (!copy.string().starts_with((target / "files/").string()))
            return Error{
                Errc::kCorruption,
                fmt::format("cannot read {}/files.json: {} lies outside the directory files",
                            bundle(), name)};
        WALRUS_RETURN_IF_ERROR(make_directories(copy.parent_path()));
        fs::copy_file(original, copy, error);
        if (error) return os_error("copy", original, error.value());
    }
    // What the runs save must name a directory that has the left-out files after this copy is gone.
    const bool was_supplied = borrowed_.empty() && !record_->left_out.empty();
    return write_files_record(
        target,
        {.original = was_supplied ? real_directory(fs::path(bundle()) / record_->copy).string()
                                  : record_->original,
         .copy = record_->copy});
}

void RecordedRun::remove_files() const {
    if (data_directory_.empty()) return;
    std::error_code ignored;
    fs::remove_all(replayed_files(data_directory_), ignored);
}

std::vector<std::string> RecordedRun::notes() const {
    if (!record_ || !arguments_.files.empty()) return {};
    std::vector<std::string> notes;
    if (!borrowed_.empty())
        notes.push_back(fmt::format("Using {} in {}, because the bundle lacks {}.",
                                    uses_originals_ ? "all files" : "the originals",
                                    record_->original, fmt::join(borrowed_, ", ")));
    if (uses_originals_) return notes;
    const fs::path copies = fs::path(bundle()) / record_->copy;
    for (const auto& [path, size] : files_below(bundle() + "/files")) {
        const fs::path original =
            (record_->original / fs::path(path).lexically_relative(copies)).lexically_normal();
        const auto content = read_whole_file(original);
        if (!content || *content == read_whole_file(path).value_or("")) continue;
        notes.push_back(
            fmt::format("Using the bundle's copy of {}, which has changed since. To test the "
                        "change, pass --files {}.",
                        original.string(), quoted_for_shell(record_->original)));
        break;
    }
    return notes;
}

Status RecordedRun::check_files(const std::vector<SystemSpec>& systems,
                                const std::vector<FaultPlan>& faults) const {
    if (record_ && !missing_.empty()) {
        std::string list;
        for (const std::string& name : missing_)
            list +=
                fmt::format("  {}, because {}\n",
                            (fs::path(bundle()) / record_->copy / name).lexically_normal().string(),
                            record_->left_out.at(name));
        return Error{
            Errc::kNotFound,
            fmt::format("cannot run {}: these files were left out of it:\n{}Copy them to "
                        "these paths, or pass --files with a directory like the original {}",
                        bundle(), list, record_->original)};
    }
    if (!directory().empty()) return {};
    const auto lacks_directory = [](const SystemSpec& system) {
        const auto found = system.settings.find("driver_dir");
        return found != system.settings.end() && uses_driver_directory(system.settings) &&
               !(found->second.starts_with('/') && is_present(found->second));
    };
    const auto names_file = [](const FaultPlan& plan) {
        return names_relative_file(plan.inject_command) || names_relative_file(plan.heal_command);
    };
    if (std::ranges::none_of(systems, lacks_directory) && std::ranges::none_of(faults, names_file))
        return {};
    return Error{
        Errc::kNotFound,
        fmt::format("cannot run {}: an earlier release wrote it without the scripts that its "
                    "commands name; pass --files with the directory that has them",
                    bundle())};
}

Result<ProofTask> RecordedRun::load_faults() const {
    auto overrides =
        kind_ == Kind::kCrashPoint ? std::vector<Override>() : recorded_overrides(bundle());
    if (!overrides) return std::move(overrides).error();
    if (!directory().empty()) overrides->push_back("directory=" + toml_string(directory()));
    overrides->insert(overrides->end(), arguments_.overrides.begin(), arguments_.overrides.end());
    auto task = load_resilience(bundle() + "/scenario.toml", *overrides);
    if (!task) return task;
    for (SystemSpec& system : task->scenario.systems) {
        // An earlier release saved a path from a working directory that is unknown now.
        if (!record_ && !directory().empty() && system.settings.contains("driver_dir"))
            system.settings["driver_dir"] = directory();
    }
    return task;
}

Result<Scenario> RecordedRun::load_benchmark() const {
    return load_saved_benchmark(bundle(), directory(), arguments_.overrides);
}

}  // namespace walrus::harness
