#include "harness/scenario/scenario_parts.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/scenario/text_encoding.h"

namespace walrus::harness {
namespace {

// The nodes that a path of an override names; a last key that does not exist yet is created by
// set_value, so that the check for unknown keys can speak about it.
void set_value(toml::node& node, std::string_view path, const toml::node& value, bool& found,
               bool has_aliases = true) {
    const std::string_view segment = path.substr(0, path.find('.'));
    const bool last = segment.size() == path.size();
    const std::string_view rest = last ? "" : path.substr(segment.size() + 1);
    if (toml::table* table = node.as_table()) {
        // The name of a setting can have dots, as in "client.sasl.password" = "x".
        const bool is_whole_name = !has_aliases && table->contains(path);
        const std::string key(is_whole_name ? path
                              : has_aliases ? key_as_written(*table, segment)
                                            : segment);
        if (last || is_whole_name) {
            table->insert_or_assign(key, value);
            found = true;
            return;
        }
        toml::node* inner = table->get(key);
        if (inner == nullptr) {
            inner = &table->insert_or_assign(segment, toml::table{}).first->second;
        }
        set_value(*inner, rest, value, found, has_aliases && key != "settings");
        return;
    }
    toml::array* array = node.as_array();
    if (array == nullptr) return;
    for (std::size_t i = 0; i < array->size(); ++i) {
        // A step without a name is named after its action.
        const toml::node_view element((*array)[i]);
        const std::string name = element["name"].value_or(element["do"].value_or(std::string()));
        if (segment != "*" && segment != std::to_string(i) && (name.empty() || segment != name)) {
            continue;
        }
        if (!last) set_value((*array)[i], rest, value, found);
    }
}

// "key=value": the value is TOML (5, true, [1, 2], "text"); anything else is taken as text.
Status apply_override(toml::table& root, const Override& change) {
    const auto equals = change.find('=');
    if (equals == std::string::npos || equals == 0) {
        return Error{Errc::kInvalidArgument, fmt::format("--set {}: must be key=value", change)};
    }
    const std::string path = change.substr(0, equals);
    const std::string text = change.substr(equals + 1);
    toml::table parsed;
    try {
        parsed = toml::parse("v = " + text);
    } catch (const toml::parse_error&) {
        parsed = toml::table{{"v", text}};
    }
    bool found = false;
    set_value(root, path, *parsed.get("v"), found);
    if (found) return {};
    return Error{Errc::kInvalidArgument,
                 fmt::format("--set {}: the scenario has no such key or list element", change)};
}

// Returns advice if the line has a number with a unit but without quotes, and otherwise "".
std::string quoting_advice(std::string_view text, std::uint64_t line) {
    for (; line > 1; --line) text.remove_prefix(text.find('\n') + 1);
    text = text.substr(0, text.find_first_of("#\r\n"));
    for (std::size_t equals = text.find('='); equals != text.npos; equals = text.find('=')) {
        text.remove_prefix(std::min(text.size(), text.find_first_not_of(" \t[", equals + 1)));
        const std::string_view value = text.substr(0, text.find_first_of(" \t,]}"));
        if (value.find_first_not_of("0123456789.e") != value.npos &&
            (parse_bytes(value) || parse_duration_ns(value)))
            return fmt::format("; a value with a unit needs quotes, as in \"{}\"", value);
    }
    return "";
}

}  // namespace

Result<toml::table> parse_toml(std::string_view text, const std::string& path,
                               const std::vector<Override>& overrides) {
    WALRUS_RETURN_IF_ERROR(check_utf8(text, path));
    toml::table root;
    try {
        root = toml::parse(text, path);
    } catch (const toml::parse_error& error) {
        Problems problems(path);
        const std::uint64_t line = error.source().begin.line;
        problems.add(line, fmt::format("{}{}", error.description(), quoting_advice(text, line)));
        return problems.error();
    }
    for (const Override& change : overrides) WALRUS_RETURN_IF_ERROR(apply_override(root, change));
    return root;
}

void read_systems(TomlTable& table, std::vector<SystemSpec>& systems, Problems& problems,
                  const std::function<void(TomlTable&, const std::string&)>& read_more) {
    for (const toml::table* node : table.tables("system")) {
        TomlTable inner(*node, "[[system]]", problems);
        SystemSpec system;
        system.name = inner.required_text("name");
        system.driver = inner.required_text("driver");
        system.settings = inner.settings("settings");
        system.line = inner.line();
        if (read_more) read_more(inner, system.name);
        inner.finish();
        if (std::ranges::find(systems, system.name, &SystemSpec::name) != systems.end()) {
            inner.problem("name", fmt::format("two systems are called \"{}\"", system.name));
        }
        systems.push_back(std::move(system));
    }
}

}  // namespace walrus::harness
