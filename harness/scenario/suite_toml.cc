#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "harness/driver/file_descriptor.h"
#include "harness/scenario/resilience.h"
#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/toml_reader.h"
#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

// Reads the key `scenarios`, and returns its paths as seen from the working directory.
std::vector<std::string> read_suite_paths(TomlTable& table, const std::string& suite_path) {
    std::vector<std::string> paths = table.texts("scenarios");
    for (std::string& path : paths) {
        path = (std::filesystem::path(suite_path).parent_path() / path).lexically_normal();
        if (std::error_code error; !std::filesystem::exists(path, error)) {
            table.problem("scenarios", fmt::format("{} does not exist", path));
        }
    }
    return paths;
}

// Returns the name in a scenario file.  Problems with the file are reported when it is loaded.
std::string name_in_scenario_file(const std::string& path) {
    const auto root = parse_toml(read_whole_file(path).value_or(""), path, {});
    const std::string stem = std::filesystem::path(path).stem();
    return root ? (*root)["name"].value_or(stem) : stem;
}

}  // namespace

Result<Suite> load_suite(const std::string& path) {
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    const auto root = parse_toml(*text, path, {});
    if (!root) return root.error();
    Problems problems(path);
    TomlTable table(*root, "suite", problems);
    table.text("kind", "");
    Suite suite;
    suite.name = table.required_text("name");
    suite.title = table.text("title", suite.name);
    const std::vector<std::string> common_paths = read_suite_paths(table, path);
    const std::vector<Override> common_overrides = table.texts("set");
    std::vector<std::string> names;
    for (const toml::table* node : table.tables("variant")) {
        TomlTable variant(*node, "[[variant]]", problems);
        const std::string& name = names.emplace_back(variant.required_text("name"));
        if (std::ranges::count(names, name) > 1) {
            variant.problem("name", fmt::format("two variants are called \"{}\"", name));
        }
        std::vector<std::string> paths = read_suite_paths(variant, path);
        if (!variant.has("scenarios")) paths = common_paths;
        if (paths.empty()) variant.problem("scenarios", "a variant needs at least one");
        const std::vector<Override> own = variant.texts("set");
        for (const std::string& scenario : paths) {
            SuiteEntry entry{scenario, common_overrides};
            entry.overrides.push_back(
                "name=" + toml_string(fmt::format("{}-{}", name_in_scenario_file(scenario), name)));
            entry.overrides.insert(entry.overrides.end(), own.begin(), own.end());
            suite.scenarios.push_back(std::move(entry));
        }
        variant.finish();
    }
    for (const std::string& scenario : common_paths) {
        if (names.empty()) suite.scenarios.push_back({scenario, common_overrides});
    }
    if (suite.scenarios.empty()) table.problem("scenarios", "a suite needs at least one");
    table.finish();
    if (!problems.empty()) return problems.error();
    return suite;
}

}  // namespace walrus::harness
