#include "walrus/node/access/principal_mapper.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <clocale>
#include <cstdint>
#include <cwctype>
#include <utility>

#include "walrus/protocol/utf8.h"

namespace walrus::node {

struct PrincipalMapper::MappingRule {
    // Literal text, followed by a capturing group of the pattern unless `group` is negative.
    struct Piece {
        std::string text = {};
        int group = -1;
    };

    explicit MappingRule(const std::string& regex) : pattern(regex, RE2::Quiet) {}

    RE2 pattern;
    std::vector<Piece> replacement;
    std::string letter_case;  // "L", "U" or "".
};

namespace {

using MappingRule = PrincipalMapper::MappingRule;

Error invalid_rule(std::string_view rule, std::string_view cause) {
    return {Errc::kInvalidArgument,
            fmt::format("ssl_principal_mapping_rules: invalid rule '{}': {}", rule, cause)};
}

bool starts_with_digit(std::string_view text) {
    return !text.empty() && text[0] >= '0' && text[0] <= '9';
}

// Removes a group's number or "{name}" from the front of `text`, and returns the group's number.
// Returns nothing and removes nothing if the pattern has no such group.
std::optional<int> take_group(std::string_view& text, const RE2& pattern) {
    if (text.starts_with('{')) {
        const std::size_t end = text.find('}');
        if (end == std::string_view::npos) return std::nullopt;
        const auto found =
            pattern.NamedCapturingGroups().find(std::string(text.substr(1, end - 1)));
        if (found == pattern.NamedCapturingGroups().end()) return std::nullopt;
        text.remove_prefix(end + 1);
        return found->second;
    }
    // Like Java, take digits for as long as they name a group.
    std::optional<int> group;
    for (; starts_with_digit(text); text.remove_prefix(1)) {
        const int longer = group.value_or(0) * 10 + (text[0] - '0');
        if (longer > pattern.NumberOfCapturingGroups()) break;
        group = longer;
    }
    return group;
}

// Parses a replacement in Java's syntax.  Returns false if a '$' refers to nothing.  As in Kafka, a
// number above the number of groups is literal text.
bool parse_replacement(std::string_view text, MappingRule& rule) {
    rule.replacement.emplace_back();
    while (!text.empty()) {
        const bool is_escaped = text[0] == '\\' && text.size() > 1;
        const char c = text[is_escaped ? 1 : 0];
        text.remove_prefix(is_escaped ? 2 : 1);
        if (c == '$' && !is_escaped) {
            if (const auto group = take_group(text, rule.pattern)) {
                rule.replacement.back().group = *group;
                rule.replacement.emplace_back();
                continue;
            }
            if (!starts_with_digit(text)) return false;
        }
        rule.replacement.back().text += c;
    }
    return true;
}

// Replaces every match as Java's String.replaceAll() does.  RE2::GlobalReplace() differs: it skips
// an empty match that follows another match.
std::string replace_all(const MappingRule& rule, const std::string& subject) {
    const int count = rule.pattern.NumberOfCapturingGroups() + 1;
    std::vector<re2::StringPiece> groups(static_cast<std::size_t>(count));
    std::string result;
    std::size_t copied = 0;
    std::size_t from = 0;
    while (from <= subject.size() && rule.pattern.Match(subject, from, subject.size(),
                                                        RE2::UNANCHORED, groups.data(), count)) {
        const auto begin = static_cast<std::size_t>(groups[0].data() - subject.data());
        result.append(subject, copied, begin - copied);
        for (const MappingRule::Piece& piece : rule.replacement) {
            result += piece.text;
            if (piece.group < 0) continue;
            const re2::StringPiece& group = groups[static_cast<std::size_t>(piece.group)];
            result.append(group.begin(), group.end());
        }
        copied = begin + groups[0].size();
        from = copied + (groups[0].empty() ? 1 : 0);
    }
    return result.append(subject, copied);
}

void append_utf8(std::string& text, std::uint32_t code) {
    const unsigned tail = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    text += static_cast<char>(tail == 0 ? code : (0xFF80U >> tail) | (code >> (6 * tail)));
    for (unsigned i = tail; i-- > 0;)
        text += static_cast<char>(0x80U | ((code >> (6 * i)) & 0x3FU));
}

// Converts letters by Unicode's rules, whatever the locale of the process is.
std::string convert_case(const std::string& text, bool to_upper) {
    static auto* const kLocale = [] {
        auto* const unicode = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
        return unicode != nullptr ? unicode : ::newlocale(LC_CTYPE_MASK, "C", nullptr);
    }();
    if (!protocol::is_utf8(text)) return text;
    std::string converted;
    for (std::size_t i = 0; i < text.size();) {
        std::uint32_t code = static_cast<unsigned char>(text[i++]);
        const unsigned tail = code < 0x80 ? 0 : code < 0xE0 ? 1 : code < 0xF0 ? 2 : 3;
        if (tail > 0) code &= 0x3FU >> tail;
        for (unsigned k = 0; k < tail; ++k)
            code = code << 6U | (static_cast<unsigned char>(text[i++]) & 0x3FU);
        append_utf8(converted,
                    to_upper ? ::towupper_l(code, kLocale) : ::towlower_l(code, kLocale));
    }
    return converted;
}

}  // namespace

Result<std::shared_ptr<const PrincipalMapper>> PrincipalMapper::parse(std::string_view text) {
    static const RE2 kSeparators(R"([\s,]*)");
    static const RE2 kDefault(R"(DEFAULT\s*(?:,|$))");
    static const RE2 kRule(R"((RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$))");
    const auto mapper = std::make_shared<PrincipalMapper>();
    re2::StringPiece rest(text.data(), text.size());
    while (RE2::Consume(&rest, kSeparators) && !rest.empty()) {
        if (RE2::Consume(&rest, kDefault)) {
            mapper->rules_.emplace_back();
            continue;
        }
        std::string whole;
        std::string regex;
        std::string replacement;
        std::string letter_case;
        if (!RE2::Consume(&rest, kRule, &whole, &regex, &replacement, &letter_case))
            return invalid_rule({rest.data(), rest.size()},
                                "expected DEFAULT or RULE:PATTERN/REPLACEMENT/ with an optional L "
                                "or U at the end");
        // Java writes a named group as (?<name>...), and RE2 as (?P<name>...).
        RE2::GlobalReplace(&regex, R"((^|[^\\])\(\?<([A-Za-z]))", R"(\1(?P<\2)");
        auto rule = std::make_shared<MappingRule>(regex);
        if (!rule->pattern.ok()) return invalid_rule(whole, rule->pattern.error());
        if (!parse_replacement(replacement, *rule))
            return invalid_rule(whole, "a $ in the replacement names no group; write \\$ for a $");
        rule->letter_case = std::move(letter_case);
        mapper->rules_.push_back(std::move(rule));
    }
    if (mapper->rules_.empty()) mapper->rules_.emplace_back();
    return std::shared_ptr<const PrincipalMapper>(mapper);
}

std::optional<std::string> PrincipalMapper::map(const std::string& subject) const {
    for (const auto& rule : rules_) {
        if (rule == nullptr) return subject;
        if (!RE2::FullMatch(subject, rule->pattern)) continue;
        std::string principal = replace_all(*rule, subject);
        if (rule->letter_case.empty()) return principal;
        return convert_case(principal, rule->letter_case == "U");
    }
    return std::nullopt;
}

}  // namespace walrus::node
