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

}  // namespace

std::optional<std::map<std::string, std::string>> jaas_users(std::string_view text,
                                                             std::string_view section) {
    constexpr std::string_view kUserOption = "user_";
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
    std::optional<std::map<std::string, std::string>> users;
    for (std::string current; !text.empty(); text.remove_prefix(text.empty() ? 0 : 1)) {
        const std::string statement = take_jaas_statement(text);
        if (text.starts_with('{')) current = statement;
        if (current != section ||
            !statement.starts_with("org.apache.kafka.common.security.plain.PlainLoginModule"))
            continue;
        if (!users) users.emplace();
        for (const auto& [option, password] : protocol::jaas_options(statement)) {
            std::string name = option;
            std::erase(name, '"');
            if (name.starts_with(kUserOption) && !password.empty())
                users->emplace(name.substr(kUserOption.size()), password);
        }
    }
    return users;
}

}  // namespace walrus::node::properties
