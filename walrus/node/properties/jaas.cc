#include "walrus/node/properties/jaas.h"

#include <fmt/format.h>

#include <optional>
#include <vector>

#include "walrus/protocol/jaas_text.h"

namespace walrus::node::properties {
namespace {

constexpr const char* kPlainModule = "org.apache.kafka.common.security.plain.PlainLoginModule";
constexpr const char* kScramModule = "org.apache.kafka.common.security.scram.ScramLoginModule";

using Options = std::map<std::string, std::string>;

Result<std::vector<protocol::LoginModule>> modules_of(std::string_view text,
                                                      const std::string& listener) {
    if (listener.empty()) {
        const auto login = protocol::parse_jaas_entry(text);
        if (!login) return login.error();
        return std::vector{*login};
    }
    auto sections = protocol::parse_jaas_file(text);
    if (!sections) return sections.error();
    const auto& own = (*sections)[listener + ".KafkaServer"];
    return own.empty() ? (*sections)["KafkaServer"] : own;
}

// Returns the options of the login modules of one class.  The first module with an option wins.
Result<Options> module_options(std::string_view text, const std::string& listener,
                               std::string_view class_name) {
    auto modules = modules_of(text, listener);
    if (!modules) return modules.error();
    std::optional<Options> options;
    for (protocol::LoginModule& login : *modules) {
        if (login.class_name != class_name) continue;
        if (!options) options.emplace();
        options->merge(login.options);
    }
    if (options) return *options;
    return Error{Errc::kNotFound, fmt::format("must use the login module {}", class_name)};
}

}  // namespace

Result<Passwords> jaas_users(std::string_view text, const std::string& listener) {
    constexpr std::string_view kUserOption = "user_";
    const auto options = module_options(text, listener, kPlainModule);
    if (!options) return options.error();
    Passwords users;
    for (const auto& [name, password] : *options)
        if (name.starts_with(kUserOption) && name != kUserOption && !password.empty())
            users.emplace(name.substr(kUserOption.size()), password);
    return users;
}

Result<Passwords> jaas_login(std::string_view text, const std::string& listener, bool is_scram) {
    auto options = module_options(text, listener, is_scram ? kScramModule : kPlainModule);
    if (!options) return options.error();
    const std::string& user = (*options)["username"];
    const std::string& password = (*options)["password"];
    return user.empty() || password.empty() ? Passwords() : Passwords{{user, password}};
}

}  // namespace walrus::node::properties
