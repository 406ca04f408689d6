#include "walrus/node/properties/property_map.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/node/config/config.h"
#include "walrus/protocol/properties_text.h"
#include "walrus/protocol/utf8.h"

namespace walrus::node::properties {
namespace {

std::string to_utf8(std::string_view content) {
    if (content.starts_with("\xEF\xBB\xBF")) content.remove_prefix(3);
    const auto byte = [&](std::size_t at) -> std::uint32_t {
        return static_cast<unsigned char>(content[at]);
    };
    std::string text;
    if (content.starts_with("\xFF\xFE") || content.starts_with("\xFE\xFF")) {
        const std::size_t high = content[0] == '\xFF' ? 1 : 0;
        for (std::size_t i = 2; i + 1 < content.size(); i += 2)
            protocol::append_code_unit(byte(i + high) << 8 | byte(i + 1 - high), text);
        return text;
    }
    if (protocol::is_utf8(content)) return std::string(content);
    for (std::size_t i = 0; i < content.size(); ++i) protocol::append_code_unit(byte(i), text);
    return text;
}

// One underscore stands for a dot, two for an underscore, and three for a hyphen.
std::string name_of_variable(std::string_view variable) {
    std::string name;
    while (!variable.empty()) {
        const std::size_t run =
            std::min({variable.find_first_not_of('_'), variable.size(), std::size_t{3}});
        name += run == 0 ? variable.front() : "._-"[run - 1];
        variable.remove_prefix(std::max<std::size_t>(run, 1));
    }
    return protocol::lower_case_property(name);
}

}  // namespace

std::string property_key(std::string name) {
    if (!name.starts_with("listener.name.")) return name;
    std::ranges::replace(name, '_', '.');
    std::ranges::replace(name, '-', '.');
    return protocol::lower_case_property(name);
}

Result<PropertyMap> parse_property_file(const std::string& path, std::string_view content) {
    const std::string text = to_utf8(content);
    if (text.find('\0') != std::string::npos)
        return Error{Errc::kInvalidArgument,
                     fmt::format("configuration file {} is not text; save it as UTF-8", path)};
    PropertyMap properties;
    for (const protocol::PropertyLine& line : protocol::property_lines(text, true)) {
        const std::string name = protocol::decode_escapes(line.name());
        properties[property_key(name)] = {
            .value = std::string(protocol::trim_property(protocol::decode_escapes(line.value()))),
            .origin = fmt::format("{}:{}", path, line.number),
            .name = name};
    }
    return properties;
}

PropertyMap parse_variables(std::span<const std::string> variables) {
    PropertyMap properties;
    for (const std::string_view prefix : {"KAFKA_", "KAFKA_CFG_"}) {
        for (const std::string& line : variables) {
            const std::string name = line.substr(0, line.find('='));
            if (!name.starts_with(prefix) || name == line) continue;
            const std::string key = property_key(name_of_variable(name.substr(prefix.size())));
            const std::string value(protocol::trim_property(line.substr(name.size() + 1)));
            // Docker makes no link with this prefix, and a listener may be named SERVICE_PORT.
            const bool is_link = !key.starts_with("listener.name.") && is_service_link(name, value);
            if (!key.starts_with("cfg.") && !value.empty() && !is_link)
                properties[key] = {value, name, name};
        }
    }
    return properties;
}

}  // namespace walrus::node::properties
