#include "harness/scenario/resilience_secrets.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <optional>
#include <sstream>

#include "harness/driver/file_descriptor.h"
#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/toml_document.h"

namespace walrus::harness {
namespace {

// Returns the masked value if `node`, whose dotted name is `name`, is a setting with a secret.
std::optional<std::string> masked_setting(const toml::node& node, const std::string& name,
                                          const SecretValues& secrets) {
    if (!node.is_value()) return std::nullopt;
    const std::string value = node.is_string() ? node.value_or(std::string()) : inline_toml(node);
    std::string masked = value;
    if (const std::size_t at = name.find(".settings."); at != std::string::npos) {
        masked = secrets.mask_setting(name.substr(at), value);
    } else if (name.ends_with(".inject") || name.ends_with(".heal") || name.ends_with(".verify")) {
        masked = secrets.mask_setting("", value);
    } else if (name.ends_with("title")) {
        masked = secrets.mask(value);
    }
    return masked == value ? std::nullopt : std::optional(masked);
}

// Masks the secrets below `node`, whose dotted name is `name`.  Returns true if there were any.
bool mask_below(toml::node& node, const std::string& name, const SecretValues& secrets) {
    bool changed = false;
    if (toml::array* array = node.as_array()) {
        for (toml::node& element : *array) changed = mask_below(element, name, secrets) || changed;
    }
    toml::table* table = node.as_table();
    if (table == nullptr) return changed;
    Settings masked;
    for (auto&& [key, child] : *table) {
        const std::string child_name = fmt::format("{}.{}", name, key.str());
        if (const auto value = masked_setting(child, child_name, secrets)) {
            masked[std::string(key.str())] = *value;
        }
        changed = mask_below(child, child_name, secrets) || changed;
    }
    for (const auto& [key, value] : masked) table->insert_or_assign(key, value);
    return changed || !masked.empty();
}

Override mask_override(const Override& change, const SecretValues& secrets) {
    const std::size_t equals = change.find('=');
    if (equals == std::string::npos) return change;
    const std::string name = change.substr(0, equals);
    const std::string text = change.substr(equals + 1);
    // A value that is not TOML is a string, as it is when the override is applied.
    toml::table parsed = parse_toml("v = " + text, "", {}).value_or(toml::table{{"v", text}});
    toml::node& value = *parsed.get("v");
    if (const auto masked = masked_setting(value, name, secrets))
        return fmt::format("{}={}", name, *masked);
    return mask_below(value, name, secrets) ? fmt::format("{}={}", name, inline_toml(value))
                                            : change;
}

void mask_strings(nlohmann::json& node, bool is_message, const SecretValues& secrets) {
    constexpr auto kMessageKeys = std::to_array<std::string_view>(
        {"what", "why", "version", "error", "warnings", "notes", "skipped", "no_verdict",
         "rejected", "command_line", "effective_config", "counters", "first_client_error"});
    if (node.is_string() && is_message) node = secrets.mask(node.get<std::string>());
    if (!node.is_structured()) return;
    for (const auto& item : node.items())
        mask_strings(item.value(), is_message || std::ranges::count(kMessageKeys, item.key()) > 0,
                     secrets);
}

}  // namespace

std::string mask_scenario_text(const std::string& text, const SecretValues& secrets) {
    auto root = parse_toml(text, "", {});
    if (!root || !mask_below(*root, "", secrets)) return text;
    return "# The secrets that the harness recognised are masked. Look for others before you share "
           "this file.\n" +
           document_text(*root);
}

std::vector<Override> mask_overrides(std::vector<Override> overrides, const SecretValues& secrets) {
    for (Override& change : overrides) change = mask_override(change, secrets);
    return overrides;
}

void mask_messages(nlohmann::json& document, const SecretValues& secrets) {
    if (!secrets.empty()) mask_strings(document, false, secrets);
}

Status mask_message_lines(const std::string& path, const SecretValues& secrets) {
    const std::string text = secrets.empty() ? "" : read_whole_file(path).value_or("");
    if (!secrets.occur_in(text)) return {};
    std::string masked;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line) && !lines.eof();) {
        auto document =
            secrets.occur_in(line) ? nlohmann::json::parse(line, nullptr, false) : nlohmann::json();
        mask_messages(document, secrets);
        masked += (document.is_object() ? document.dump() : line) + "\n";
    }
    return write_whole_file(path, masked);
}

}  // namespace walrus::harness
