#include "walrus/node/properties/security.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "walrus/base/text.h"
#include "walrus/node/properties/jaas.h"
#include "walrus/protocol/jaas_text.h"
#include "walrus/protocol/properties_text.h"

namespace walrus::node::properties {
namespace {

// The images of Apache and Confluent name files in this directory.
constexpr const char* kImageSecrets = "/etc/kafka/secrets/";

// `kind` is "keystore" or "truststore".
std::string store_path(Translation& translation, const Endpoint& listener,
                       const std::string& kind) {
    const std::string name = fmt::format("ssl.{}.location", kind);
    std::string path = translation.take_value({listener.key(name), name});
    const std::string file = translation.take_value({fmt::format("ssl.{}.filename", kind)});
    return path.empty() && !file.empty() ? kImageSecrets + file : path;
}

// `kind` is "keystore", "key" or "truststore".
std::string store_password(Translation& translation, const Endpoint& listener,
                           const std::string& kind) {
    const std::string name = fmt::format("ssl.{}.password", kind);
    std::string password = translation.take_value({listener.key(name), name});
    const Property* const file = translation.take({fmt::format("ssl.{}.credentials", kind)});
    if (!password.empty() || file == nullptr) return password;
    const Result<std::string> content = translation.host().read(kImageSecrets + file->value);
    if (!content) translation.reject(*file, content.error().message);
    // The images write the content into server.properties.
    return protocol::decode_escapes(protocol::trim_property(content.value_or("")));
}

net::TlsFiles stores_of(Translation& translation, const Endpoint& listener) {
    const std::string key_store = store_path(translation, listener, "keystore");
    const auto& key_files = translation.config().key_files;
    return {.certificate = key_store,
            .key = key_files.contains(key_store) ? key_files.at(key_store) : key_store,
            .authority = store_path(translation, listener, "truststore"),
            .passwords = net::StorePasswords{store_password(translation, listener, "keystore"),
                                             store_password(translation, listener, "key"),
                                             store_password(translation, listener, "truststore")}};
}

// Returns the listener's tls_auth.  With SASL, Kafka obeys only the listener's own property.
std::string client_auth_of(Translation& translation, const Endpoint& listener,
                           const net::TlsFiles& files) {
    const Property* property = translation.take({listener.key("ssl.client.auth")});
    if (property == nullptr && !listener.has_sasl())
        property = translation.take({"ssl.client.auth"});
    if (property == nullptr) return "none";
    const std::string value = protocol::lower_case_property(property->value);
    if (value != "none" && value != "requested" && value != "required")
        translation.reject(*property, "must be none, requested or required");
    else if (value != "none" && files.authority.empty())
        translation.reject(*property, "requires ssl.truststore.location");
    return value == "requested" ? "asked" : value;
}

void translate_tls(Translation& translation, const Endpoint& listener, const Property& source) {
    const auto set = [&](std::string_view key, const std::string& value) {
        translation.set("listener_security", fmt::format("{}.{}={}", listener.name, key, value),
                        source);
    };
    const net::TlsFiles files = stores_of(translation, listener);
    if (files.key.empty())
        return translation.reject(
            source, fmt::format("the listener '{}' uses TLS, so it requires ssl.keystore.location",
                                listener.name));
    const Property* const versions =
        translation.take({listener.key("ssl.enabled.protocols"), "ssl.enabled.protocols"});
    if (versions != nullptr && versions->value.find("TLSv1.2") == std::string::npos)
        translation.reject(
            *versions,
            "Walrus always accepts TLSv1.2 and TLSv1.3; add TLSv1.2 if that is acceptable");
    const std::string auth = client_auth_of(translation, listener, files);
    set("tls_cert", files.certificate);
    set("tls_key", files.key);
    set("tls_auth", auth);
    if (auth != "none") set("tls_ca", files.authority);
    translation.imported.listener_passwords[listener.name] = *files.passwords;
}

// Returns the content of the JAAS file that KAFKA_OPTS names, or "".
std::string static_jaas(Translation& translation) {
    constexpr std::string_view kJaasFlag = "-Djava.security.auth.login.config=";
    const Property* const options = translation.take({"opts"});
    std::string path;  // As in Java, the last flag counts.
    for (std::string word : split_words(options == nullptr ? "" : options->value)) {
        std::erase(word, '"');
        if (word.starts_with(kJaasFlag)) path = word.substr(kJaasFlag.size());
    }
    if (options == nullptr || path.empty()) return "";
    if (path.starts_with("file:")) path.erase(0, 5);
    translation.imported.jaas_file = path;
    const Result<std::string> text = translation.host().read(path);
    if (!text)
        translation.reject(*options, text.error().message);
    else if (text->find("${") != std::string::npos)
        translation.reject(
            *options, "the JAAS file refers to a Java system property; write the value itself");
    else if (const auto sections = protocol::parse_jaas_file(*text); !sections)
        translation.reject(*options, fmt::format("{}: {}", path, sections.error().message));
    return text.value_or("");
}

// Rejects a listener's JAAS configuration for one mechanism if Kafka could not parse it.
void check_jaas_syntax(Translation& translation, const Endpoint& listener,
                       const std::string& mechanism) {
    const Property* const entry = translation.find(listener.key(mechanism + ".sasl.jaas.config"));
    if (entry == nullptr) return;
    if (const auto login = protocol::parse_jaas_entry(entry->value); !login)
        translation.reject(*entry, login.error().message);
}

void translate_plain_users(Translation& translation, const Endpoint& listener,
                           const Property& source) {
    const Property* const entry = translation.take({listener.key("plain.sasl.jaas.config")});
    const std::string text = entry != nullptr ? entry->value : static_jaas(translation);
    const auto users = jaas_users(text, entry != nullptr ? "" : listener.name);
    if (users && entry == nullptr)
        translation.imported.jaas_listeners.push_back(listener.name);
    else if (users)
        translation.imported.plain_users[listener.name] = *users;
    else if (entry != nullptr)
        translation.reject(*entry, users.error().message);
    else if (users.error().code == Errc::kNotFound && !translation.has_native("client_users"))
        translation.reject(source, fmt::format("PLAIN has no users; set {}, or name a JAAS file "
                                               "with a PlainLoginModule in KAFKA_OPTS",
                                               listener.key("plain.sasl.jaas.config")));
}

// Returns the listener's mechanisms.
std::vector<std::string> translate_sasl(Translation& translation, const Endpoint& listener,
                                        Property source) {
    translation.imported.users = translation.config().scram_users;
    source.value = "GSSAPI";
    if (const Property* const listed =
            translation.take({listener.key("sasl.enabled.mechanisms"), "sasl.enabled.mechanisms"});
        listed != nullptr)
        source = *listed;
    std::vector<std::string> mechanisms = protocol::split_property_list(source.value);
    for (const std::string& mechanism : mechanisms) {
        if (mechanism == "GSSAPI")
            translation.reject(source,
                               "Walrus has no Kerberos (GSSAPI); limit sasl.enabled.mechanisms to "
                               "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER");
        check_jaas_syntax(translation, listener, mechanism);
        if (mechanism == "PLAIN") translate_plain_users(translation, listener, source);
        if (mechanism == "OAUTHBEARER" && !listener.has_tls())
            translation.set("sasl_oauthbearer_allow_plaintext", "true", source);
    }
    translation.set("client_login", "required", source);
    translation.set("listener_security",
                    fmt::format("{}.sasl_mechanisms={}", listener.name, fmt::join(mechanisms, ",")),
                    source);
    return mechanisms;
}

// Returns the user as whom a broker logs in at `listener`, if it uses PLAIN or SCRAM there.
Passwords own_login(Translation& translation, const Endpoint& listener,
                    const std::string& mechanism) {
    const bool is_scram = mechanism.starts_with("SCRAM-");
    if (!listener.has_sasl() || (!is_scram && mechanism != "PLAIN")) return {};
    const std::string entry =
        translation.take_value({listener.key(mechanism + ".sasl.jaas.config")});
    return (entry.empty() ? jaas_login(static_jaas(translation), listener.name, is_scram)
                          : jaas_login(entry, "", is_scram))
        .value_or(Passwords());
}

// Kafka's first SCRAM users come from `kafka-storage format`.  The user as whom its brokers
// authenticate must be among them, so the properties reveal that one.
void translate_scram_users(Translation& translation, const Endpoints& endpoints) {
    const std::string mechanism = translation.take_value({"sasl.mechanism.inter.broker.protocol"});
    Passwords& users = *translation.imported.users;
    if (mechanism.starts_with("SCRAM-"))
        users.merge(own_login(translation, endpoints.clients.front(), mechanism));
    if (users.empty() && !translation.has_native("client_users"))
        translation.warnings.emplace_back(
            "a new cluster has no SCRAM users; create them through another listener, or put those "
            "of `kafka-storage format --add-scram` into a users_file with `walrus-cli users line`");
    // Without an authorizer, Kafka lets every client change users.
    translation.imported.lets_clients_change_users = true;
}

// Returns true if Kafka lets a client without credentials act as a broker at `listener`.
bool admits_anonymous_brokers(Translation& translation, const Endpoint& listener) {
    if (listener.has_sasl() ||
        (listener.has_tls() &&
         client_auth_of(translation, listener, stores_of(translation, listener)) == "required"))
        return false;
    for (const char* const setting : {"client_rules", "super_users", "admin_token_file"})
        if (translation.has_native(setting)) return false;
    std::string supers = translation.take_value({"super.users"});
    std::erase(supers, ' ');
    return translation.take({"authorizer.class.name"}) == nullptr ||
           fmt::format(";{};", supers).find(";User:ANONYMOUS;") != std::string::npos ||
           protocol::lower_case_property(
               translation.take_value({"allow.everyone.if.no.acl.found"})) == "true";
}

// Returns true if brokers with these stores would accept each other.  A single Kafka broker also
// runs with other stores, because it never connects to a peer.
bool suits_peers(const net::TlsFiles& files, bool is_one_way) {
    return std::ranges::all_of(
        std::array{net::TlsRole::kPeer, net::TlsRole::kPeerDialer}, [&](net::TlsRole role) {
            return net::TlsContext::load(
                       "peer TLS", role, files,
                       is_one_way ? net::ClientProof::kNone : net::ClientProof::kRequired)
                .has_value();
        });
}

struct Scope {
    const Endpoint* listener;
    std::string mechanism;
};

// Translates a setting that Kafka has per listener and mechanism, and Walrus per broker.
void translate_shared(Translation& translation, const std::string& setting,
                      const std::vector<Scope>& scopes) {
    std::string name = setting;
    std::ranges::replace(name, '_', '.');
    std::set<std::string> values;
    const Property* source = nullptr;
    for (const auto& [listener, mechanism] : scopes) {
        const Property* const property = translation.take(
            {listener->key(fmt::format("{}.{}", mechanism, name)), listener->key(name), name});
        values.insert(property == nullptr ? "" : property->value);
        if (property != nullptr) source = property;
    }
    if (values.size() > 1)
        translation.reject(*source,
                           "Walrus has one value for all listeners and mechanisms; set it without "
                           "a listener's prefix");
    else if (source != nullptr)
        translation.set(setting, source->value, *source);
}

}  // namespace

void translate_listener_security(Translation& translation, const Endpoints& endpoints) {
    std::vector<Scope> certificates;
    std::vector<Scope> sessions;
    for (const Endpoint& listener : endpoints.clients) {
        if (listener.has_tls()) translate_tls(translation, listener, endpoints.source);
        if (listener.protocol == "ssl") certificates.push_back({&listener, ""});
        if (!listener.has_sasl()) continue;
        for (const std::string& mechanism : translate_sasl(translation, listener, endpoints.source))
            sessions.push_back({&listener, mechanism});
    }
    if (std::ranges::any_of(
            sessions, [](const Scope& scope) { return scope.mechanism.starts_with("SCRAM-"); }))
        translate_scram_users(translation, endpoints);
    if (translation.has_native("client_tls") || translation.has_native("client_login"))
        translation.warnings.emplace_back(
            "client_tls and client_authentication do not secure Kafka's listeners; "
            "listener.security.protocol.map does");
    translate_shared(translation, "ssl_principal_mapping_rules", certificates);
    translate_shared(translation, "connections_max_reauth_ms", sessions);
    std::erase_if(sessions, [](const Scope& scope) { return scope.mechanism != "OAUTHBEARER"; });
    for (const std::string& setting : setting_names())
        if (setting.starts_with("sasl_oauthbearer_"))
            translate_shared(translation, setting, sessions);
}

void translate_authorizer(Translation& translation) {
    const Property* const authorizer = translation.take({"authorizer.class.name"});
    if (authorizer == nullptr) return;
    if (authorizer->value != "org.apache.kafka.metadata.authorizer.StandardAuthorizer" &&
        authorizer->value != "kafka.security.authorizer.AclAuthorizer")
        return translation.reject(*authorizer,
                                  "Walrus cannot run Java plugins; it has the ACLs of "
                                  "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    const Property* const supers = translation.take({"super.users"});
    const Property* const everyone = translation.take({"allow.everyone.if.no.acl.found"});
    // A list without names also turns authorization on.
    if (supers != nullptr || !translation.has_native("super_users"))
        translation.set("super_users", supers != nullptr ? supers->value : ";",
                        supers != nullptr ? *supers : *authorizer);
    if (everyone != nullptr && protocol::lower_case_property(everyone->value) == "true")
        translation.set("allow_everyone_if_no_acl_found", "true", *everyone);
}

bool secure_peers(Translation& translation, const Endpoints& endpoints, bool is_only_voter) {
    const Endpoint& controller = endpoints.controller;
    const Endpoint& replication = endpoints.inter_broker;
    if (translation.has_native("peer_tls_cert")) return true;
    ImportedConfig& imported = translation.imported;
    for (const auto& [listener, property] :
         {std::pair(&controller, "sasl.mechanism.controller.protocol"),
          std::pair(&replication, "sasl.mechanism.inter.broker.protocol")})
        for (const auto& [user, password] :
             own_login(translation, *listener, translation.take_value({property})))
            imported.peer_secrets.push_back(fmt::format("{}\n{}", user, password));
    const bool has_secret =
        !imported.peer_secrets.empty() || translation.has_native("cluster_secret_file");
    const bool has_sasl = controller.has_sasl() || replication.has_sasl();
    const bool is_open = admits_anonymous_brokers(translation, controller) &&
                         admits_anonymous_brokers(translation, replication);
    if (has_sasl && !has_secret) return false;
    if (!controller.has_tls() && !replication.has_tls()) {
        if (is_open) imported.peer_rule = KafkaPeerRule::kAnyClient;
        return true;
    }
    const net::TlsFiles files =
        stores_of(translation, controller.has_tls() ? controller : replication);
    // An authorizer could deny a client's certificate what it allows anonymous clients.
    const bool is_one_way =
        has_sasl || (is_open && (files.authority.empty() ||
                                 translation.take({"authorizer.class.name"}) == nullptr));
    if (files.key.empty() || (!is_one_way && files.authority.empty())) return false;
    if (is_only_voter && !suits_peers(files, is_one_way)) return false;
    imported.is_peer_tls_one_way = is_one_way;
    if (!has_secret)
        imported.peer_rule = is_one_way ? KafkaPeerRule::kAnyClient : KafkaPeerRule::kBrokerNames;
    imported.peer_principals = translation.take_value({"super.users"});
    imported.peer_mapping_rules = translation.take_value({"ssl.principal.mapping.rules"});
    translation.set("peer_tls_cert", files.certificate, endpoints.source);
    translation.set("peer_tls_key", files.key, endpoints.source);
    if (!files.authority.empty()) translation.set("peer_tls_ca", files.authority, endpoints.source);
    imported.peer_passwords = files.passwords;
    return true;
}

}  // namespace walrus::node::properties
