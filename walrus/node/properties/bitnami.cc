#include "walrus/node/properties/bitnami.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "walrus/base/text.h"
#include "walrus/node/properties/endpoints.h"
#include "walrus/protocol/properties_text.h"

namespace walrus::node::properties {
namespace {

using Variables = std::map<std::string, std::string>;               // By name.  No value is empty.
using UserList = std::vector<std::pair<std::string, std::string>>;  // Names and passwords.

// The image copies the mounted directory over this one before it starts Kafka.
constexpr std::string_view kInstalledDirectory = "/opt/bitnami/kafka/config";

// The image reads the value of each of these from the file that NAME_FILE names.
constexpr auto kVariablesWithFiles = std::to_array<const char*>(
    {"KAFKA_CERTIFICATE_PASSWORD", "KAFKA_CFG_SASL_ENABLED_MECHANISMS", "KAFKA_CLIENT_PASSWORDS",
     "KAFKA_CLIENT_USERS", "KAFKA_CONTROLLER_PASSWORD", "KAFKA_CONTROLLER_USER",
     "KAFKA_INTER_BROKER_PASSWORD", "KAFKA_INTER_BROKER_USER", "KAFKA_OPTS",
     "KAFKA_TLS_CLIENT_AUTH", "KAFKA_TLS_TRUSTSTORE_FILE", "KAFKA_TLS_TYPE"});

// The other images have no variables with these prefixes.
constexpr auto kOwnPrefixes = std::to_array<std::string_view>(
    {"KAFKA_CFG_", "KAFKA_TLS_", "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_CLIENT_USERS",
     "KAFKA_CLIENT_PASSWORDS", "KAFKA_BROKER_USER", "KAFKA_BROKER_PASSWORD",
     "KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD", "KAFKA_MOUNTED_CONF_DIR"});

// Of the properties that decide which clients are admitted, the image also takes these from a
// variable without CFG in its name.
bool has_alias(std::string_view key) {
    return key == "listeners" || key == "listener.security.protocol.map" ||
           key == "inter.broker.listener.name" || key == "ssl.endpoint.identification.algorithm";
}

bool decides_access(std::string_view key) {
    constexpr auto kPrefixes = std::to_array<std::string_view>(
        {"listener.name.", "ssl.", "sasl.enabled.", "sasl.oauthbearer.", "sasl.mechanism.inter.",
         "authorizer.", "super.users", "allow.everyone."});
    return has_alias(key) || std::ranges::any_of(kPrefixes, [&](std::string_view prefix) {
               return key.starts_with(prefix);
           });
}

Variables variables_of(std::span<const std::string> environment) {
    Variables variables;
    for (const std::string& line : environment) {
        const std::string name = line.substr(0, line.find('='));
        if (!name.starts_with("KAFKA_") || line.size() <= name.size() + 1) continue;
        const std::string value = line.substr(name.size() + 1);
        if (name.find("_LISTENER_NAME_") != std::string::npos || !is_service_link(name, value))
            variables[name] = value;
    }
    return variables;
}

std::vector<std::string> split_credentials(std::string list) {
    std::ranges::replace(list, ',', ' ');
    std::ranges::replace(list, ';', ' ');
    return split_words(list);
}

std::string value_in(const PropertyMap& properties, const std::string& name) {
    const auto found = properties.find(property_key(name));
    return found == properties.end() ? "" : found->second.value;
}

// Returns the properties of `first`, and those of `second` that `first` lacks.
PropertyMap merged(PropertyMap first, const PropertyMap& second) {
    first.insert(second.begin(), second.end());
    return first;
}

std::string client_auth_variable(const Endpoint& listener) {
    std::string name = listener.name;
    for (char& c : name) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    return fmt::format("KAFKA_TLS_{}_CLIENT_AUTH", name);
}

// The state of one conversion.
class BitnamiConversion {
public:
    BitnamiConversion(std::span<const std::string> environment, const PropertyMap& file,
                      std::span<const Given> native, const Host& host)
        : variables_(variables_of(environment)),
          mounted_directory_(bitnami_mounted_directory(environment)),
          file_(file),
          native_(native),
          host_(host) {}

