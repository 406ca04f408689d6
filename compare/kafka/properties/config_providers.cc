#include "compare/kafka/properties/config_providers.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <regex>

#include "compare/kafka/properties/properties_file.h"
#include "harness/driver/file_descriptor.h"

namespace walrus::compare {
namespace {

// Returns true if `allowed_paths` is empty, or names the file or a directory above it.
bool is_allowed_path(const std::string& path, const std::string& allowed_paths) {
    if (allowed_paths.empty()) return true;
    std::error_code ignored;
    const std::filesystem::path file = std::filesystem::weakly_canonical(path, ignored);
    return std::ranges::any_of(split_property_list(allowed_paths), [&](const std::string& allowed) {
        const auto relative = file.lexically_relative(std::filesystem::canonical(allowed, ignored));
        return !relative.empty() && *relative.begin() != "..";
    });
}

Result<std::string> provide_from_environment(const std::string& name, const std::string& pattern) {
    try {
        if (!pattern.empty() && !std::regex_match(name, std::regex(pattern))) {
            return Error{Errc::kInvalidArgument, "the name does not match allowlist.pattern"};
        }
    } catch (const std::regex_error&) {
        return Error{Errc::kInvalidArgument,
                     "allowlist.pattern is not a supported regular expression"};
    }
    if (const char* value = std::getenv(name.c_str())) return std::string(value);
    return Error{Errc::kNotFound, "the environment variable is not set"};
}

// Returns the value for `reference`, which is "path:key" or "key".
Result<std::string> provide_value(const harness::Settings& properties, const std::string& provider,
                                  const std::string& reference) {
    const std::string prefix = "config.providers." + provider;
    const std::string type = property_value(properties, prefix + ".class");
    const std::size_t colon = reference.find(':');
    const std::string key = reference.substr(colon + 1);
    if (type.ends_with(".EnvVarConfigProvider")) {
        return provide_from_environment(
            key, property_value(properties, prefix + ".param.allowlist.pattern"));
    }
    const bool is_directory = type.ends_with(".DirectoryConfigProvider");
    if (!is_directory && !type.ends_with(".FileConfigProvider")) {
        return Error{Errc::kUnsupported,
                     fmt::format("{}.class must be Kafka's FileConfigProvider, "
                                 "DirectoryConfigProvider or EnvVarConfigProvider",
                                 prefix)};
    }
    if (colon == std::string::npos)
        return Error{Errc::kInvalidArgument, "it needs a path and a key"};
    const std::string path = reference.substr(0, colon) + (is_directory ? "/" + key : "");
    if (!is_allowed_path(path, property_value(properties, prefix + ".param.allowed.paths"))) {
        return Error{Errc::kInvalidArgument, "the file is outside allowed.paths"};
    }
    auto text = harness::read_whole_file(path);
    if (!text || is_directory) return text;
    const auto values = parse_properties(*text, path, PropertySyntax::kJava);
    if (!values) return values.error();
    if (values->contains(key)) return values->at(key);
    return Error{Errc::kNotFound, "the file does not have that key"};
}

}  // namespace

Result<std::vector<ProvidedValue>> resolve_config_providers(harness::Settings& properties) {
    const harness::Settings given = properties;
    const auto declared = split_property_list(property_value(given, "config.providers"));
    std::erase_if(properties,
                  [](const auto& each) { return each.first.starts_with("config.providers"); });
    std::vector<ProvidedValue> provided;
    for (auto& [name, text] : properties) {
        for (std::size_t at = text.find("${"); at != text.npos; at = text.find("${", at)) {
            const std::size_t colon = text.find(':', at);
            const std::size_t end = text.find('}', at);
            if (end == text.npos) break;
            const std::string provider = colon < end ? text.substr(at + 2, colon - at - 2) : "";
            const bool is_declared = std::ranges::count(declared, provider) > 0;
            if (!is_declared && provider != "file" && provider != "directory" &&
                provider != "env") {
                ++at;  // This is ordinary text, for example a part of a password.
                continue;
            }
            const Result<std::string> value =
                is_declared
                    ? provide_value(given, provider, text.substr(colon + 1, end - colon - 1))
                    : Error{Errc::kNotFound, "config.providers does not list that provider"};
            if (!value) {
                return Error{Errc::kInvalidArgument,
                             fmt::format("{}: cannot resolve {}: {}", name,
                                         text.substr(at, end + 1 - at), value.error().message)};
            }
            text.replace(at, end + 1 - at, *value);
            at += value->size();
            provided.push_back({name, std::string(trim_property(*value))});
        }
        // Kafka trims every value, so the file of a secret may end with a line break.
        if (text != given.at(name)) text = std::string(trim_property(text));
    }
    return provided;
}

}  // namespace walrus::compare
