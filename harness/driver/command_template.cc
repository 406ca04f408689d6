#include "harness/driver/command_template.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

constexpr std::string_view kWhiteSpace = " \t\r\n";
constexpr std::string_view kShellOperators = "|&;<>`";
constexpr std::string_view kNameCharacters = "abcdefghijklmnopqrstuvwxyz0123456789_.";

struct Placeholder {
    std::string_view name;
    std::string_view argument;
    std::size_t size;  // Including both braces.
};

// Returns the placeholder at the start of `text`, if there is one.
std::optional<Placeholder> placeholder_at(std::string_view text) {
    if (text.size() < 3 || text[0] != '{' || text[1] < 'a' || text[1] > 'z') return std::nullopt;
    const std::size_t name_end = text.find_first_not_of(kNameCharacters, 1);
    if (name_end == std::string_view::npos) return std::nullopt;
    const std::string_view name = text.substr(1, name_end - 1);
    if (text[name_end] == '}') return Placeholder{name, "", name_end + 1};
    if (text[name_end] != ':' || text.substr(name_end + 1).starts_with(' ')) return std::nullopt;
    int depth = 1;
    for (std::size_t i = name_end + 1; i < text.size(); ++i) {
        if (text[i] == '{') ++depth;
        if (text[i] == '}' && --depth == 0) {
            return Placeholder{name, text.substr(name_end + 1, i - name_end - 1), i + 1};
        }
    }
    return std::nullopt;
}

}  // namespace

Result<std::vector<std::string>> split_command(std::string_view command) {
    std::vector<std::string> words;
    bool in_word = false;
    char quote = 0;
    for (std::size_t i = 0; i < command.size(); ++i) {
        const char c = command[i];
        const char next = i + 1 < command.size() ? command[i + 1] : '\0';
        if (quote == 0 &&
            (kWhiteSpace.find(c) != std::string_view::npos || (c == '\\' && next == '\n'))) {
            in_word = false;
            continue;
        }
        if (quote == 0 && kShellOperators.find(c) != std::string_view::npos) {
            return Error{Errc::kInvalidArgument,
                         fmt::format("the command has the shell operator {}, but no shell runs it; "
                                     "quote the character, or put the command into a script",
                                     c)};
        }
        if (!std::exchange(in_word, true)) words.emplace_back();
        const bool escapes =
            c == '\\' && next != 0 && (quote == 0 || (quote == '"' && (next == '"' || next == c)));
        if (escapes) {
            words.back() += command[++i];
        } else if (quote == 0 && (c == '"' || c == '\'')) {
            quote = c;
        } else if (c == quote) {
            quote = 0;
        } else {
            words.back() += c;
        }
    }
    if (quote == 0) return words;
    return Error{Errc::kInvalidArgument, fmt::format("the command has an unclosed {}", quote)};
}

Result<std::string> expand_placeholders(std::string_view text, const PlaceholderLookup& lookup) {
    std::string expanded;
    for (std::size_t i = 0; i < text.size();) {
        const std::string_view rest = text.substr(i);
        const auto escaped = rest.starts_with("{{") ? placeholder_at(rest.substr(1)) : std::nullopt;
        if (escaped && rest.substr(1 + escaped->size).starts_with('}')) {
            expanded += rest.substr(1, escaped->size);
            i += escaped->size + 2;
            continue;
        }
        const auto placeholder = i > 0 && text[i - 1] == '$' ? std::nullopt : placeholder_at(rest);
        if (!placeholder) {
            expanded += text[i++];
            continue;
        }
        const auto value = lookup(placeholder->name, placeholder->argument);
        if (!value) return value.error();
        expanded += *value;
        i += placeholder->size;
    }
    return expanded;
}

Error unknown_placeholder(std::string_view name, const std::vector<std::string_view>& known) {
    return {Errc::kInvalidArgument,
            fmt::format("unknown placeholder {{{0}}}{1}; write {{{{{0}}}}} for the text itself",
                        name, did_you_mean(name, known))};
}

Result<std::vector<std::string>> expand_command(std::string_view command, const Settings& values) {
    auto words = split_command(command);
    if (!words) return words;
    if (words->empty()) return Error{Errc::kInvalidArgument, "the command is empty"};
    const auto lookup = [&](std::string_view name, std::string_view) -> Result<std::string> {
        const auto found = values.find(std::string(name));
        if (found != values.end()) return found->second;
        std::vector<std::string_view> known;
        for (const auto& value : values) known.emplace_back(value.first);
        return unknown_placeholder(name, known);
    };
    for (std::string& word : *words) {
        auto expanded = expand_placeholders(word, lookup);
        if (!expanded) return std::move(expanded).error();
        word = std::move(*expanded);
    }
    return words;
}

}  // namespace walrus::harness
