#include "harness/sweep/sweep_directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/file.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/driver/external_cluster.h"
#include "harness/runner/topic_cleanup.h"
#include "harness/scenario/scenario_json.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr const char* kSweepSchema = "walrus.sweep/v1";
constexpr const char* kSweepPlanFile = "/sweep.json";
constexpr const char* kSweepCsvFile = "/sweep.csv";

bool path_exists(const std::string& path) {
    std::error_code ignored;
    return fs::exists(path, ignored);
}

// Returns the part of the plan that decides the results, without secrets.
json plan_identity(const SweepPlan& plan) {
    json identity = {{"parameters", json::array()}, {"inputs", plan.inputs}};
    for (const SweepParameter& each : plan.parameters)
        identity["parameters"].push_back({{"name", each.name}, {"values", each.values}});
    for (const SweepCell& cell : plan.cells) {
        Scenario scenario = without_secrets(cell.scenario);
        // A new comment in the scenario file, or another path to that file, changes no result.
        scenario.path.clear();
        scenario.rows.front().line = scenario.systems.front().line = 0;
        identity["cells"].push_back({{"values", cell.values}, {"scenario", scenario}});
    }
    return identity;
}

Result<json> read_plan_document(const std::string& directory) {
    const auto text = read_whole_file(directory + kSweepPlanFile);
    if (!text) return text.error();
    json document = json::parse(*text, nullptr, false);
    if (document.is_object() && document["schema"] == kSweepSchema) return document;
    return Error{Errc::kCorruption,
                 fmt::format("{}{} is not a {} document", directory, kSweepPlanFile, kSweepSchema)};
}

// Throws json::exception if the document has another shape.
SweepPlan plan_of_document(const json& document) {
    SweepPlan plan{.inputs = document.at("inputs").get<Settings>(),
                   .target_per_s = document.at("target_per_s").get<std::uint64_t>(),
                   .command_line = document.at("command_line").get<std::string>()};
    for (const json& each : document.at("parameters")) {
        plan.parameters.push_back({each.at("name").get<std::string>(),
                                   each.at("values").get<std::vector<std::string>>()});
    }
    for (const json& each : document.at("cells")) {
        plan.cells.push_back({each.at("values").get<std::vector<std::string>>(),
                              each.at("scenario").get<Scenario>()});
    }
    return plan;
}

std::string vary_options(const SweepPlan& plan) {
    std::vector<std::string> options;
    options.reserve(plan.parameters.size());
    for (const SweepParameter& each : plan.parameters)
        options.push_back(fmt::format("--vary {}={}", each.name, fmt::join(each.values, ",")));
    return options.empty() ? "no --vary" : fmt::format("{}", fmt::join(options, " "));
}

// Describes the first difference between two plans, or returns "" if they give the same results.
std::string plan_difference(const SweepPlan& stored, const SweepPlan& given) {
    if (vary_options(stored) != vary_options(given))
        return fmt::format("it has {}, but this command has {}", vary_options(stored),
                           vary_options(given));
    if (stored.cells.size() != given.cells.size()) return "it has another number of systems";
    const json before = plan_identity(stored);
    const json now = plan_identity(given);
    const json changes = json::diff(before, now);
    if (changes.empty()) return "";
    const json::json_pointer path(changes.front().at("path").get<std::string>());
    const auto value = [&](const json& plan) {
        return plan.contains(path) ? plan.at(path).dump() : "not set";
    };
    return fmt::format("{} was {}, and is now {}", path.back(), value(before), value(now));
}

Result<SweepPlan> read_sweep_plan(const std::string& directory) {
    const auto document = read_plan_document(directory);
    if (!document) return document.error();
    std::string problem = "a cell does not fit the parameters";
    try {
        SweepPlan plan = plan_of_document(*document);
        const auto is_whole = [&](const SweepCell& cell) {
            return cell.values.size() == plan.parameters.size() && cell.scenario.rows.size() == 1 &&
                   cell.scenario.systems.size() == 1;
        };
        if (!plan.cells.empty() && std::ranges::all_of(plan.cells, is_whole)) return plan;
    } catch (const json::exception& error) {
        problem = error.what();
    }
    return Error{Errc::kCorruption, fmt::format("{}{}: {}", directory, kSweepPlanFile, problem)};
}

Result<Sweep> with_stored_results(const std::string& directory, SweepPlan plan) {
    Sweep sweep{.plan = std::move(plan), .results = {}};
    for (std::size_t i = 0; i < sweep.plan.cells.size(); ++i) {
        auto result = read_cell(directory, sweep.plan, i);
        if (!result) return std::move(result).error();
        sweep.results.push_back(std::move(*result));
    }
    return sweep;
}

// Deletes the topics that the jobs below `data` have recorded.
Status delete_leftover_topics(const SweepCell& cell, const std::string& bundle,
                              const std::string& data) {
    std::error_code error;
    const auto workspace = Workspace::create(bundle, data, "");
    if (!workspace) return workspace.error();
    const ChildJobs jobs(fs::read_symlink("/proc/self/exe", error));
    for (const auto& entry : fs::directory_iterator(workspace->data(), error)) {
        Job job;
        job.directory = entry.path();
        job.system = cell.system();
        job.row = cell.row();
        if (entry.is_directory(error)) delete_created_topics(jobs, *workspace, std::move(job));
    }
    const std::string topics = read_whole_file(bundle + "/topics.jsonl").value_or("");
    if (topics.find("\"deleted\":false") == std::string::npos) return {};
    return Error{Errc::kIo,
                 fmt::format("cannot delete the topics that the interrupted sweep left on {}; run "
                             "the command again, or delete them by hand and remove {}",
                             cell.system().name, data)};
}

}  // namespace

