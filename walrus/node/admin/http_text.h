// Text functions for the syntax of HTTP.
#pragma once

#include <algorithm>
#include <cctype>
#include <string_view>

namespace walrus::node::http {

inline bool equals_ignoring_case(std::string_view text, std::string_view word) {
    const auto lower = [](unsigned char c) { return std::tolower(c); };
    return std::ranges::equal(text, word, {}, lower, lower);
}

inline std::string_view trimmed(std::string_view text) {
    constexpr std::string_view kSpace = " \t\r\n";
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kSpace)));
    return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

// Returns the part of `text` before the first `separator`, or all of it.  Removes that part and the
// separator from `text`.
inline std::string_view next_field(std::string_view& text, char separator) {
    const std::string_view field = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(text.size(), field.size() + 1));
    return field;
}

}  // namespace walrus::node::http