    // Returns the variable or the file that only Bitnami's image would use, or "".
    std::string evidence() const {
        for (const auto& [name, value] : variables_)
            for (const std::string_view prefix : kOwnPrefixes)
                if (name.starts_with(prefix)) return name;
        if (has_mounted_file()) return mounted_directory_ + "/server.properties";
        for (const char* const name :
             {"certs/kafka.keystore.jks", "certs/kafka.keystore.pem", "kafka_jaas.conf"})
            if (std::string path = config_file(name); !path.empty()) return path;
        return "";
    }

    KafkaConfig convert() {
        take("KAFKA_MOUNTED_CONF_DIR");
        read_variable_files();
        given_ = merged(merged(properties_of(true), properties_of(false)), file_);
        Translation translation({.properties = given_}, native_, host_);
        if (const auto endpoints = read_endpoints(translation)) {
            std::vector<Endpoint> listeners = endpoints->clients;
            listeners.push_back(endpoints->controller);
            const bool has_tls = std::ranges::any_of(listeners, &Endpoint::has_tls);
            if (has_tls) write_client_auth(listeners);
            // The scripts write nothing into a server.properties of the user.
            if (has_tls && file_.empty()) write_stores();
            if (std::ranges::any_of(listeners, &Endpoint::has_sasl) && file_.empty())
                write_sasl(*endpoints, translation.has_native("client_users"));
        }
        reject_ambiguous_variables();
        std::erase_if(given_,
                      [&](const auto& each) { return taken_.contains(each.second.origin); });
        config_.properties = merged(given_, written_);
        locate_files();
        return std::move(config_);
    }

private:
    // Returns the value of a variable that is not itself a property.
    std::string take(const std::string& name, const std::string& fallback = "") {
        taken_.insert(name);
        const auto found = variables_.find(name);
        return found == variables_.end() ? fallback : found->second;
    }

    void reject(const std::string& variable, std::string_view reason) {
        std::string problem = fmt::format("{}: {}", variable, reason);
        if (std::ranges::count(config_.problems, problem) == 0)
            config_.problems.push_back(std::move(problem));
    }

    // Adds a property as the scripts do, because of `variable`.  A KAFKA_CFG_* variable wins.
    void write(const std::string& name, const std::string& value, const std::string& variable) {
        for (auto& [key, property] : paste_variable(variable, name, value)) {
            property.is_implied = true;
            written_[key] = std::move(property);
        }
    }

    // Returns the properties of the variables that either have CFG in their name or lack it.
    PropertyMap properties_of(bool has_cfg) const {
        std::vector<std::string> lines;
        for (const auto& [name, value] : variables_)
            if (name.starts_with("KAFKA_CFG_") == has_cfg)
                lines.push_back(fmt::format("{}={}", name, value));
        return parse_variables(lines);
    }

    bool has_mounted_file() const {
        return !file_.empty() &&
               file_.begin()->second.origin.starts_with(mounted_directory_ + "/server.properties:");
    }

    // Returns the path of a file that Kafka would find in the installed directory, or "".
    std::string config_file(std::string_view name) const {
        for (const std::string_view directory :
             {std::string_view(mounted_directory_), kInstalledDirectory}) {
            std::string path = fmt::format("{}/{}", directory, name);
            const std::size_t slash = path.rfind('/');
            if (host_.list(path.substr(0, slash)).contains(path.substr(slash + 1))) return path;
        }
        return "";
    }

