#include "harness/scenario/toml_document.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <sstream>
#include <tuple>
#include <vector>

#include "harness/scenario/toml_text.h"

namespace walrus::harness {
namespace {

struct DocumentEntry {
    const toml::key* key;
    const toml::node* value;
};

// Returns the entries in the order of their file.  Entries that were added later come last.
std::vector<DocumentEntry> entries_as_written(const toml::table& table) {
    std::vector<DocumentEntry> entries;
    for (const auto& [key, value] : table) entries.push_back({&key, &value});
    std::ranges::stable_sort(entries, {}, [](const DocumentEntry& entry) {
        const toml::source_position position = entry.key->source().begin;
        return std::tuple(position.line == 0, position.line, position.column);
    });
    return entries;
}

std::string document_key(const toml::key& key) {
    const auto is_bare = [](unsigned char c) {
        return std::isalnum(c) != 0 || c == '_' || c == '-';
    };
    return !key.empty() && std::ranges::all_of(key.str(), is_bare) ? std::string(key.str())
                                                                   : toml_string(key.str());
}

std::string assignment_text(const DocumentEntry& entry) {
    return fmt::format("{} = {}", document_key(*entry.key), inline_toml(*entry.value));
}

// Returns the lines of a table.  Its settings follow under a header, because they can be many.
std::string section_text(const std::string& name, const toml::table& table) {
    std::string text;
    std::string settings;
    for (const DocumentEntry& entry : entries_as_written(table)) {
        const toml::table* inner = entry.value->as_table();
        if (inner == nullptr || entry.key->str() != "settings") {
            text += assignment_text(entry) + "\n";
        } else if (!inner->empty()) {
            settings =
                fmt::format("[{}.settings]\n{}", name, section_text(name + ".settings", *inner));
        }
    }
    return text + settings;
}

}  // namespace

std::string inline_toml(const toml::node& node) {
    std::vector<std::string> parts;
    if (const toml::table* table = node.as_table()) {
        for (const DocumentEntry& entry : entries_as_written(*table))
            parts.push_back(assignment_text(entry));
        return fmt::format("{{ {} }}", fmt::join(parts, ", "));
    }
    if (const toml::array* array = node.as_array()) {
        for (const toml::node& element : *array) parts.push_back(inline_toml(element));
        return fmt::format("[{}]", fmt::join(parts, ", "));
    }
    if (const auto* text = node.as_string()) return toml_string(text->get());
    std::ostringstream text;
    text << toml::toml_formatter(node, toml::format_flags::none);
    return text.str();
}

std::string document_text(const toml::table& root) {
    std::string values;
    std::string sections;
    for (const DocumentEntry& entry : entries_as_written(root)) {
        const std::string name = document_key(*entry.key);
        if (const toml::table* table = entry.value->as_table()) {
            sections += fmt::format("\n[{}]\n{}", name, section_text(name, *table));
        } else if (entry.value->is_array_of_tables()) {
            for (const toml::node& each : *entry.value->as_array())
                sections += fmt::format("\n[[{}]]\n{}", name, section_text(name, *each.as_table()));
        } else {
            values += assignment_text(entry) + "\n";
        }
    }
    return values + sections;
}

}  // namespace walrus::harness
