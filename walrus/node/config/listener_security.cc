#include "walrus/node/config/listener_security.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "walrus/base/text.h"
#include "walrus/node/config/security_files.h"
#include "walrus/node/config/setting_kinds.h"

namespace walrus::node {
namespace {

// A comma separates the entries, and also the mechanisms within one entry.
Status set_listener_security(Config& config, std::span<const std::string> values) {
    for (const std::string& value : values) {
        std::istringstream list(value);
        std::string* previous = nullptr;
        for (std::string part; std::getline(list >> std::ws, part, ',');) {
            const std::size_t equals = part.find('=');
            if (equals == std::string::npos && previous != nullptr) {
                *previous += "," + part;
                continue;
            }
            if (equals == std::string::npos || part.find('.') > equals)
                return setting_kinds::expected("LISTENER.KEY=VALUE, such as outside.tls_auth=none",
                                               part);
            previous = &config.listener_security[part.substr(0, equals)];
            *previous = part.substr(equals + 1);
        }
    }
    return {};
}

std::string show_listener_security(const Config& config) {
    std::string text;
    for (const auto& [name, value] : config.listener_security)
        text += fmt::format("{} {} = {}", text.empty() ? "" : ",", setting_kinds::in_quotes(name),
                            setting_kinds::in_quotes(value));
    return "{" + text + " }";
}

// Each of the following functions returns the problem that it finds, or "".

std::string set_mechanisms(const Config& config, kafka::Listener& listener, std::string names) {
    if (!listener.needs_login) return "has no effect, because the listener's protocol has no SASL";
    std::ranges::replace(names, ',', ' ');
    listener.mechanisms = split_words(names);
    for (const std::string& name : listener.mechanisms) {
        if (name == "PLAIN" || name == "SCRAM-SHA-256" || name == "SCRAM-SHA-512") {
            if (!config.has_password_users()) return name + " requires users_file";
        } else if (name != "OAUTHBEARER") {
            return fmt::format("'{}' is not PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER",
                               name);
        } else if (!config.oauth.is_enabled()) {
            return "OAUTHBEARER requires sasl_oauthbearer_expected_issuer";
        } else if (!listener.has_tls && !config.oauth.allows_plaintext) {
            return "OAUTHBEARER without TLS requires sasl_oauthbearer_allow_plaintext";
        }
    }
    return listener.mechanisms.empty() ? "must name at least one mechanism" : "";
}

std::string set_listener_key(const Config& config, kafka::Listener& listener,
                             const std::string& key, const std::string& value) {
    using enum net::ClientProof;
    if (key == "sasl_mechanisms") return set_mechanisms(config, listener, value);
    if (key == "tls_cert") {
        listener.tls_files.certificate = value;
    } else if (key == "tls_key") {
        listener.tls_files.key = value;
    } else if (key == "tls_ca") {
        listener.tls_files.authority = value;
        if (!config.listener_security.contains(listener.name + ".tls_auth"))
            listener.tls_auth = std::max(listener.tls_auth, kAsked);
    } else if (key == "tls_auth") {
        const std::map<std::string, net::ClientProof> choices = {
            {"none", kNone}, {"asked", kAsked}, {"required", kRequired}};
        if (!choices.contains(value)) return "must be none, asked or required";
        listener.tls_auth = choices.at(value);
    } else {
        return "the keys are tls_cert, tls_key, tls_ca, tls_auth and sasl_mechanisms";
    }
    return listener.has_tls ? "" : "has no effect, because the listener's protocol has no TLS";
}

std::string check_listener(const Config& config, const kafka::Listener& listener) {
    const auto sets = [&](const char* key) {
        return config.listener_security.contains(listener.name + key);
    };
    if (listener.needs_login && config.client_login == ClientUse::kOff)
        return "uses SASL, so client_authentication must be allowed or required";
    if (!listener.has_tls) return "";
    if (sets(".tls_cert") != sets(".tls_key")) return "must set both tls_cert and tls_key";
    if (!sets(".tls_cert") && config.client_tls == ClientUse::kOff)
        return "uses TLS, so client_tls must be allowed or required, unless listener_security "
               "gives it a tls_cert";
    if (listener.tls_auth == net::ClientProof::kNone && sets(".tls_ca"))
        return "has a tls_ca that has no effect, because its tls_auth is none";
    if (listener.tls_auth != net::ClientProof::kNone && listener.tls_files.authority.empty())
        return "asks for client certificates, so it needs tls_ca or client_tls_ca";
    return "";
}

}  // namespace

Setting listener_security_setting() {
    return {.name = "listener_security",
            .value_name = "LISTENER.KEY=VALUE",
            .help =
                "Security setting of one listener of kafka_listeners. The keys tls_cert, tls_key, "
                "tls_ca and tls_auth override the client_tls settings with those names. The key "
                "sasl_mechanisms lists the mechanisms to offer, and can allow PLAIN without TLS. "
                "Repeat the flag, or separate entries with commas (Kafka: listener.name.*).",
            .is_list = true,
            .set = set_listener_security,
            .show = show_listener_security};
}

Result<std::vector<kafka::Listener>> configured_listeners(const Config& config) {
    auto listeners = kafka::parse_listeners(config.kafka_listeners);
    if (!listeners) return listeners;
    for (kafka::Listener& listener : *listeners) {
        if (!listener.has_tls) continue;
        listener.tls_files = config.client_tls_files;
        listener.tls_auth = config.client_tls_auth;
        if (const auto& passwords = config.imported.listener_passwords;
            passwords.contains(listener.name))
            listener.tls_files.passwords = passwords.at(listener.name);
    }
    for (const auto& [name, value] : config.listener_security) {
        const std::size_t dot = name.find('.');
        const auto listener =
            std::ranges::find(*listeners, name.substr(0, dot), &kafka::Listener::name);
        const std::string problem =
            listener == listeners->end()
                ? "kafka_listeners has no listener with this name"
                : set_listener_key(config, *listener, name.substr(dot + 1), value);
        if (!problem.empty())
            return Error{Errc::kInvalidArgument,
                         fmt::format("listener_security: {}: {}", name, problem)};
    }
    for (kafka::Listener& listener : *listeners) {
        if (const std::string problem = check_listener(config, listener); !problem.empty())
            return Error{Errc::kInvalidArgument,
                         fmt::format("kafka_listeners: listener {} {}", listener.name, problem)};
        if (listener.tls_auth == net::ClientProof::kNone) listener.tls_files.authority.clear();
    }
    return listeners;
}

std::vector<kafka::Listener> valid_listeners(const Config& config) {
    return configured_listeners(config).value_or(std::vector<kafka::Listener>());
}

Result<net::ServerTls> load_listener_tls(const kafka::Listener& listener) {
    if (!listener.has_tls) return net::ServerTls{};
    const std::string name = "TLS of listener " + listener.name;
    WALRUS_RETURN_IF_ERROR(check_tls_files(name, listener.tls_files));
    auto context =
        net::TlsContext::load(name, net::TlsRole::kServer, listener.tls_files, listener.tls_auth);
    if (!context) return context.error();
    return net::ServerTls{.context = *std::move(context), .is_required = true};
}

}  // namespace walrus::node
