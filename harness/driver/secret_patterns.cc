#include "harness/driver/secret_patterns.h"

#include <algorithm>
#include <cctype>
#include <initializer_list>
#include <string>
#include <utility>

namespace walrus::harness {
namespace {

using Text = std::string_view;

constexpr Text kBlanks = " \t\r";
constexpr Text kCapitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ_";
constexpr Text kSecretNameCharacters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
constexpr std::size_t kMaxLookBehindBytes = 1'000;  // A minified file is one long line.

bool is_one_of(Text word, std::initializer_list<Text> words) {
    return std::ranges::find(words, word) != words.end();
}

bool has_part(Text text, std::initializer_list<Text> parts) {
    return std::ranges::any_of(parts, [&](Text part) { return text.find(part) != Text::npos; });
}

bool has_ending(Text text, std::initializer_list<Text> endings) {
    return std::ranges::any_of(endings, [&](Text ending) { return text.ends_with(ending); });
}

bool starts_with_one_of(Text text, Text characters) {
    return !text.empty() && characters.find(text.front()) != Text::npos;
}

Text without_leading(Text text, Text characters) {
    return text.substr(std::min(text.size(), text.find_first_not_of(characters)));
}

Text without_trailing(Text text, Text characters) {
    return text.substr(0, text.find_last_not_of(characters) + 1);
}

// Returns the name in lower case, with a dot before each word.  "dbPass" gives ".db.pass".
std::string dotted_words(Text name) {
    std::string words = ".";
    unsigned char previous = 0;
    for (const char character : name) {
        const auto c = static_cast<unsigned char>(character);
        const bool ends_word =
            std::isalnum(c) == 0 || (std::isupper(c) != 0 && std::islower(previous) != 0);
        if (ends_word && words.back() != '.') words += '.';
        if (std::isalnum(c) != 0) words += static_cast<char>(std::tolower(c));
        previous = c;
    }
    return words;
}

// Returns true for a name that means nothing but a secret.
bool names_secret_clearly(Text words) {
    return has_part(words, {"password", "passwd", "passphrase", "secret", "jaas.config", "key.pem",
                            "ssl.keystore.key", "oauthbearer.config", "basic.auth.user.info",
                            "private.key"}) ||
           has_ending(words, {"token", "requirepass", "masterauth", "sshpass", "storepass",
                              "keypass", "apikey", "api.key", "access.key", "account.key"});
}

// Returns true for a name that can also mean a counter, a directory or a mechanism.
bool may_name_secret(Text words) {
    if (has_ending(words, {".pass", "dbpass", "pgpass", ".pw", "rootpw", ".pwd", ".auth",
                           ".authorization", ".credential", ".credentials", "authkey", "auth.key",
                           "master.key", "encryption.key", "signing.key", "license.key"}))
        return true;
    return has_part(words, {".env."}) && words.ends_with(".key") &&
           !has_ending(words, {".env.key", "partition.key", "record.key", "message.key",
                               "routing.key", "primary.key", "sort.key", "public.key"});
}

// Returns true if the word after this name is a secret even without an equals sign.
bool takes_secret_argument(Text name) {
    const std::string words = dotted_words(name);
    return has_ending(words, {"password", "passwd", "passphrase", "secret", "token", "pass", "pw",
                              "pwd", "auth", "key"}) &&
           !has_part(words, {".no.", ".ask.", ".skip.", ".allow.", ".prompt.", "proxy.pass"});
}

// Returns true if the value stands for another one, as $PASSWORD and {data} do.
bool is_reference(Text value, SecretSyntax syntax) {
    if (value.starts_with("${") || value.starts_with("$(") || value.starts_with('`')) return true;
    if (value.starts_with('{') && value.find('}') != Text::npos) return true;
    if (syntax != SecretSyntax::kData) return starts_with_one_of(value, "$%{<");
    return value.starts_with('$') &&
           (is_secret(value) ||
            std::ranges::none_of(value, [](unsigned char c) { return std::islower(c) != 0; }));
}

// Returns the quote that is still open at the end of `text`, or 0.
char open_quote(Text text) {
    char quote = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] == '\\') {
            ++i;
        } else if (text[i] == quote) {
            quote = 0;
        } else if (quote == 0 && (text[i] == '"' || text[i] == '\'')) {
            quote = text[i];
        }
    }
    return quote;
}

