#include "walrus/node/properties/jaas.h"

#include <algorithm>

#include "walrus/protocol/properties_text.h"

namespace walrus::node::properties {
namespace {

// Removes and returns the text before the next brace or semicolon, without its comments.
std::string take_jaas_statement(std::string_view& text) {
    std::string statement;
    for (char quote = 0; !text.empty();) {
        const char next = text.front();
        if (quote == 0 && (next == '{' || next == '}' || next == ';')) break;
        std::size_t size = quote != 0 && next == '\\' ? 2 : 1;
        if (quote == 0 && (text.starts_with("/*") || text.starts_with("//") || next == '#')) {
            const std::string_view end = text.starts_with("/*") ? "*/" : "\n";
            size = std::min(text.find(end, end.size()), text.size()) + end.size();
            statement += ' ';
        } else {
            statement += text.substr(0, size);
            if (next == quote)
                quote = 0;
            else if (quote == 0 && (next == '"' || next == '\''))
                quote = next;
        }
        text.remove_prefix(std::min(size, text.size()));
    }
    return std::string(protocol::trim_property(statement));
}

// Returns the options of a login module.  An entry without its semicolon may have been cut off.
std::optional<Passwords> module_options(std::string_view text, const std::string& listener,
                                        std::string_view name) {
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
    std::map<std::string, std::optional<Passwords>> sections;
    for (std::string current; !text.empty(); text.remove_prefix(text.empty() ? 0 : 1)) {
        const std::string statement = take_jaas_statement(text);
        if (text.starts_with('{')) current = statement;
        std::optional<Passwords>& options = sections[current];
        if (!statement.starts_with(name) || !text.starts_with(';')) continue;
        if (!options) options.emplace();
        options->merge(protocol::jaas_options(statement));
    }
    const std::string own = listener + ".KafkaServer";
    return sections[listener.empty() ? "" : sections.contains(own) ? own : "KafkaServer"];
}

}  // namespace

std::optional<Passwords> jaas_users(std::string_view text, const std::string& listener) {
    constexpr std::string_view kUserOption = "user_";
    const auto options =
        module_options(text, listener, "org.apache.kafka.common.security.plain.PlainLoginModule");
    if (!options) return std::nullopt;
    Passwords users;
    for (const auto& [option, password] : *options) {
        std::string name = option;
        std::erase(name, '"');
        if (name.starts_with(kUserOption) && !password.empty())
            users.emplace(name.substr(kUserOption.size()), password);
    }
    return users;
}

Passwords jaas_scram_login(std::string_view text, const std::string& listener) {
    Passwords options =
        module_options(text, listener, "org.apache.kafka.common.security.scram.ScramLoginModule")
            .value_or(Passwords());
    if (options["username"].empty() || options["password"].empty()) return {};
    return {{options["username"], options["password"]}};
}

}  // namespace walrus::node::properties
