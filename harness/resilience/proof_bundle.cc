#include "harness/resilience/proof_bundle.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/report/escape.h"
#include "harness/report/wording.h"
#include "harness/resilience/run_page.h"

namespace walrus::harness {
namespace {

using nlohmann::json;

std::string history_path(const std::string& bundle, const std::string& system) {
    return fmt::format("{}/histories/{}.jsonl", bundle, system);
}

Result<json> read_document(const std::string& bundle) {
    const auto text = read_whole_file(bundle + "/result.json");
    if (!text) return text.error();
    json document = json::parse(*text, nullptr, false);
    const bool fits = document.is_object() && document.value("schema", "") == kResilienceSchema &&
                      document.contains("runs") && document.at("runs").is_array();
    if (fits) return document;
    return Error{Errc::kCorruption,
                 fmt::format("{}/result.json: is not a {} document", bundle, kResilienceSchema)};
}

std::string markdown_of(const ProofResult& result) {
    return fmt::format("# {}\n\n{}", markdown_text(result.scenario),
                       markdown_code_block(result_text(result)));
}

// Returns true if two values at the JSON pointer `path` of a judgement are the same sentence.
bool is_same_sentence(const std::string& path, const json& stored, const json& computed,
                      bool is_older) {
    if (path.find("/reasons/") != std::string::npos || path.find("/examples/") != std::string::npos)
        return is_older || is_rewording(stored, computed);
    return (path.ends_with("/detail") || path.ends_with("/slow_client")) &&
           is_rewording(stored, computed);
}

}  // namespace

ProofRun judge_run(const std::string& system, History history, const ResilienceCheck& check) {
    ProofRun run{.system = system, .error = {}, .history = std::move(history), .judgement = {}};
    run.judgement = judge(run.history, check_of(check, system));
    return run;
}

json runs_json(const ProofResult& result) {
    json runs = json::array();
    for (const ProofRun& run : result.runs) {
        json one = run.history.header.begin_ns == 0 ? json{{"system", run.system}}
                                                    : judgement_json(run.history, run.judgement);
        one["error"] = run.error;
        runs.push_back(std::move(one));
    }
    return runs;
}

std::string result_text(const ProofResult& result) {
    std::string text;
    for (const ProofRun& run : result.runs) {
        if (!run.error.empty()) {
            text += fmt::format("{} / {}: {}\n", result.scenario, run.system, run.error);
        }
        if (run.history.header.begin_ns != 0) text += judgement_text(run.history, run.judgement);
    }
    for (const std::string& skipped : result.skipped) text += "skipped: " + skipped + "\n";
    return text;
}

Status write_proof(const std::string& bundle, const ProofResult& result, const json& about) {
    json document = about;
    document["schema"] = kResilienceSchema;
    document["scenario"] = result.scenario;
    document["complete"] = !result.interrupted;
    document["skipped"] = result.skipped;
    document["runs"] = runs_json(result);
    WALRUS_RETURN_IF_ERROR(write_whole_file(bundle + "/result.json", document.dump(1) + "\n"));
    WALRUS_RETURN_IF_ERROR(write_whole_file(bundle + "/report.md", markdown_of(result)));
    WALRUS_RETURN_IF_ERROR(write_whole_file(bundle + "/report.html", render_run_page(result)));
    return write_manifest(bundle);
}

bool is_proof_bundle(const std::string& bundle) {
    return read_document(bundle).has_value();
}

Result<ResilienceScenario> scenario_of_bundle(const std::string& bundle) {
    const auto document = read_document(bundle);
    if (!document) return document.error();
    const auto text = read_whole_file(bundle + "/scenario.toml");
    if (!text) return text.error();
    try {
        std::vector<Override> overrides;
        if (!document->value("overrides_are_applied", false))
            document->at("overrides").get_to(overrides);
        return parse_resilience(*text, bundle + "/scenario.toml", overrides);
    } catch (const json::exception& error) {
        return Error{Errc::kCorruption, fmt::format("{}/result.json: {}", bundle, error.what())};
    }
}

Result<ProofResult> judge_bundle(const std::string& bundle) {
    const auto document = read_document(bundle);
    if (!document) return document.error();
    const auto scenario = scenario_of_bundle(bundle);
    if (!scenario) return scenario.error();
    try {
        ProofResult result{.scenario = scenario->name,
                           .runs = {},
                           .skipped = document->at("skipped"),
                           .interrupted = !document->at("complete").get<bool>(),
                           .title = scenario->title};
        for (const json& run : document->at("runs")) {
            const std::string system = run.at("system");
            auto history = read_history(history_path(bundle, system));
            if (!history && history.error().code != Errc::kNotFound) return history.error();
            if (history) {
                result.runs.push_back(judge_run(system, std::move(*history), scenario->check));
            } else {
                result.runs.push_back(
                    {.system = system, .error = {}, .history = {}, .judgement = {}});
            }
            result.runs.back().error = run.at("error");
        }
        return result;
    } catch (const json::exception& error) {
        return Error{Errc::kCorruption, fmt::format("{}/result.json: {}", bundle, error.what())};
    }
}

Result<Verification> verify_proof(const std::string& bundle) {
    auto found = verify_manifest(bundle);
    if (!found) return found;
    const auto again = judge_bundle(bundle);
    if (!again) {
        found->problems.push_back(again.error().message);
        return found;
    }
    const auto document = read_document(bundle);
    if (!document) return document.error();
    const json computed = runs_json(*again);
    found->figures = computed.flatten().size();
    const json& stored = document->at("runs");
    for (const json& step : json::diff(stored, computed)) {
        const std::string path = step.at("path");
        if (step.at("op") == "replace" &&
            is_same_sentence(path, stored.at(json::json_pointer(path)), step.at("value"),
                             found->is_older))
            continue;
        found->problems.push_back(
            fmt::format("result.json: /runs{}: does not match the history", path));
    }
    verify_pages(bundle, markdown_of(*again), render_run_page(*again), *found);
    return found;
}

}  // namespace walrus::harness
