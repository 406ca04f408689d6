// Finds bundles below directories.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "harness/report/result_json.h"
#include "harness/trend/trend.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr const char* kResultName = "result.json";

// `directory` itself, or what is below it: a bundle holds no other.  Links are not followed, since
// they may lead in a circle.
void find_bundles(const fs::path& directory, std::vector<std::string>& bundles,
                  TrendCollector& collector) {
    std::error_code error;
    if (fs::is_regular_file(directory / kResultName, error)) {
        bundles.push_back(directory.string());
        return;
    }
    std::vector<fs::path> below;
    fs::directory_iterator it(directory, error);
    for (; !error && it != fs::directory_iterator(); it.increment(error)) {
        std::error_code ignored;
        if (it->is_directory(ignored) && !it->is_symlink(ignored)) below.push_back(it->path());
    }
    if (error) collector.leave_out(directory.string(), error.message());
    std::ranges::sort(below);
    for (const fs::path& next : below) find_bundles(next, bundles, collector);
}

// A document of another kind is no damaged one.
std::string why_unreadable(const std::string& text, const Error& error) {
    const auto document = nlohmann::json::parse(text, nullptr, false);
    if (!document.is_object() || !document.contains("schema") ||
        !document.at("schema").is_string() || document.at("schema") == kResultSchema) {
        return error.message;
    }
    return fmt::format("has no results to chart ({})", document.at("schema").get<std::string>());
}

}  // namespace

Result<Trends> read_trends(const std::vector<std::string>& directories) {
    TrendCollector collector;
    std::vector<std::string> bundles;
    for (const std::string& directory : directories) {
        std::error_code error;
        if (!fs::is_directory(directory, error)) {
            return Error{Errc::kNotFound, directory + ": no such directory"};
        }
        find_bundles(directory, bundles, collector);
    }
    if (bundles.empty()) {
        return Error{
            Errc::kNotFound,
            fmt::format("{}: no bundle found; create one with `walrus-harness run --out DIR ...`",
                        fmt::join(directories, ", "))};
    }
    std::ranges::sort(bundles);
    const auto repeated = std::ranges::unique(bundles);
    bundles.erase(repeated.begin(), repeated.end());
    for (const std::string& bundle : bundles) {
        const auto text = read_whole_file(bundle + "/" + kResultName);
        const auto result = text ? parse_result(*text) : Result<RunResult>(text.error());
        if (result) {
            collector.add(bundle, *result);
        } else {
            collector.leave_out(
                bundle, text ? why_unreadable(*text, result.error()) : result.error().message);
        }
    }
    return collector.finish();
}

}  // namespace walrus::harness
