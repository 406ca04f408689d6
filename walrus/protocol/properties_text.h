// The syntax of the properties files of Kafka's brokers and clients.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::protocol {

struct PropertyLine {
    std::size_t number = 0;
    std::string text;

    std::string_view name() const;
    // Returns the text after the separator, with its escapes.
    std::string_view value() const;
};

// Returns the lines that are neither empty nor comments.  For Java, joins continued lines.
std::vector<PropertyLine> property_lines(std::string_view text, bool is_java);
// Replaces Java's backslash escapes.
std::string decode_escapes(std::string_view text);
// Appends a UTF-16 code unit to UTF-8 text, and joins the two halves of a surrogate pair.
void append_code_unit(std::uint32_t unit, std::string& text);

// Returns the options of a JAAS entry: LoginModule required name="value" name='value';
// An entry that parse_jaas_entry() rejects has no options.
std::map<std::string, std::string> jaas_options(std::string_view entry);

// Returns the items of a comma-separated list, without surrounding white space.
std::vector<std::string> split_property_list(std::string_view value);
std::string_view trim_property(std::string_view text);
std::string lower_case_property(std::string value);

}  // namespace walrus::protocol
