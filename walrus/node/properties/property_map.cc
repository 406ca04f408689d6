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

// Returns the key and the property of a line, which is at `origin`.
std::pair<std::string, Property> parse_line(const protocol::PropertyLine& line,
                                            std::string origin) {
    const std::string name = protocol::decode_escapes(line.name());
    return {property_key(name),
            {.value = std::string(protocol::trim_property(protocol::decode_escapes(line.value()))),
             .origin = std::move(origin),
             .name = name}};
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
        auto [key, property] = parse_line(line, fmt::format("{}:{}", path, line.number));
        properties[key] = std::move(property);
    }
    return properties;
}

PropertyMap paste_variable(const std::string& variable, const std::string& name,
                           std::string_view value) {
    PropertyMap properties;
    for (const auto& line : protocol::property_lines(fmt::format("{}={}", name, value), true)) {
        auto [key, property] = parse_line(
            line, line.number == 1 ? variable : fmt::format("{} (line {})", variable, line.number));
        // The name of a further line can be a part of a password, so no message may show it.
        property.name = property.origin;
        if (!property.value.empty()) properties[key] = std::move(property);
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
            const std::string value = line.substr(name.size() + 1);
            // Docker makes no link with this prefix, and a listener may be named SERVICE_PORT.
            const bool is_link = !key.starts_with("listener.name.") && is_service_link(name, value);
            if (key.starts_with("cfg.") || value.empty() || is_link) continue;
            // The images pass these variables to Java's command line, and not to the file.
            if (name.ends_with("_OPTS")) {
                properties[key] = {std::string(protocol::trim_property(value)), name, name};
                continue;
            }
            for (auto& [pasted_key, property] : paste_variable(name, key, value))
                if (pasted_key == key || !properties.contains(pasted_key))
                    properties[pasted_key] = std::move(property);
        }
    }
    return properties;
}

}  // namespace walrus::node::properties
