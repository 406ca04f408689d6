#include "harness/report/bundle.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "harness/report/consistency.h"
#include "harness/report/figures.h"
#include "harness/report/html.h"
#include "harness/report/result_json.h"
#include "harness/report/tables.h"
#include "harness/report/wording.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr const char* kResult = "result.json";
constexpr const char* kFigures = "figures.json";
constexpr const char* kMarkdown = "report.md";
constexpr const char* kPage = "report.html";
constexpr const char* kManifest = "manifest.json";
constexpr std::size_t kShownProblems = 10;  // Per file.
// The manifest's `page_format`.  It is raised when the same result gives other figures or verdicts.
constexpr int kFigureFormat = 11;
constexpr int kLastFormatWithAllRatios = 6;
constexpr int kFormatThatIgnoredUnfinishedWarmUps = 7;
constexpr int kFormatThatIgnoredClientLimits = 10;

constexpr const char* kRewrite = "write it again with `walrus-harness report --write BUNDLE`";

// Regular files below the bundle, by relative path; without the manifest itself and without the
// data that a run may have been told to keep.
Result<std::vector<std::string>> files_of(const std::string& directory) {
    std::vector<std::string> names;
    std::error_code error;
    for (auto it = fs::recursive_directory_iterator(directory, error);
         !error && it != fs::recursive_directory_iterator(); it.increment(error)) {
        const std::string name = fs::relative(it->path(), directory).generic_string();
        if (it->is_directory() && name == "data") it.disable_recursion_pending();
        if (it->is_regular_file() && name != kManifest) names.push_back(name);
    }
    if (error) return os_error("list", directory, error.value());
    std::ranges::sort(names);
    return names;
}

Result<json> make_manifest(const std::string& directory) {
    const auto names = files_of(directory);
    if (!names) return names.error();
    json files = json::object();
    for (const std::string& name : *names) {
        const auto text = read_whole_file(directory + "/" + name);
        if (!text) return text.error();
        files[name] = {{"size_bytes", text->size()}, {"sha256", sha256_hex(*text)}};
    }
    return json{{"schema", kManifestSchema}, {"page_format", kFigureFormat}, {"files", files}};
}

// Returns the computed figures with the stored wording of their sentences.
json with_stored_wording(json computed, const json& stored) {
    constexpr std::array kSentences = {
        "/workload",          "/skipped",   "/no_verdict",    "/anomalies", "/warnings/",
        "/warming_up",        "/saturated", "/client_limit",  "/no_ratio",  "/unfinished_search",
        "/quorum_difference", "/cut_short", "/limit/evidence"};
    for (const json& change : json::diff(computed, stored)) {
        const std::string path = change.at("path");
        const auto is_in_path = [&](const char* key) {
            return path.find(key) != std::string::npos;
        };
        if (change.at("op") != "replace" || std::ranges::none_of(kSentences, is_in_path)) continue;
        json& sentence = computed.at(json::json_pointer(path));
        if (is_rewording(change.at("value"), sentence)) sentence = change.at("value");
    }
    return computed;
}

// Everything that verification finds, and how it looks for it.
class Verifier {
public:
    explicit Verifier(const std::string& directory) : directory_(directory) {}

    Result<Verification> run(const ReportAppendix& appendix) {
        const auto text = read_whole_file(directory_ + "/" + kResult);
        if (!text) return text.error();
        WALRUS_RETURN_IF_ERROR(check_manifest());
        const auto result = parse_result(*text);
        if (!result) {
            problem(kResult, result.error().message);
            return found_;
        }
        for (const std::string& what : contradictions(*result)) problem(kResult, what);
        check_scenario(json::parse(*text).at("scenario"));
        const std::vector<Line> lines = summarise(*result);
        check_figures(figures_json(*result, found_.is_older ? summarise_as_then(*result) : lines));
        verify_pages(directory_, render_markdown(*result, lines) + appendix.markdown,
                     appendix.added_to_page(render_html(*result, lines)), found_);
        return found_;
    }

    Result<Verification> run_manifest() {
        WALRUS_RETURN_IF_ERROR(check_manifest());
        return found_;
    }

private:
    void problem(const std::string& file, const std::string& what) {
        found_.problems.push_back(file + ": " + what);
    }