// Finds the secrets of one line.  Each parameter `rest` is a suffix of that line.
class SecretScanner {
public:
    SecretScanner(Text line, SecretSyntax syntax, std::vector<FoundSecret>& found)
        : line_(line), syntax_(syntax), found_(found) {}

    void scan() {
        for (std::size_t begin = line_.find_first_of(kSecretNameCharacters); begin != Text::npos;) {
            const std::size_t end =
                std::min(line_.size(), line_.find_first_not_of(kSecretNameCharacters, begin));
            const Text name = line_.substr(begin, end - begin);
            const Text rest = line_.substr(end);
            if (rest.starts_with("://")) {
                add({}, url_password(rest.substr(3)));
            } else if (const Text password = client_password(name, rest); !password.empty()) {
                add({}, password);
            } else if (is_secret(name)) {
                const Text value = value_of(name, rest);
                if (is_secret(name, value)) add(name, value);
            }
            if (is_one_of(name, {"curl", "redis-cli", "valkey-cli", "sshpass", "mysql", "mariadb",
                                 "mysqladmin", "mysqldump"}))
                program_ = name;
            begin = line_.find_first_of(kSecretNameCharacters, end);
        }
    }

private:
    void add(Text name, Text value) {
        if (!value.empty() && !is_reference(value, syntax_)) found_.push_back({name, value});
    }

    Text text_before(Text rest) const {
        const std::size_t end = line_.size() - rest.size();
        const std::size_t size = std::min(end, kMaxLookBehindBytes);
        return line_.substr(end - size, size);
    }

    // Returns the string or the word at the start of `rest`, or nothing if that is not a literal.
    Text literal(Text rest) const {
        const char outer = open_quote(text_before(rest));
        if (rest.starts_with("\\\"")) return rest.substr(2, rest.find("\\\"", 2) - 2);
        if (starts_with_one_of(rest, "\"'")) {
            if (rest.front() == outer) return {};
            std::size_t end = 1;
            while (end < rest.size() && rest[end] != rest.front())
                end += rest[end] == '\\' ? 2U : 1U;
            return rest.substr(1, end - 1);
        }
        if (syntax_ == SecretSyntax::kCode && outer == 0) return {};
        const Text word = rest.substr(0, std::min(rest.find_first_of(kBlanks), rest.find(outer)));
        return is_one_of(word, {"{", "[", "(", "|", "\\"}) ? Text() : without_trailing(word, ",;");
    }

    // Returns the value that follows the name of a secret, or nothing.
    Text value_of(Text name, Text rest) const {
        const Text before = text_before(rest);
        const bool starts_line =
            syntax_ == SecretSyntax::kData && without_leading(before, kBlanks) == name;
        const bool is_quoted = starts_with_one_of(rest, "\"'\\");
        const Text next = without_leading(without_leading(rest, "\\\"']"), kBlanks);
        if (next.starts_with("==") || next.starts_with("::")) return {};
        if (starts_with_one_of(next, "=:")) {
            const Text assigned = next.substr(next.starts_with(":=") ? 2 : 1);
            Text value = without_leading(assigned, kBlanks);
            const bool is_spaced = value.size() < assigned.size();
            if (starts_with_one_of(value, "\"'")) return literal(value);
            for (const Text scheme : {"Bearer ", "Basic "})
                if (value.starts_with(scheme)) return literal(value.substr(scheme.size()));
            if (starts_line && is_spaced && !literal(value).empty())
                return without_trailing(value.substr(0, value.find(" #")), kBlanks);
            // Outside a configuration file, a colon is part of a message or of an HTTP header.
            if (next.front() == ':' && syntax_ != SecretSyntax::kData && !has_part(name, {"-"}))
                return {};
            // In a command, "PASSWORD= program" assigns nothing.
            return is_spaced && rest.starts_with('=') ? Text() : literal(value);
        }
        if (!takes_secret_argument(name)) return {};
        const bool is_option = name.starts_with('-');
        if (is_option && is_quoted && next.starts_with(',')) {  // As in ["--password", "x"].
            const Text element = literal(without_leading(next.substr(1), kBlanks));
            return element.starts_with('-') ? Text() : element;
        }
        if (!starts_with_one_of(rest, kBlanks) || starts_with_one_of(next, "-<>|&#")) return {};
        const Text value = literal(next);
        // The usage text of a script has "--password PASSWORD".
        if (syntax_ != SecretSyntax::kData && without_leading(value, kCapitals).empty()) return {};
        const bool is_sql = is_one_of(name, {"password", "PASSWORD"}) && next.starts_with('\'');
        const bool is_netrc = name == "password" && syntax_ == SecretSyntax::kData &&
                              has_part(before, {"machine ", "login "});
        const bool ends_line = without_trailing(next, " \t\r;").size() <= value.size() + 2;
        return is_option || is_sql || is_netrc || (starts_line && ends_line) ||
                       is_one_of(name, {"requirepass", "masterauth"})
                   ? value
                   : Text();
    }

