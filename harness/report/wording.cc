#include "harness/report/wording.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

namespace walrus::harness {
namespace {

// Returns `text` with a single 0 in place of each number.
std::string without_numbers(std::string_view text) {
    std::string words;
    for (const char c : text) {
        const bool is_digit = c >= '0' && c <= '9';
        if (is_digit && (words.ends_with("0.") || words.ends_with("0,"))) words.pop_back();
        if (!is_digit || !words.ends_with('0')) words += is_digit ? '0' : c;
    }
    return words;
}

// Returns the lines of `text`, with one space in place of each run of spaces and HTML tags.
std::vector<std::string> visible_lines(std::string_view text, bool is_html) {
    std::vector<std::string> lines(1);
    for (std::size_t at = 0; at < text.size(); ++at) {
        char c = text[at];
        if (is_html && c == '<') {
            const bool is_style = text.substr(at).starts_with("<style");
            at = std::min(text.find(is_style ? "</style" : ">", at), text.size());
            c = ' ';
        }
        if (c == '\n') {
            lines.emplace_back();
        } else if (c != ' ' || !(lines.back().empty() || lines.back().ends_with(' '))) {
            lines.back() += c;
        }
    }
    return lines;
}

}  // namespace

bool is_rewording(const nlohmann::json& stored, const nlohmann::json& computed) {
    if (!stored.is_string() || !computed.is_string()) return false;
    const std::string before = without_numbers(stored.get<std::string>());
    const std::string after = without_numbers(computed.get<std::string>());
    return !before.empty() && !after.empty() && before != after;
}

std::vector<std::string> changed_figures(std::string_view stored, std::string_view computed,
                                         bool is_html) {
    const std::vector<std::string> found = visible_lines(stored, is_html);
    std::multiset<std::string> unmatched(found.begin(), found.end());
    std::multimap<std::string, std::string> missing;  // By their words.
    for (const std::string& line : visible_lines(computed, is_html)) {
        if (unmatched.extract(line).empty()) missing.emplace(without_numbers(line), line);
    }
    std::vector<std::string> messages;
    for (const std::string& line : found) {
        if (unmatched.extract(line).empty()) continue;
        if (const auto other = missing.extract(without_numbers(line)))
            messages.push_back(fmt::format("shows '{}', recomputed '{}'", line, other.mapped()));
    }
    return messages;
}

}  // namespace walrus::harness
