#include "walrus/node/access/acl_tokens.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

namespace walrus::node {
namespace {

using Marks = std::span<const std::string_view>;

constexpr auto kSpaces = std::to_array<std::string_view>(
    {"\t",     "\r",     "\v",     "\f",     "\u00A0", "\u2000", "\u2001",
     "\u2002", "\u2003", "\u2004", "\u2005", "\u2006", "\u2007", "\u2008",
     "\u2009", "\u200A", "\u2028", "\u2029", "\u202F", "\u205F", "\u3000"});
// Soft hyphen, zero-width characters, direction marks, word joiner and byte order mark.
constexpr auto kInvisible = std::to_array<std::string_view>(
    {"\u00AD", "\u200B", "\u200C", "\u200D", "\u200E", "\u200F", "\u2060", "\uFEFF"});
// Editors mix the marks within each group, so any mark of a group closes any other.
constexpr auto kDoubleQuotes =
    std::to_array<std::string_view>({"\"", "\u201C", "\u201D", "\u201E", "\u00AB", "\u00BB"});
constexpr auto kSingleQuotes =
    std::to_array<std::string_view>({"'", "`", "\u2018", "\u2019", "\u201A"});

constexpr auto kPrefixes = std::to_array<std::string_view>(
    {"user:", "topic:", "group:", "transaction:", "transactionalid:"});

// Removes one of `marks` from the front of `text`.  Returns false if there is none.
bool consume(std::string_view& text, Marks marks) {
    for (const std::string_view mark : marks) {
        if (!text.starts_with(mark)) continue;
        text.remove_prefix(mark.size());
        return true;
    }
    return false;
}

std::string_view skip_spaces(std::string_view text) {
    return text.substr(std::min(text.find_first_not_of(' '), text.size()));
}

std::string_view trim(std::string_view text) {
    text = skip_spaces(text);
    return text.substr(0, text.find_last_not_of(' ') + 1);
}

bool is_prefix(std::string_view text) {
    return text.ends_with(':') && std::ranges::find(kPrefixes, to_keyword(text)) != kPrefixes.end();
}

// Moves one character to `to`.  A backslash stays, and takes the next character along, because
// distinguished names have their own escapes.
void move_character(std::string_view& from, std::string& to) {
    const std::string_view taken = from.substr(0, from.starts_with('\\') ? 2 : 1);
    to += taken;
    from.remove_prefix(taken.size());
}

// Moves the text up to the closing quotation mark to `item`.
Status read_quoted(std::string_view& rest, Marks closing, AclItem& item) {
    std::string text;
    while (!consume(rest, closing)) {
        if (rest.empty()) return Error{Errc::kInvalidArgument, "a quotation mark is not closed"};
        move_character(rest, text);
    }
    const bool has_escaped_space = text.ends_with("\\ ");
    item.text += has_escaped_space ? skip_spaces(text) : trim(text);
    item.is_quoted = true;
    return {};
}

Result<AclItem> read_item(std::string_view& rest, bool joins_lists) {
    AclItem item;
    for (;;) {
        const bool follows_prefix = is_prefix(item.text);
        if (joins_lists && (follows_prefix || skip_spaces(rest).starts_with(':'))) {
            const std::string_view next = skip_spaces(rest);
            if (follows_prefix ? !next.starts_with('#') : is_prefix(item.text + ":")) rest = next;
        }
        if (rest.empty() || rest[0] == ' ' || rest[0] == ',') return item;
        const bool may_quote = follows_prefix || (item.text.empty() && !item.is_quoted);
        if (may_quote && consume(rest, kDoubleQuotes)) {
            WALRUS_RETURN_IF_ERROR(read_quoted(rest, kDoubleQuotes, item));
        } else if (may_quote && consume(rest, kSingleQuotes)) {
            WALRUS_RETURN_IF_ERROR(read_quoted(rest, kSingleQuotes, item));
        } else {
            move_character(rest, item.text);
        }
    }
}

Result<AclField> read_field(std::string_view& rest, bool joins_lists) {
    const std::string_view start = rest;
    AclField field;
    for (;;) {
        auto item = read_item(rest, joins_lists);
        if (!item) return item.error();
        if (!item->text.empty() || item->is_quoted) field.items.push_back(*std::move(item));
        const std::string_view next = joins_lists ? skip_spaces(rest) : rest;
        if (!next.starts_with(',')) break;
        rest = next.substr(1);
        if (joins_lists && !skip_spaces(rest).starts_with('#')) rest = skip_spaces(rest);
    }
    field.text = trim(start.substr(0, start.size() - rest.size()));
    return field;
}

}  // namespace

Result<std::vector<AclField>> split_acl_line(std::string_view line, bool joins_lists) {
    const std::string normalized = normalize_spaces(line);
    std::vector<AclField> fields;
    for (std::string_view rest = skip_spaces(normalized); !rest.empty() && rest[0] != '#';
         rest = skip_spaces(rest)) {
        auto field = read_field(rest, joins_lists);
        if (!field) return field.error();
        fields.push_back(*std::move(field));
    }
    return fields;
}

std::string normalize_spaces(std::string_view text) {
    std::string normalized;
    while (!text.empty()) {
        const bool is_printable_ascii = text[0] >= ' ' && text[0] <= '~';
        if (!is_printable_ascii && consume(text, kSpaces)) {
            normalized += ' ';
        } else if (is_printable_ascii || !consume(text, kInvisible)) {
            normalized += text[0];
            text.remove_prefix(1);
        }
    }
    return normalized;
}

std::vector<std::string> split_list(std::string_view text) {
    std::vector<std::string> items;
    while (!text.empty()) {
        const std::string_view item = text.substr(0, text.find(','));
        text.remove_prefix(std::min(item.size() + 1, text.size()));
        if (!trim(item).empty()) items.emplace_back(trim(item));
    }
    return items;
}

std::string to_keyword(std::string_view word) {
    std::string keyword;
    for (const char c : word)
        if (c != '-' && c != '_')
            keyword += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    return keyword;
}

bool has_outer_quote(std::string_view text) {
    const auto is_outer = [text](std::string_view mark) {
        return text.starts_with(mark) || text.ends_with(mark);
    };
    return std::ranges::any_of(kDoubleQuotes, is_outer) ||
           std::ranges::any_of(kSingleQuotes, is_outer);
}

}  // namespace walrus::node