    Status check_manifest() {
        const auto text = read_whole_file(directory_ + "/" + kManifest);
        if (!text) {
            problem(
                kManifest,
                fmt::format("the file is missing, so checksums cannot be verified; {}", kRewrite));
            return {};
        }
        const json manifest = json::parse(*text, nullptr, false);
        if (!manifest.is_object() || manifest.value("schema", "") != kManifestSchema ||
            !manifest.contains("files") || !manifest.at("files").is_object()) {
            problem(kManifest, fmt::format("is not a {} document", kManifestSchema));
            return {};
        }
        page_format_ = manifest.value("page_format", 0);
        found_.is_older = page_format_ > 0 && page_format_ < kFigureFormat;
        if (page_format_ > kFigureFormat) {
            problem(kManifest,
                    fmt::format("has page format {}, this program writes {}; verify with "
                                "the program that wrote it, or {}",
                                page_format_, kFigureFormat, kRewrite));
        }
        const auto now = make_manifest(directory_);
        if (!now) return now.error();
        compare_hashes(manifest.at("files"), now->at("files"));
        return {};
    }

    void compare_hashes(const json& then, const json& now) {
        for (const auto& [name, entry] : then.items()) {
            ++found_.files;
            if (!now.contains(name)) {
                problem(name, "is in the manifest, but not in the bundle");
            } else if (now.at(name) != entry) {
                problem(name, fmt::format("was changed: its SHA-256 is {}, the manifest says {}",
                                          now.at(name).value("sha256", ""),
                                          entry.is_object() ? entry.value("sha256", "") : "none"));
            }
        }
        for (const auto& [name, entry] : now.items()) {
            if (!then.contains(name)) problem(name, "is in the bundle, but not in the manifest");
        }
    }

    void check_scenario(const json& ours) {
        const auto text = read_whole_file(directory_ + "/scenario.json");
        if (!text) return;  // The result holds it as well.
        const json document = json::parse(*text, nullptr, false);
        for (const std::string& what : json_differences(ours, document, kShownProblems)) {
            problem("scenario.json", what + " in result.json");
        }
    }

    void check_figures(const json& computed) {
        for (const json& line : computed.at("lines")) found_.figures += line.at("figures").size();
        found_.figures += computed.at("floor").size();
        const auto text = read_whole_file(directory_ + "/" + kFigures);
        if (!text) {
            problem(kFigures, fmt::format("the file is missing; {}", kRewrite));
            return;
        }
        const json stored = json::parse(*text, nullptr, false);
        if (stored.is_discarded()) {
            problem(kFigures, "is not JSON");
            return;
        }
        const json expected =
            with_stored_wording(found_.is_older ? as_then(computed, stored) : computed, stored);
        for (const std::string& what : json_differences(expected, stored, kShownProblems)) {
            problem(kFigures, what);
        }
    }

    // Returns the lines with the ratios that the bundle's page format gave.
    std::vector<Line> summarise_as_then(RunResult result) const {
        if (page_format_ <= kLastFormatWithAllRatios) return summarise_with_all_ratios(result);
        if (page_format_ != kFormatThatIgnoredUnfinishedWarmUps) return summarise(result);
        for (RowResult& row : result.rows)
            for (SystemResult& system : row.systems)
                for (Repetition& repetition : system.repetitions)
                    repetition.write.effective_config.erase("warm_up");
        return summarise(result);
    }

