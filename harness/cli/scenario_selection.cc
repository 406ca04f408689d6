#include "harness/cli/scenario_selection.h"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <filesystem>

#include "harness/driver/settings.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

// Returns the scenarios in a directory, sorted by name.  Suites and driver files are left out.
Result<std::vector<std::string>> scenarios_in(const std::string& directory) {
    std::vector<std::string> found;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
        if (entry.path().extension() != ".toml") continue;
        const auto kind = document_kind(entry.path());
        if (!kind) return kind.error();
        if (*kind != DocumentKind::kSuite && *kind != DocumentKind::kDriver)
            found.push_back(entry.path());
    }
    std::ranges::sort(found);
    if (!found.empty()) return found;
    return Error{Errc::kNotFound, fmt::format("the directory {} has no scenario files", directory)};
}

}  // namespace

Result<std::vector<SuiteEntry>> expand_suites(const std::vector<std::string>& paths) {
    std::vector<SuiteEntry> all;
    for (const std::string& path : paths) {
        if (std::error_code error; std::filesystem::is_directory(path, error)) {
            const auto inside = scenarios_in(path);
            if (!inside) return inside.error();
            for (const std::string& file : *inside) all.push_back({file});
            continue;
        }
        const auto kind = document_kind(path);
        if (!kind) return kind.error();
        if (*kind != DocumentKind::kSuite) {
            all.push_back({path});
            continue;
        }
        const auto suite = load_suite(path);
        if (!suite) return suite.error();
        all.insert(all.end(), suite->scenarios.begin(), suite->scenarios.end());
    }
    return all;
}

Result<std::vector<std::size_t>> select_scenarios(const std::vector<std::string>& names,
                                                  const RunArguments& arguments) {
    std::vector<bool> is_named(names.size(), arguments.scenario_patterns.empty());
    for (const std::string& pattern : arguments.scenario_patterns) {
        bool has_match = false;
        for (std::size_t i = 0; i < names.size(); ++i) {
            if (::fnmatch(pattern.c_str(), names[i].c_str(), 0) == 0)
                is_named[i] = has_match = true;
        }
        if (has_match) continue;
        const std::vector<std::string_view> known(names.begin(), names.end());
        return Error{Errc::kInvalidArgument, fmt::format("--scenario: no scenario matches \"{}\"{}",
                                                         pattern, did_you_mean(pattern, known))};
    }
    const std::string shard = arguments.shard.empty() ? "1/1" : arguments.shard;
    const std::size_t slash = shard.find('/');
    const std::uint64_t first = parse_number<std::uint64_t>(shard.substr(0, slash)).value_or(0);
    const std::uint64_t stride = parse_number<std::uint64_t>(shard.substr(slash + 1)).value_or(0);
    if (slash == std::string::npos || first == 0 || first > stride)
        return Error{
            Errc::kInvalidArgument,
            fmt::format("--shard: \"{}\" is not K/N with K from 1 to N, such as 2/4", shard)};
    std::vector<std::size_t> selected;
    std::uint64_t named = 0;
    for (std::size_t i = 0; i < names.size(); ++i) {
        if (is_named[i] && named++ % stride == first - 1) selected.push_back(i);
    }
    if (!selected.empty() || names.empty()) return selected;
    return Error{
        Errc::kInvalidArgument,
        fmt::format("--shard {} selects none of the {} scenarios; use fewer shards", shard, named)};
}

}  // namespace walrus::harness