bool is_sweep_directory(const std::string& directory) {
    return path_exists(directory + kSweepPlanFile);
}

Result<FileDescriptor> lock_sweep_directory(const std::string& directory) {
    WALRUS_RETURN_IF_ERROR(make_directories(directory));
    auto descriptor = open_file(directory, O_RDONLY | O_DIRECTORY);
    // A file system without locks reports another error, and the sweep then runs unprotected.
    if (!descriptor || ::flock(descriptor->get(), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK)
        return descriptor;
    return Error{Errc::kAlreadyExists,
                 fmt::format("another sweep is running in {}; wait for its end, or choose another "
                             "--out",
                             directory)};
}

Result<Sweep> resume_sweep(const std::string& directory, SweepPlan plan) {
    if (is_sweep_directory(directory)) {
        const auto stored = read_sweep_plan(directory);
        if (!stored) return stored.error();
        if (const std::string difference = plan_difference(*stored, plan); !difference.empty()) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("cannot resume the sweep in {}: {}. Choose another --out, or "
                                     "repeat its command: {}",
                                     directory, difference, stored->command_line)};
        }
        return with_stored_results(directory, std::move(plan));
    }
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(directory, error)) {
        // A sweep that was killed while it wrote its plan has left only a temporary file.
        if (entry.path().filename().string().starts_with("sweep.json")) continue;
        return Error{Errc::kInvalidArgument,
                     fmt::format("{} is not empty and has no sweep to resume; choose another --out",
                                 directory)};
    }
    const std::size_t cells = plan.cells.size();
    return Sweep{.plan = std::move(plan), .results = std::vector<CellResult>(cells)};
}

Result<Sweep> read_sweep(const std::string& directory) {
    auto plan = read_sweep_plan(directory);
    if (!plan) return std::move(plan).error();
    return with_stored_results(directory, std::move(*plan));
}

Result<CellResult> read_cell(const std::string& directory, const SweepPlan& plan,
                             std::size_t index) {
    const std::string bundle = fmt::format("{}/{}", directory, cell_path(index));
    if (!path_exists(bundle + "/manifest.json")) return CellResult{};
    const auto result = read_bundle(bundle);
    const SweepCell& cell = plan.cells[index];
    const bool is_this_cell =
        result && result->rows.size() == 1 && result->rows[0].systems.size() == 1 &&
        result->scenario.systems.size() == 1 && result->rows[0].row.name == cell.row().name &&
        result->rows[0].row.p99_ns == cell.row().p99_ns &&
        result->rows[0].systems[0].system == cell.system().name;
    if (is_this_cell) return summarise_cell(*result);
    return Error{
        Errc::kCorruption,
        fmt::format("cannot read cell {}: {}; remove {} to measure the cell again", index + 1,
                    result ? "its bundle has another measurement" : result.error().message,
                    bundle)};
}

Status write_sweep_plan(const std::string& directory, const SweepPlan& plan) {
    json document = plan_identity(plan);
    document["schema"] = kSweepSchema;
    document["target_per_s"] = plan.target_per_s;
    document["command_line"] = plan.command_line;
    std::error_code ignored;
    fs::remove(directory + "/manifest.json", ignored);
    return write_whole_file(directory + kSweepPlanFile,
                            document.dump(1, ' ', false, json::error_handler_t::replace) + "\n");
}

Status write_sweep_reports(const std::string& directory, const Sweep& sweep) {
    WALRUS_RETURN_IF_ERROR(write_whole_file(directory + kSweepCsvFile, render_sweep_csv(sweep)));
    WALRUS_RETURN_IF_ERROR(
        write_whole_file(directory + "/report.md", render_sweep_markdown(sweep)));
    return write_whole_file(directory + "/report.html", render_sweep_page(sweep));
}

Status discard_cell(const SweepCell& cell, const std::string& bundle, const std::string& data) {
    std::error_code error;
    // Without its manifest, a bundle that is only partly removed still counts as pending.
    fs::remove(bundle + "/manifest.json", error);
    fs::remove_all(bundle, error);
    if (!error && path_exists(data) && !external_address(cell.system().settings).empty()) {
        WALRUS_RETURN_IF_ERROR(delete_leftover_topics(cell, bundle, data));
        fs::remove_all(bundle, error);
    }
    if (error) return os_error("remove", bundle, error.value());
    fs::remove_all(data, error);
    return error ? os_error("remove", data, error.value()) : Status();
}

Result<Verification> verify_sweep(const std::string& directory) {
    const auto sweep = read_sweep(directory);
    if (!sweep) return sweep.error();
    auto found = verify_manifest(directory);
    if (!found) return found;
    for (std::size_t i = 0; i < sweep->results.size(); ++i) {
        if (sweep->results[i].status == CellStatus::kPending) continue;
        const auto cell = verify_bundle(fmt::format("{}/{}", directory, cell_path(i)));
        if (!cell) return cell.error();
        found->figures += cell->figures;
        for (const std::string& problem : cell->problems)
            found->problems.push_back(fmt::format("{}/{}", cell_path(i), problem));
    }
    verify_pages(directory, render_sweep_markdown(*sweep), render_sweep_page(*sweep), *found);
    if (!found->is_older &&
        read_whole_file(directory + kSweepCsvFile).value_or("") != render_sweep_csv(*sweep)) {
        found->problems.emplace_back("sweep.csv: differs from the results of the cells");
    }
    return found;
}

}  // namespace walrus::harness
