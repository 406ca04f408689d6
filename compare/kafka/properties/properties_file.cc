#include "compare/kafka/properties/properties_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <vector>

#include "compare/kafka/properties/java_properties.h"

namespace walrus::compare {
namespace {

constexpr std::string_view kBlanks = " \t\f\r\n";

struct PropertyLine {
    std::size_t number = 0;
    std::string text;
};

std::string_view name_in(std::string_view line) {
    return line.substr(0, line.find_first_of("=: \t"));
}

bool is_continued(std::string_view line) {
    const std::size_t backslashes = line.size() - (line.find_last_not_of('\\') + 1);
    return backslashes % 2 == 1;
}

// Returns the lines that are neither empty nor comments.  For Java, joins continued lines.
std::vector<PropertyLine> property_lines(std::string_view text, bool is_java) {
    std::vector<PropertyLine> lines;
    bool continues = false;
    for (std::size_t number = 1; !text.empty(); ++number) {
        const std::size_t end = std::min(text.size(), text.find('\n'));
        std::string_view line = trim_property(text.substr(0, end));
        text.remove_prefix(std::min(text.size(), end + 1));
        if (!continues && (line.empty() || line.front() == '#' || line.front() == '!')) continue;
        if (!continues) lines.push_back({.number = number, .text = ""});
        continues = is_java && is_continued(line);
        if (continues) line.remove_suffix(1);
        lines.back().text += line;
    }
    return lines;
}

void append_utf8(std::uint32_t code, std::string& text) {
    if (code >= 0x800) text += static_cast<char>(0xe0 | (code >> 12));
    if (code >= 0x80) text += static_cast<char>((code >= 0x800 ? 0x80 : 0xc0) | (code >> 6 & 0x3f));
    text += static_cast<char>(code < 0x80 ? code : 0x80 | (code & 0x3f));
}

std::string decode_escapes(std::string_view text) {
    constexpr std::string_view kLetters = "nrtf";
    constexpr std::string_view kControls = "\n\r\t\f";
    std::string decoded;
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] != '\\' || i + 1 == text.size()) {
            decoded += text[i];
            continue;
        }
        const char escaped = text[++i];
        const char* digits = text.data() + i + 1;
        std::uint32_t code = 0;
        if (escaped == 'u' && i + 4 < text.size() &&
            std::from_chars(digits, digits + 4, code, 16).ptr == digits + 4) {
            append_utf8(code, decoded);
            i += 4;
            continue;
        }
        const std::size_t letter = kLetters.find(escaped);
        decoded += letter == std::string_view::npos ? escaped : kControls[letter];
    }
    return decoded;
}

}  // namespace

Result<harness::Settings> parse_properties(std::string_view text, const std::string& path,
                                           PropertySyntax syntax) {
    if (text.find('\0') != std::string_view::npos) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("{}: the file is UTF-16 or binary; save it as UTF-8", path)};
    }
    if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
    const bool is_java =
        syntax == PropertySyntax::kJava ||
        std::ranges::any_of(property_lines(text, false), [](const PropertyLine& line) {
            return is_java_only_property(name_in(line.text));
        });
    harness::Settings properties;
    for (const PropertyLine& line : property_lines(text, is_java)) {
        const std::string_view name = name_in(line.text);
        std::string_view value = trim_property(std::string_view(line.text).substr(name.size()));
        // Java allows a name alone, but such a line could also be a stray password.
        const bool may_stand_alone = syntax == PropertySyntax::kJava || name.starts_with("ssl.");
        if (name.empty() || (value.empty() && !may_stand_alone)) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("{}:{}: the line must be name=value", path, line.number)};
        }
        if (value.starts_with('=') || value.starts_with(':'))
            value = trim_property(value.substr(1));
        properties[std::string(name)] = is_java ? decode_escapes(value) : std::string(value);
    }
    return properties;
}

std::string property_value(const harness::Settings& properties, const std::string& name) {
    const auto found = properties.find(name);
    return found == properties.end() ? "" : found->second;
}

std::optional<std::string> take_property(harness::Settings& properties, std::string_view name) {
    auto node = properties.extract(std::string(name));
    if (node.empty()) return std::nullopt;
    return std::move(node.mapped());
}

std::vector<std::string> split_property_list(std::string_view value) {
    std::vector<std::string> items;
    while (!value.empty()) {
        const std::string_view item = value.substr(0, value.find(','));
        if (!trim_property(item).empty()) items.emplace_back(trim_property(item));
        value.remove_prefix(std::min(value.size(), item.size() + 1));
    }
    return items;
}

std::string_view trim_property(std::string_view text) {
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kBlanks)));
    return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

std::string lower_case_property(std::string value) {
    for (char& c : value) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    return value;
}

}  // namespace walrus::compare
