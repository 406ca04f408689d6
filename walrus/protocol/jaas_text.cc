#include "walrus/protocol/jaas_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "walrus/protocol/properties_text.h"

namespace walrus::protocol {
namespace {

// Kafka and the JDK configure java.io.StreamTokenizer differently.  In a file, a word may have an
// asterisk, and single quotes do not make a string.
enum class JaasSyntax : std::uint8_t { kProperty, kFile };

// Takes tokens from the front of a text, by the rules of java.io.StreamTokenizer.
class JaasTokenizer {
public:
    JaasTokenizer(std::string_view text, JaasSyntax syntax)
        : text_(text), rest_(text), syntax_(syntax) {}

    bool at_end() {
        skip_blanks_and_comments();
        return rest_.empty();
    }

    // Takes the next token and returns true if that token is `symbol`.
    bool take_symbol(char symbol) {
        if (at_end() || rest_.front() != symbol) return false;
        rest_.remove_prefix(1);
        return true;
    }

    // Takes the next token and returns its text if it is a word or a quoted string.
    std::optional<std::string> take_string() {
        if (at_end()) return std::nullopt;
        const char first = rest_.front();
        if (first == '"' || (first == '\'' && syntax_ == JaasSyntax::kProperty))
            return take_quoted();
        if (!starts_word(first)) return std::nullopt;
        std::string word;
        while (!rest_.empty() && (starts_word(rest_.front()) || is_numeric(rest_.front())))
            word += take_character();
        return word;
    }

    // Returns the error for a text that lacks `what` at the current position.
    Error expected(std::string_view what) const {
        const auto line = std::ranges::count(text_.substr(0, text_.size() - rest_.size()), '\n');
        return {Errc::kInvalidArgument,
                fmt::format("invalid JAAS syntax in line {}: expected {}", line + 1, what)};
    }

private:
    static bool is_numeric(char c) { return (c >= '0' && c <= '9') || c == '.' || c == '-'; }

    bool starts_word(char c) const {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == '$' ||
               static_cast<unsigned char>(c) >= 0x80 || (c == '*' && syntax_ == JaasSyntax::kFile);
    }

    char take_character() {
        const char taken = rest_.front();
        rest_.remove_prefix(1);
        return taken;
    }

    // Advances to the next token.  A single slash starts a comment too.
    void skip_blanks_and_comments() {
        while (!rest_.empty()) {
            std::size_t size = 1;
            if (rest_.starts_with("/*"))
                size = std::min(rest_.find("*/", 2), rest_.size()) + 2;
            else if (rest_.starts_with('/'))
                size = rest_.find_first_of("\r\n");
            else if (static_cast<unsigned char>(rest_.front()) > ' ')
                return;
            rest_.remove_prefix(std::min(size, rest_.size()));
        }
    }

    // Takes a quoted string, which also ends at the end of its line.
    std::string take_quoted() {
        const char quote = take_character();
        std::string value;
        while (!rest_.empty()) {
            const char next = take_character();
            if (next == quote || next == '\n' || next == '\r') break;
            if (next != '\\')
                value += next;
            else if (!rest_.empty())
                take_escape(value);
        }
        return value;
    }

    // Takes the text after a backslash, and appends its meaning to `value`.
    void take_escape(std::string& value) {
        constexpr std::string_view kLetters = "abfnrtv";
        constexpr std::string_view kControls = "\a\b\f\n\r\t\v";
        const std::string_view start = rest_.substr(0, rest_.front() <= '3' ? 3 : 2);
        const std::string_view digits = start.substr(0, start.find_first_not_of("01234567"));
        if (digits.empty()) {
            const char escaped = take_character();
            const std::size_t letter = kLetters.find(escaped);
            value += letter == std::string_view::npos ? escaped : kControls[letter];
            return;
        }
        std::uint32_t code = 0;
        for (const char digit : digits) code = (code * 8) + static_cast<std::uint32_t>(digit - '0');
        append_code_unit(code, value);
        rest_.remove_prefix(digits.size());
    }

    const std::string_view text_;
    std::string_view rest_;
    const JaasSyntax syntax_;
};

// Parses CLASS FLAG NAME=VALUE ... and the semicolon.
Result<LoginModule> parse_module(JaasTokenizer& tokens) {
    const auto class_name = tokens.take_string();
    if (!class_name) return tokens.expected("the class name of a login module");
    const std::string flag = lower_case_property(tokens.take_string().value_or(""));
    if (flag != "required" && flag != "requisite" && flag != "sufficient" && flag != "optional")
        return tokens.expected("required, requisite, sufficient or optional after the class name");
    LoginModule login{.class_name = *class_name};
    while (!tokens.take_symbol(';')) {
        const auto name = tokens.take_string();
        if (!name) return tokens.expected("an option or the semicolon that ends the login module");
        if (!tokens.take_symbol('='))
            return tokens.expected("'=' after an option's name; put the name in double quotes");
        auto value = tokens.take_string();
        if (!value) return tokens.expected("an option's value; put the value in double quotes");
        login.options[*name] = *std::move(value);
    }
    return login;
}

}  // namespace

Result<LoginModule> parse_jaas_entry(std::string_view text) {
    JaasTokenizer tokens(text, JaasSyntax::kProperty);
    auto login = parse_module(tokens);
    if (login && !tokens.at_end())
        return tokens.expected("nothing after the semicolon that ends the login module");
    return login;
}

Result<JaasSections> parse_jaas_file(std::string_view text) {
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
    JaasTokenizer tokens(text, JaasSyntax::kFile);
    JaasSections sections;
    while (!tokens.at_end()) {
        const auto name = tokens.take_string();
        if (!name || !tokens.take_symbol('{')) return tokens.expected("a section's name and '{'");
        if (sections.contains(*name)) return tokens.expected("a name that no other section has");
        std::vector<LoginModule>& modules = sections[*name];
        while (!tokens.take_symbol('}')) {
            auto login = parse_module(tokens);
            if (!login) return login.error();
            modules.push_back(*std::move(login));
        }
        if (!tokens.take_symbol(';')) return tokens.expected("a semicolon after '}'");
    }
    return sections;
}

}  // namespace walrus::protocol
