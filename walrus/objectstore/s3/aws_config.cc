#include "walrus/objectstore/s3/aws_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <sstream>

#include "walrus/env/whole_file.h"

namespace walrus::objectstore::s3 {
namespace {

constexpr std::uint64_t kConfigFileBytes = 4 << 20;

std::string trimmed(std::string_view text) {
    constexpr std::string_view kBlank = " \t\r\n";
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kBlank)));
    return std::string(text.substr(0, text.find_last_not_of(kBlank) + 1));
}

std::string upper_case(std::string text) {
    for (char& c : text) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    return text;
}

}  // namespace

std::string AwsConfig::variable(std::string_view name) const {
    const auto found = environment_.find(name);
    return found == environment_.end() ? "" : trimmed(found->second);
}

std::string AwsConfig::profile_name() const {
    const std::string name = variable("AWS_PROFILE");
    return name.empty() ? "default" : name;
}

http::Fields AwsConfig::profile() const {
    const std::string name = profile_name();
    http::Fields keys;
    if (name == "default") read_section("AWS_CONFIG_FILE", "config", name, keys);
    read_section("AWS_CONFIG_FILE", "config", "profile " + name, keys);
    read_section("AWS_SHARED_CREDENTIALS_FILE", "credentials", name, keys);
    return keys;
}

// The order is that of the AWS SDKs.  Unlike there, ignore_configured_endpoint_urls spares the
// environment's endpoints, so that a broker that relies on them is never redirected to Amazon.
Result<std::string> AwsConfig::endpoint_url(const std::string& service) const {
    std::string url = variable("AWS_ENDPOINT_URL_" + upper_case(service));
    if (url.empty()) url = variable("AWS_ENDPOINT_URL");
    if (!url.empty()) return url;
    http::Fields keys = profile();
    std::string ignores = variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS");
    if (ignores.empty()) ignores = keys["ignore_configured_endpoint_urls"];
    if (upper_case(ignores) == "TRUE") return std::string();
    if (keys["services"].empty()) return keys["endpoint_url"];
    http::Fields services;
    read_section("AWS_CONFIG_FILE", "config", "services " + keys["services"], services);
    if (services.empty())
        return Error{Errc::kInvalidArgument,
                     fmt::format("the AWS profile '{}' names the section [services {}], which is "
                                 "missing or empty; add that section to the AWS config file",
                                 profile_name(), keys["services"])};
    url = services[service + ".endpoint_url"];
    return url.empty() ? keys["endpoint_url"] : url;
}

Result<std::string> AwsConfig::sts_url(const std::string& region) const {
    Result<std::string> url = endpoint_url("sts");
    if (!url || !url->empty()) return url;
    return fmt::format("https://sts.{}.amazonaws.com{}/", region,
                       region.starts_with("cn-") ? ".cn" : "");
}

Result<std::string> AwsConfig::read_token(const std::string& path) const {
    const auto content = env::read_whole(disk_, path, kConfigFileBytes);
    if (!content) return content.error();
    return trimmed(*content);
}

void AwsConfig::read_section(std::string_view name, std::string_view default_file,
                             const std::string& section, http::Fields& keys) const {
    std::string path = variable(name);
    if (path.empty()) path = fmt::format("{}/.aws/{}", variable("HOME"), default_file);
    std::istringstream lines(env::read_whole(disk_, path, kConfigFileBytes).value_or(""));
    bool is_inside = false;
    std::string parent;  // It is the last outer key, if that key has no value.
    std::size_t parent_indent = 0;
    for (std::string line; std::getline(lines, line);) {
        const std::size_t indent = line.find_first_not_of(" \t");
        line = trimmed(line);
        if (line.starts_with('[')) {
            is_inside = trimmed(line.substr(1, line.find(']') - 1)) == section;
            parent.clear();
        }
        const std::size_t sign = line.find('=');
        if (!is_inside || sign == std::string::npos || line.starts_with('#') ||
            line.starts_with(';'))
            continue;
        std::string key = trimmed(line.substr(0, sign));
        for (char& c : key) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
        const std::string value = trimmed(line.substr(sign + 1));
        if (!parent.empty() && indent > parent_indent) {
            keys[fmt::format("{}.{}", parent, key)] = value;
            continue;
        }
        keys[key] = value;
        parent = value.empty() ? key : "";
        parent_indent = indent;
    }
}

}  // namespace walrus::objectstore::s3
