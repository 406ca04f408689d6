// Makes text from users safe to print on a terminal.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace walrus {
namespace printable_detail {

// Returns true for control characters, line separators and bidirectional overrides.
constexpr bool changes_layout(char32_t code) {
    return code < 0x20 || (code >= 0x7F && code < 0xA0) || (code >= 0x2028 && code <= 0x202E) ||
           (code >= 0x2066 && code <= 0x2069);
}

// Returns the size in bytes of the first character of `text`, which must not be empty.  Returns 0
// if that character is not valid UTF-8 or changes the layout.
constexpr std::size_t printable_size(std::string_view text) {
    const auto first = static_cast<unsigned char>(text[0]);
    if (first < 0x80) return changes_layout(first) ? 0 : 1;
    const std::size_t size = first >= 0xF0 ? 4 : first >= 0xE0 ? 3 : 2;
    if (first < 0xC0 || first > 0xF4 || text.size() < size) return 0;
    char32_t code = first & (0x7FU >> size);
    for (const char c : text.substr(1, size - 1)) {
        const auto byte = static_cast<unsigned char>(c);
        if ((byte & 0xC0) != 0x80) return 0;
        code = code << 6 | (byte & 0x3FU);
    }
    const char32_t min_code = size == 2 ? 0x80 : size == 3 ? 0x800 : 0x10000;
    const bool is_valid = code >= min_code && code <= 0x10FFFF && (code < 0xD800 || code > 0xDFFF);
    return is_valid && !changes_layout(code) ? size : 0;
}

}  // namespace printable_detail

// Returns `text` with \xHH in place of each byte of a control character, a line separator, a
// bidirectional override or invalid UTF-8.  A name that is printed this way cannot forge a line of
// output or send commands to the terminal.
inline std::string printable(std::string_view text) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string escaped;
    while (!text.empty()) {
        const std::size_t size = printable_detail::printable_size(text);
        const auto byte = static_cast<unsigned char>(text[0]);
        if (size == 0)
            escaped.append({'\\', 'x', kDigits[byte >> 4], kDigits[byte & 15]});
        else
            escaped.append(text.substr(0, size));
        text.remove_prefix(size == 0 ? 1 : size);
    }
    return escaped;
}

}  // namespace walrus
