#include <fmt/format.h>
#include <fmt/ranges.h>
#include <toml++/toml.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "walrus/node/config/config.h"

namespace walrus::node {
namespace {

std::optional<std::string> scalar_text(const toml::node& node) {
    if (const auto text = node.value_exact<std::string>()) return *text;
    if (const auto flag = node.value_exact<bool>()) return *flag ? "true" : "false";
    if (const auto number = node.value_exact<std::int64_t>()) return fmt::format("{}", *number);
    return std::nullopt;
}

// NAME=VALUE for each value of a table.  In TOML the dots of retention.ms make tables in tables.
bool add_table(const toml::table& table, const std::string& prefix,
               std::vector<std::string>& values) {
    for (const auto& [key, value] : table) {
        const std::string name = prefix + std::string(key.str());
        if (const toml::table* const inner = value.as_table(); inner != nullptr) {
            if (!add_table(*inner, name + ".", values)) return false;
            continue;
        }
        const auto text = scalar_text(value);
        if (!text) return false;
        values.push_back(fmt::format("{}={}", name, *text));
    }
    return true;
}

// The values of a setting: one scalar, an array of them, or a table as NAME=VALUE.
std::optional<std::vector<std::string>> values_of(const toml::node& node, bool is_list) {
    std::vector<std::string> values;
    if (const toml::table* table = node.as_table(); table != nullptr && is_list) {
        if (!add_table(*table, "", values)) return std::nullopt;
        return values;
    }
    if (const toml::array* array = node.as_array(); array != nullptr && is_list) {
        for (const toml::node& value : *array) {
            const auto text = scalar_text(value);
            if (!text) return std::nullopt;
            values.push_back(*text);
        }
        return values;
    }
    const auto text = scalar_text(node);
    if (!text) return std::nullopt;
    values.push_back(*text);
    return values;
}

}  // namespace

// A stream may be one of the shell's, <(...): only its end tells how long it is.
Result<std::string> read_config_text(const std::string& path) {
    constexpr std::size_t kMostBytes = 1 << 20;
    std::error_code ignored;  // Opening it says more.
    if (std::filesystem::is_directory(path, ignored))
        return Error{
            Errc::kInvalidArgument,
            fmt::format("configuration file {} is a directory; give the path of a TOML file",
                        path)};
    errno = 0;
    std::ifstream file(path, std::ios::binary);
    if (!file) {
        const Errc code = errno == ENOENT ? Errc::kNotFound : Errc::kIo;
        return Error{
            code, fmt::format("cannot open configuration file {}: {}", path, std::strerror(errno))};
    }
    std::string text(kMostBytes + 1, '\0');
    file.read(text.data(), static_cast<std::streamsize>(text.size()));
    if (file.bad()) return Error{Errc::kIo, fmt::format("cannot read configuration file {}", path)};
    text.resize(static_cast<std::size_t>(file.gcount()));
    if (text.size() > kMostBytes)
        return Error{Errc::kTooLarge,
                     fmt::format("configuration file {} is larger than the limit of 1 MiB", path)};
    return text;
}

Result<std::vector<Given>> read_config_file(const std::string& path) {
    const auto text = read_config_text(path);
    if (!text) return text.error();
    return parse_config_file(path, *text);
}

Result<std::vector<Given>> parse_config_file(const std::string& path, const std::string& text) {
    toml::table table;
    try {
        table = toml::parse(text, path);
    } catch (const toml::parse_error& error) {
        return Error{
            Errc::kInvalidArgument,
            fmt::format("{}:{}: {}", path, error.source().begin.line, error.description())};
    }

    const std::vector<std::string> known = setting_names();
    std::vector<Given> given;
    std::vector<std::string> problems;
    for (const auto& [key, node] : table) {
        const std::string name(key.str());
        const std::string origin = fmt::format("{}:{}", path, key.source().begin.line);
        const Setting* setting = find_setting(name);
        if (setting == nullptr) {
            problems.push_back(
                fmt::format("{}: unknown setting {}{}", origin, name, suggestion(name, known)));
            continue;
        }
        if (name != setting->name && table.contains(setting->name)) {
            problems.push_back(fmt::format("{}: {} and {} are the same setting; remove one of them",
                                           origin, name, setting->name));
            continue;
        }
        auto values = values_of(node, setting->is_list);
        if (!values) {
            problems.push_back(fmt::format("{}: {}: must be a string, an integer, true or false{}",
                                           origin, name,
                                           setting->is_list ? ", or a list of such values" : ""));
            continue;
        }
        if (values->empty()) continue;  // A list without elements changes nothing.
        given.push_back({name, *std::move(values), origin});
    }
    if (!problems.empty())
        return Error{Errc::kInvalidArgument, fmt::format("{}", fmt::join(problems, "\n"))};
    return given;
}

}  // namespace walrus::node