    // Returns the password of "user:password@host", or nothing.
    static Text url_password(Text rest) {
        const Text authority = rest.substr(0, rest.find_first_of(" \t\"'/"));
        const std::size_t colon = authority.find(':');
        const std::size_t at = authority.rfind('@');
        return at != Text::npos && colon < at ? authority.substr(colon + 1, at - colon - 1)
                                              : Text();
    }

    // Returns the password that a well-known client takes with a short option, or nothing.
    Text client_password(Text option, Text rest) const {
        if (program_.empty() || !option.starts_with('-')) return {};
        if (program_.starts_with('m') && option.starts_with("-p"))
            return literal(line_.substr(line_.size() - rest.size() - option.size() + 2));
        const Text argument = literal(without_leading(rest, " \t="));
        if (program_ == "curl" && is_one_of(option, {"-u", "--user"}) && has_part(argument, {":"}))
            return argument.substr(argument.find(':') + 1);
        const bool takes_password = (program_.ends_with("-cli") && option == "-a") ||
                                    (program_ == "sshpass" && option == "-p");
        return takes_password ? argument : Text();
    }

    const Text line_;
    const SecretSyntax syntax_;
    std::vector<FoundSecret>& found_;
    Text program_;  // The last well-known client that the line has named so far.
};

}  // namespace

bool is_secret(std::string_view name) {
    const std::string words = dotted_words(name);
    return names_secret_clearly(words) || may_name_secret(words);
}

bool is_secret(std::string_view name, std::string_view value) {
    if (value.empty() ||
        is_one_of(value, {"true", "false", "True", "False", "yes", "no", "on", "off", "0", "1",
                          "none", "None", "null", "required", "requested", "optional"}))
        return false;
    const std::string words = dotted_words(name);
    if (names_secret_clearly(words)) return true;
    const bool is_path =
        value.starts_with('/') || value.starts_with("./") || value.starts_with('{');
    const bool is_counter = value.size() < 4 && without_leading(value, "0123456789").empty();
    return may_name_secret(words) && !is_path && !is_counter &&
           !is_one_of(value, {"trust", "peer", "md5", "scram-sha-256", "plain", "basic", "enabled",
                              "disabled"});
}

std::vector<FoundSecret> find_secrets(std::string_view text, SecretSyntax syntax) {
    constexpr Text kKeyMark = "PRIVATE KEY-----";
    std::vector<FoundSecret> found;
    for (Text rest = text; !rest.empty();) {
        const Text line = rest.substr(0, rest.find('\n'));
        SecretScanner(line, syntax, found).scan();
        const std::size_t mark = line.find(kKeyMark);
        if (mark != Text::npos && has_part(line.substr(0, mark), {"-----BEGIN"})) {
            const Text key = rest.substr(mark + kKeyMark.size());
            const std::size_t end = key.find("-----END");
            if (end != Text::npos) found.push_back({{}, key.substr(0, end)});
        }
        rest.remove_prefix(std::min(rest.size(), line.size() + 1));
    }
    std::ranges::sort(found, {}, [](const FoundSecret& each) { return each.value.data(); });
    return found;
}

}  // namespace walrus::harness