    // Figures have been added since, and what follows from them is judged anew; the old ones are as
    // they were.
    json as_then(json computed, const json& stored) const {
        json& lines = computed.at("lines");
        const bool has_same_verdicts =
            page_format_ == kFormatThatIgnoredClientLimits &&
            std::ranges::none_of(lines, [](const json& line) {
                return line.contains("client_limit") || line.contains("unfinished_search");
            });
        const json none = json::object();
        for (std::size_t i = 0; i < lines.size(); ++i) {
            json& line = lines[i];
            const json::json_pointer at("/lines/" + std::to_string(i));
            const json& old = stored.contains(at) ? stored.at(at) : none;
            const bool by_latency = line.value("/figures/p50_ratio"_json_pointer, none) != none;
            const auto keep_old = [&](std::initializer_list<const char*> keys) {
                for (const char* judged : keys) {
                    line.erase(judged);
                    if (old.contains(judged)) line[judged] = old.at(judged);
                }
            };
            keep_old({"no_verdict", "withheld", "anomalies", "expectations", "warming_up",
                      "saturated", "client_limit", "unfinished_search", "limit"});
            if (!has_same_verdicts) keep_old({"verdict", "p50_verdict"});
            if (page_format_ < kFormatThatIgnoredClientLimits) keep_old({"derived_class"});
            json& figures = line.at("figures");
            const json& old_figures = old.contains("figures") ? old.at("figures") : none;
            for (const char* added : {"slowest_ns", "p50_ratio", "p50_ratio_low", "p50_ratio_high",
                                      "bytes_per_s", "window_ns", "quotient", "p50_quotient"}) {
                if (!old_figures.contains(added)) figures.erase(added);
            }
            // The anomalies of failed repetitions were not counted.
            if (figures.contains("failed") && figures.at("failed").at("value") != 0 &&
                old_figures.contains("anomalies")) {
                figures["anomalies"] = old_figures.at("anomalies");
            }
            for (const char* ratio : {"ratio", "ratio_low", "ratio_high"}) {
                if (by_latency && old_figures.contains(ratio))
                    figures[ratio] = old_figures.at(ratio);
            }
        }
        return computed;
    }

    const std::string directory_;
    int page_format_ = 0;
    Verification found_;
};

}  // namespace

std::string sha256_hex(std::string_view data) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    const int ok =
        EVP_Digest(data.data(), data.size(), digest.data(), &size, EVP_sha256(), nullptr);
    WALRUS_ASSERT(ok == 1);
    std::string text;
    for (unsigned i = 0; i < size; ++i) text += fmt::format("{:02x}", digest[i]);
    return text;
}

Result<RunResult> read_bundle(const std::string& bundle_directory) {
    const auto text = read_whole_file(bundle_directory + "/" + kResult);
    if (!text) return text.error();
    auto result = parse_result(*text);
    if (!result) {
        return Error{result.error().code, bundle_directory + "/" + result.error().message};
    }
    return result;
}

Status write_report(const std::string& bundle_directory, const ReportAppendix& appendix) {
    const auto result = read_bundle(bundle_directory);
    if (!result) return result.error();
    const std::vector<Line> lines = summarise(*result);
    const std::string base = bundle_directory + "/";
    WALRUS_RETURN_IF_ERROR(
        write_whole_file(base + kFigures, figures_json(*result, lines).dump(1) + "\n"));
    WALRUS_RETURN_IF_ERROR(
        write_whole_file(base + kMarkdown, render_markdown(*result, lines) + appendix.markdown));
    WALRUS_RETURN_IF_ERROR(
        write_whole_file(base + kPage, appendix.added_to_page(render_html(*result, lines))));
    return write_manifest(bundle_directory);
}

Status write_manifest(const std::string& bundle_directory) {
    const auto manifest = make_manifest(bundle_directory);
    if (!manifest) return manifest.error();
    return write_whole_file(bundle_directory + "/" + kManifest, manifest->dump(1) + "\n");
}

void verify_pages(const std::string& bundle_directory, const std::string& markdown,
                  const std::string& html, Verification& found) {
    for (const bool is_html : {false, true}) {
        const std::string name = is_html ? kPage : kMarkdown;
        const auto stored = read_whole_file(fmt::format("{}/{}", bundle_directory, name));
        if (!stored) {
            found.problems.push_back(fmt::format("{}: the file is missing; {}", name, kRewrite));
        } else if (found.is_older) {
            found.notes.push_back(
                name + ": checked by its checksum only, because an earlier version wrote it");
        } else {
            auto changes = changed_figures(*stored, is_html ? html : markdown, is_html);
            changes.resize(std::min(changes.size(), kShownProblems));
            for (const std::string& change : changes)
                found.problems.push_back(fmt::format("{}: {}", name, change));
        }
    }
}

Result<Verification> verify_manifest(const std::string& bundle_directory) {
    return Verifier(bundle_directory).run_manifest();
}

Result<Verification> verify_bundle(const std::string& bundle_directory,
                                   const ReportAppendix& appendix) {
    return Verifier(bundle_directory).run(appendix);
}

}  // namespace walrus::harness