    // Returns `text`, in which a final path in the installed directory names the mounted file.
    std::string with_mounted_path(const std::string& text) const {
        const std::size_t start = text.find(fmt::format("{}/", kInstalledDirectory));
        if (start == std::string::npos) return text;
        const std::string path = config_file(text.substr(start + kInstalledDirectory.size() + 1));
        return path.empty() ? text : text.substr(0, start) + path;
    }

    // Replaces each variable NAME_FILE with NAME, which gets the content of the file.
    void read_variable_files() {
        for (const std::string name : kVariablesWithFiles) {
            const auto path = variables_.extract(name + "_FILE");
            if (path.empty()) continue;
            const Result<std::string> content = host_.read(path.mapped());
            if (!content) reject(path.key(), content.error().message);
            std::string value = content.value_or("");
            value.erase(value.find_last_not_of('\n') + 1);
            variables_.erase(name);
            if (!value.empty()) variables_[name] = std::move(value);
        }
    }

    // Writes ssl.client.auth, globally and for the listeners that have their own variable.
    void write_client_auth(const std::vector<Endpoint>& listeners) {
        const auto write_one = [&](const std::string& name, const std::string& variable,
                                   const std::string& fallback) {
            const std::string value = take(variable, fallback);
            if (file_.empty()) return write(name, value, variable);
            if (variables_.contains(variable) && value != "none" && value != value_in(given_, name))
                reject(variable, fmt::format("has no effect with a server.properties file; set {} "
                                             "in that file, and remove the variable",
                                             name));
        };
        write_one("ssl.client.auth", "KAFKA_TLS_CLIENT_AUTH", "required");
        for (const Endpoint& listener : listeners)
            if (listener.has_tls())
                write_one(listener.key("ssl.client.auth"), client_auth_variable(listener), "");
    }

    // Writes the locations and the passwords of the key store and the truststore.
    void write_stores() {
        const std::string type = take("KAFKA_TLS_TYPE", "JKS");
        if (type != "JKS" && type != "PEM") return reject("KAFKA_TLS_TYPE", "must be JKS or PEM");
        const std::string extension = protocol::lower_case_property(type);
        const std::string key_store = config_file("certs/kafka.keystore." + extension);
        const std::string key = type == "PEM" ? config_file("certs/kafka.keystore.key") : key_store;
        const bool has_own_location = std::ranges::any_of(
            given_, [](const auto& each) { return each.first.ends_with("ssl.keystore.location"); });
        if (!key_store.empty() && !key.empty()) {
            write("ssl.keystore.location", key_store, "KAFKA_TLS_TYPE");
            config_.key_files[key_store] = key;
        } else if (!has_own_location) {
            reject("KAFKA_TLS_TYPE",
                   fmt::format("a listener uses TLS, so {} must be in {}/certs or {}/certs",
                               type == "PEM" ? "kafka.keystore.pem and kafka.keystore.key"
                                             : "kafka.keystore.jks",
                               mounted_directory_, kInstalledDirectory));
        }
        write("ssl.truststore.location",
              take("KAFKA_TLS_TRUSTSTORE_FILE", config_file("certs/kafka.truststore." + extension)),
              "KAFKA_TLS_TRUSTSTORE_FILE");
        for (const char* const kind : {"key", "keystore", "truststore"})
            write(fmt::format("ssl.{}.password", kind), take("KAFKA_CERTIFICATE_PASSWORD"),
                  "KAFKA_CERTIFICATE_PASSWORD");
        for (const char* const kind : {"keystore", "truststore"})
            write(fmt::format("ssl.{}.type", kind), type, "KAFKA_TLS_TYPE");
    }

    // Returns the value of a password variable, and rejects the variable if it is not set.
    std::string take_password(const std::string& variable) {
        std::string password = take(variable);
        if (password.empty())
            reject(variable,
                   "must be set, because Bitnami's image would create a user with a publicly known "
                   "password, and Walrus does not");
        return password;
    }

