#include "harness/report/escape.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

namespace walrus::harness {
namespace {

constexpr std::size_t kNone = std::string_view::npos;

// Returns the position of the character that would make `line` a list item, a horizontal rule or a
// heading underline, or kNone.
std::size_t block_marker(std::string_view line) {
    if (line.empty()) return kNone;
    if (line.find_first_not_of("-= ") == kNone && line != "-") return 0;
    const std::size_t at = line.find_first_not_of("0123456789");
    if (at == kNone) return kNone;
    const std::string_view markers = at == 0 ? "-+" : ".)";
    const bool is_marker = markers.find(line[at]) != kNone && line.substr(at + 1).starts_with(' ');
    return is_marker ? at : kNone;
}

// Returns true if the character at `at` would turn the text around it into a link.
bool starts_autolink(std::string_view line, std::size_t at) {
    return line.substr(at).starts_with("://") ||
           (line[at] == '.' && line.substr(0, at).ends_with("www"));
}

}  // namespace

std::string markdown_text(std::string_view text) {
    constexpr std::string_view kSpecial = "\\`*_[]<>|&#~$@";
    std::string line(text);
    std::ranges::replace_if(
        line, [](char c) { return static_cast<unsigned char>(c) < ' '; }, ' ');
    line.erase(0, line.find_first_not_of(' '));  // Indentation would start a code block.
    const std::size_t marker = block_marker(line);
    std::string escaped;
    for (std::size_t at = 0; at < line.size(); ++at) {
        if (at == marker || kSpecial.find(line[at]) != kNone || starts_autolink(line, at))
            escaped += '\\';
        escaped += line[at];
    }
    return escaped;
}

std::string markdown_table(const std::vector<std::vector<std::string>>& rows,
                           std::string_view alignment) {
    std::string text;
    for (const std::vector<std::string>& row : rows) {
        std::string rule = "|";
        for (std::size_t i = 0; i < rows.front().size(); ++i) {
            text += fmt::format("| {} ", i < row.size() ? markdown_text(row[i]) : "");
            rule += i < alignment.size() && alignment[i] == 'l' ? ":--|" : "--:|";
        }
        text += &row == rows.data() ? "|\n" + rule + "\n" : "|\n";
    }
    return text;
}

std::string markdown_code_block(std::string_view text) {
    std::string fence = "```";
    while (text.find(fence) != kNone) fence += '`';
    return fmt::format("{0}\n{1}{2}{0}\n", fence, text, text.ends_with('\n') ? "" : "\n");
}

std::string csv_text(std::string_view text) {
    // Spreadsheets can skip leading white space before they look for a formula.
    const std::size_t first = text.find_first_not_of(" \t\r\n");
    const bool is_formula = first != kNone && std::string_view("=+-@").find(text[first]) != kNone;
    const bool starts_with_control = text.starts_with('\t') || text.starts_with('\r');
    std::string field = is_formula || starts_with_control ? "'" : "";
    for (const char c : text) field.append(c == '"' ? 2 : 1, c);
    // Some locales split at semicolons or tabs, which could start a new cell with a formula.
    return text.find_first_of(",;\t\"\r\n") == kNone ? field : '"' + field + '"';
}

}  // namespace walrus::harness
