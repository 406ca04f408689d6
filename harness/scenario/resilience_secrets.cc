#include "harness/scenario/resilience_secrets.h"

#include <fmt/format.h>

#include <optional>

#include "harness/driver/secrets.h"
#include "harness/scenario/scenario_parts.h"
#include "harness/scenario/toml_document.h"

namespace walrus::harness {
namespace {

// Returns the masked value if `node`, whose dotted name is `name`, is a setting with a secret.
std::optional<std::string> masked_setting(const toml::node& node, const std::string& name) {
    const bool is_command =
        name == ".fault.inject" || name == ".fault.heal" || name == ".fault.verify";
    const bool is_setting = name.find(".settings.") != std::string::npos;
    if (!node.is_value() || !(is_setting || is_command)) return std::nullopt;
    if (is_secret(name)) return std::string(kMaskedSecret);
    const std::string value = node.value_or(std::string());
    const std::string masked = mask_secret_argument(value);
    return masked == value ? std::nullopt : std::optional(masked);
}

// Masks the secrets below `node`, whose dotted name is `name`.  Returns true if there were any.
bool mask_below(toml::node& node, const std::string& name) {
    bool changed = false;
    if (toml::array* array = node.as_array()) {
        for (toml::node& element : *array) changed = mask_below(element, name) || changed;
    }
    toml::table* table = node.as_table();
    if (table == nullptr) return changed;
    Settings masked;
    for (auto&& [key, child] : *table) {
        const std::string child_name = fmt::format("{}.{}", name, key.str());
        if (const auto value = masked_setting(child, child_name)) {
            masked[std::string(key.str())] = *value;
        }
        changed = mask_below(child, child_name) || changed;
    }
    for (const auto& [key, value] : masked) table->insert_or_assign(key, value);
    return changed || !masked.empty();
}

Override mask_override(const Override& change) {
    const std::size_t equals = change.find('=');
    if (equals == std::string::npos) return change;
    const std::string name = change.substr(0, equals);
    const std::string text = change.substr(equals + 1);
    // A value that is not TOML is a string, as it is when the override is applied.
    toml::table parsed = parse_toml("v = " + text, "", {}).value_or(toml::table{{"v", text}});
    toml::node& value = *parsed.get("v");
    if (const auto masked = masked_setting(value, name)) return fmt::format("{}={}", name, *masked);
    return mask_below(value, name) ? fmt::format("{}={}", name, inline_toml(value)) : change;
}

}  // namespace

std::string mask_scenario_text(const std::string& text) {
    auto root = parse_toml(text, "", {});
    if (!root || !mask_below(*root, "")) return text;
    return "# Secrets were removed from this copy of the scenario.\n" + document_text(*root);
}

std::vector<Override> mask_overrides(std::vector<Override> overrides) {
    for (Override& change : overrides) change = mask_override(change);
    return overrides;
}

std::string mask_secrets_in_message(std::string message, const SystemSpec& system) {
    for (const auto& [name, value] : system.settings) {
        if (value.empty() || !is_secret(name)) continue;
        for (std::size_t at = message.find(value); at != std::string::npos;
             at = message.find(value, at + kMaskedSecret.size())) {
            message.replace(at, value.size(), kMaskedSecret);
        }
    }
    return message;
}

}  // namespace walrus::harness