    UserList client_users() {
        const auto names =
            split_credentials(take("KAFKA_BROKER_USER", take("KAFKA_CLIENT_USERS", "user")));
        const auto passwords = split_credentials(variables_.contains("KAFKA_BROKER_PASSWORD")
                                                     ? take("KAFKA_BROKER_PASSWORD")
                                                     : take_password("KAFKA_CLIENT_PASSWORDS"));
        if (!passwords.empty() && names.size() != passwords.size())
            reject("KAFKA_CLIENT_PASSWORDS",
                   fmt::format("has {} passwords for the {} users of KAFKA_CLIENT_USERS; commas, "
                               "semicolons and spaces separate the entries",
                               passwords.size(), names.size()));
        UserList users;
        for (std::size_t i = 0; i < std::min(names.size(), passwords.size()); ++i)
            users.emplace_back(names[i], passwords[i]);
        return users;
    }

    // Returns the user as whom the brokers authenticate at one of their two listeners.
    UserList::value_type broker_user(bool is_controller) {
        if (is_controller)
            return {take("KAFKA_CONTROLLER_USER", "controller_user"),
                    take_password("KAFKA_CONTROLLER_PASSWORD")};
        return {take("KAFKA_INTER_BROKER_USER", "user"),
                take_password("KAFKA_INTER_BROKER_PASSWORD")};
    }

    // Writes the JAAS configuration of one listener and mechanism.  `is_for_brokers` is true for
    // the controller listener and the inter-broker listener.
    void write_jaas(const Endpoint& listener, const std::string& mechanism, bool is_for_brokers,
                    bool is_controller) {
        const std::string name =
            listener.key(protocol::lower_case_property(mechanism) + ".sasl.jaas.config");
        const bool is_plain = mechanism == "PLAIN";
        if ((!is_plain && !mechanism.starts_with("SCRAM-")) || !value_in(given_, name).empty())
            return;
        std::string entry =
            fmt::format("org.apache.kafka.common.security.{} required",
                        is_plain ? "plain.PlainLoginModule" : "scram.ScramLoginModule");
        UserList users = is_plain && !is_controller ? client_users() : UserList();
        if (is_for_brokers) {
            const auto& [user, password] = users.emplace_back(broker_user(is_controller));
            entry += fmt::format(R"( username="{}" password="{}")", user, password);
        }
        for (const auto& [user, password] : is_plain ? users : UserList())
            entry += fmt::format(R"( "user_{}"="{}")", user, password);
        write(name, entry + ";",
              is_controller    ? "KAFKA_CONTROLLER_PASSWORD"
              : is_for_brokers ? "KAFKA_CLIENT_PASSWORDS or KAFKA_INTER_BROKER_PASSWORD"
                               : "KAFKA_CLIENT_PASSWORDS");
    }

    // Writes the mechanisms and their users.
    void write_sasl(const Endpoints& endpoints, bool has_users_file) {
        write("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
              "KAFKA_CFG_SASL_ENABLED_MECHANISMS");
        if (has_users_file && !variables_.contains("KAFKA_CLIENT_PASSWORDS")) return;
        const std::string mechanisms =
            value_in(merged(given_, written_), "sasl.enabled.mechanisms");
        const std::string of_controller = value_in(given_, "sasl.mechanism.controller.protocol");
        if (mechanisms.find("SCRAM") != std::string::npos) {
            UserList users = client_users();
            if (value_in(given_, "sasl.mechanism.inter.broker.protocol").starts_with("SCRAM"))
                users.push_back(broker_user(false));
            if (of_controller.starts_with("SCRAM")) users.push_back(broker_user(true));
            for (const auto& [user, password] : users) config_.scram_users[user] = password;
        }
        if (!config_file("kafka_jaas.conf").empty()) return;
        const std::string inter_broker =
            protocol::lower_case_property(value_in(given_, "inter.broker.listener.name"));
        for (const Endpoint& listener : endpoints.clients) {
            if (!listener.has_sasl()) continue;
            for (const std::string& mechanism : protocol::split_property_list(mechanisms))
                write_jaas(listener, mechanism,
                           listener.name == (inter_broker.empty() ? "internal" : inter_broker),
                           false);
        }
        if (endpoints.controller.has_sasl())
            write_jaas(endpoints.controller, of_controller, true, true);
    }

