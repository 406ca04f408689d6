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
    for (std::string line; std::getline(lines, line);) {
        line = trimmed(line);
        if (line.starts_with('['))
            is_inside = trimmed(line.substr(1, line.find(']') - 1)) == section;
        const std::size_t sign = line.find('=');
        if (!is_inside || sign == std::string::npos || line.starts_with('#') ||
            line.starts_with(';'))
            continue;
        std::string key = trimmed(line.substr(0, sign));
        for (char& c : key) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
        keys[key] = trimmed(line.substr(sign + 1));
    }
}

}  // namespace walrus::objectstore::s3
