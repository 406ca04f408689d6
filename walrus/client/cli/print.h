// How verbs print what they found.
#pragma once

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/client/cli/context.h"

namespace walrus::client {

using Json = nlohmann::ordered_json;

// One document: over several lines for -o json, on one for jsonl.
void print_json(const Context& context, const Json& json);
// The elements of a list: as one document, or one a line.
void print_json_list(const Context& context, const Json& list);

// Prints one line of text output.  Control characters in it are escaped (base/printable.h).
void print_escaped_line(std::string_view line);
template <class... Arguments>
void print_line(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
    print_escaped_line(fmt::format(format, std::forward<Arguments>(arguments)...));
}

// Returns a field of a JSON object as text, or "-" if the field is missing, null or an empty list.
std::string field_text(const Json& json, const char* field);

// A table whose columns are as wide as their contents.  A column whose heading ends in '>' is
// right-aligned.  Control characters in the cells are escaped.
class Table {
public:
    explicit Table(std::vector<std::string> heads) : heads_(std::move(heads)) {}

    void add(std::vector<std::string> row);
    // Nothing but the head when it is empty.
    void print(const Context& context) const;

private:
    std::vector<std::string> heads_;
    std::vector<std::vector<std::string>> rows_;
};

}  // namespace walrus::client