    // Returns true if the properties have an authorizer, or a listener with TLS or SASL.
    bool is_secured(PropertyMap properties) const {
        Translation translation({.properties = std::move(properties)}, {}, host_);
        return asks_for_security(translation, read_endpoints(translation));
    }

    // Rejects each variable that Bitnami's image ignores, if obeying it could admit other clients.
    // Ignoring it would be unsafe too, because the configuration may be meant for another image.
    void reject_ambiguous_variables() {
        if (!file_.empty() && !has_mounted_file()) return;
        const PropertyMap with_cfg = properties_of(true);
        const PropertyMap without_cfg = properties_of(false);
        if (!is_secured(given_) && !is_secured(merged(without_cfg, given_)) && !is_secured(file_))
            return;
        const PropertyMap in_image = file_.empty() ? merged(with_cfg, written_) : file_;
        for (const auto& [key, property] : file_.empty() ? without_cfg : given_) {
            if (!decides_access(key) || property.value == value_in(in_image, key)) continue;
            if (!file_.empty())
                reject(property.origin,
                       fmt::format("Bitnami's image ignores this variable, because {}/"
                                   "server.properties exists; move the value into that file, or "
                                   "remove the variable",
                                   mounted_directory_));
            else if (with_cfg.contains(key))
                reject(property.origin, fmt::format("conflicts with {}; remove one of the two",
                                                    with_cfg.at(key).origin));
            else if (!has_alias(key))
                reject(property.origin,
                       fmt::format("{} is specific to Bitnami's image, which ignores this "
                                   "variable; use the prefix KAFKA_CFG_, or remove one of the two",
                                   evidence()));
        }
    }

    // Makes the paths of the stores and of the JAAS file refer to the mounted files.
    void locate_files() {
        for (auto& [key, property] : config_.properties)
            if (key.ends_with("store.location")) property.value = with_mounted_path(property.value);
        std::vector<std::string> options = split_words(value_in(given_, "opts"));
        for (std::string& option : options) option = with_mounted_path(option);
        if (const std::string jaas_file = config_file("kafka_jaas.conf"); !jaas_file.empty())
            options.push_back("-Djava.security.auth.login.config=" + jaas_file);
        if (options.empty()) return;
        config_.properties["opts"] = {.value = fmt::format("{}", fmt::join(options, " ")),
                                      .origin = "KAFKA_OPTS",
                                      .name = "KAFKA_OPTS",
                                      .is_implied = !given_.contains("opts")};
    }

    Variables variables_;
    const std::string mounted_directory_;
    const PropertyMap& file_;
    const std::span<const Given> native_;
    const Host& host_;
    std::set<std::string> taken_;  // The variables that are not themselves properties.
    PropertyMap given_;            // The properties of the variables and of the file.
    PropertyMap written_;          // The properties that the scripts add.
    KafkaConfig config_;
};

}  // namespace

std::string bitnami_mounted_directory(std::span<const std::string> environment) {
    const Variables variables = variables_of(environment);
    const auto found = variables.find("KAFKA_MOUNTED_CONF_DIR");
    if (found == variables.end()) return "/bitnami/kafka/config";
    return found->second.substr(0, found->second.find_last_not_of('/') + 1);
}

std::optional<KafkaConfig> convert_bitnami(std::span<const std::string> environment,
                                           const PropertyMap& file, std::span<const Given> native,
                                           const Host& host) {
    BitnamiConversion conversion(environment, file, native, host);
    if (conversion.evidence().empty()) return std::nullopt;
    return conversion.convert();
}

}  // namespace walrus::node::properties
