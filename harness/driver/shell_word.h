// Quotes a word for a command that is printed for the user to paste.
#pragma once

#include <algorithm>
#include <cctype>
#include <string>

namespace walrus::harness {

// Returns `word` in single quotes, unless a shell already reads it as one literal word.
inline std::string quoted_for_shell(const std::string& word) {
    const auto is_plain = [](unsigned char c) {
        return std::isalnum(c) != 0 || c == '/' || c == '-' || c == '_' || c == '.';
    };
    if (std::ranges::all_of(word, is_plain)) return word;
    std::string quoted = "'";
    for (const char c : word) quoted += c == '\'' ? "'\\''" : std::string(1, c);
    return quoted + "'";
}

}  // namespace walrus::harness
