#include "compare/kafka/security/security.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "compare/kafka/properties/properties_file.h"
#include "compare/kafka/properties/self_signed_certificate.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/secrets.h"
#include "walrus/base/random.h"
#include "walrus/protocol/scram.h"

namespace walrus::compare {
namespace {

using harness::Settings;

// The names are in the order of SecurityMode.
constexpr std::array<std::string_view, 5> kSecurityNames = {"none", "tls", "scram", "tls-scram",
                                                            "mtls"};
constexpr const char* kScramMechanism = "SCRAM-SHA-256";
constexpr const char* kScramLoginModule = "org.apache.kafka.common.security.scram.ScramLoginModule";

// These are the names of SCRAM users, and the common names of certificates.  Each certificate is
// its own CA, so a client's certificate is useless at the peer listener of walrusd.
constexpr const char* kClientName = "harness";
constexpr const char* kBrokerName = "broker";
constexpr const char* kPeerName = "peer";

constexpr const char* kClientPasswordFile = "client-password";
constexpr const char* kBrokerPasswordFile = "broker-password";
constexpr const char* kUsersFile = "users.txt";
constexpr const char* kAclFile = "acls.txt";
constexpr const char* kAdminTokenFile = "admin-token";
constexpr const char* kClusterSecretFile = "cluster-secret";
constexpr const char* kJaasFile = "kafka-jaas.conf";
constexpr const char* kTrustStoreFile = "kafka-truststore.pem";

std::string certificate_file(std::string_view name) {
    return fmt::format("{}-certificate.pem", name);
}

std::string key_file(std::string_view name) {
    return fmt::format("{}-key.pem", name);
}

// The file has the key and the certificate, as Java needs them.
std::string key_store_file(std::string_view name) {
    return fmt::format("{}-keystore.pem", name);
}

std::string random_secret() {
    SystemRandom random;
    return fmt::format("{:016x}{:016x}{:016x}{:016x}", random.next(), random.next(), random.next(),
                       random.next());
}

Status write_private_file(const std::string& path, std::string_view text) {
    const auto file = harness::open_file(path, O_WRONLY | O_CREAT | O_TRUNC, S_IRUSR | S_IWUSR);
    if (!file) return file.error();
    return harness::write_all_at(file->get(), as_bytes(text), 0, path);
}

// The controllers use PLAIN, because SCRAM users are in the metadata log that they have to form.
std::string kafka_jaas_text(const std::string& password) {
    return fmt::format(
        "plaintext.KafkaServer {{ {0} required username=\"{1}\" password=\"{2}\"; }};\n"
        "controller.KafkaServer {{ org.apache.kafka.common.security.plain.PlainLoginModule "
        "required username=\"{1}\" password=\"{2}\" user_{1}=\"{2}\"; }};\n",
        kScramLoginModule, kBrokerName, password);
}

}  // namespace

Result<Security> Security::read(harness::SettingsReader& reader) {
    const bool wants_tls = reader.flag("tls", false);
    const std::string name = reader.text("security", wants_tls ? "tls" : "none");
    Security security;
    security.directory_ = reader.text("credentials_directory", "");
    const auto* const found = std::ranges::find(kSecurityNames, name);
    if (found == kSecurityNames.end()) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("setting security: must be one of {}, not \"{}\"",
                                 fmt::join(kSecurityNames, ", "), name)};
    }
    security.mode_ = static_cast<SecurityMode>(found - kSecurityNames.begin());
    if (wants_tls && !security.has_tls()) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("setting security: \"{}\" has no TLS, which contradicts tls = "
                                 "true; remove the setting tls",
                                 name)};
    }
    if (!security.directory_.empty()) WALRUS_RETURN_IF_ERROR(security.load_passwords());
    return security;
}

Status Security::create_credentials(const std::string& run_directory,
                                    std::span<const harness::NodePlace> places) {
    if (!is_on()) return {};
    WALRUS_RETURN_IF_ERROR(harness::make_directories(run_directory));
    std::error_code error;
    directory_ = std::filesystem::absolute(run_directory, error) / harness::kCredentialsDirectory;
    if (load_passwords()) return {};
    if (::mkdir(directory_.c_str(), S_IRWXU) != 0 && errno != EEXIST)
        return harness::os_error("create", directory_, errno);
    std::vector<std::string> hosts = {"IP:127.0.0.1"};
    for (const harness::NodePlace& place : places) {
        hosts.push_back("IP:" + place.host);
        if (!place.hostname.empty()) hosts.push_back("DNS:" + place.hostname);
    }
    WALRUS_RETURN_IF_ERROR(write_credentials(hosts));
    return load_passwords();
}

Status Security::write_credentials(const std::vector<std::string>& hosts) const {
    Settings files;
    for (const std::string name : {kBrokerName, kClientName, kPeerName}) {
        const auto made = make_self_signed_certificate(
            name, name == kClientName ? std::vector<std::string>() : hosts);
        if (!made) return made.error();
        files[certificate_file(name)] = made->certificate_pem;
        files[key_file(name)] = made->key_pem;
        files[key_store_file(name)] = made->key_pem + made->certificate_pem;
        if (name != kPeerName) files[kTrustStoreFile] += made->certificate_pem;
    }
    const std::string client_password = random_secret();
    const std::string broker_password = random_secret();
    files[kUsersFile] = fmt::format(
        "{} {} {}\n", kClientName, kScramMechanism,
        protocol::secret_text(protocol::make_secret(protocol::ScramHash::kSha256, client_password,
                                                    random_secret(), protocol::kFewestRounds)));
    // The client is no super user, so that the broker evaluates ACLs for its requests.
    files[kAclFile] =
        fmt::format("allow {}{} all everything\n", has_scram() ? "" : "CN=", kClientName);
    files[kAdminTokenFile] = random_secret() + "\n";
    files[kClusterSecretFile] = random_secret() + "\n";
    files[kJaasFile] = kafka_jaas_text(broker_password);
    files[kBrokerPasswordFile] = broker_password;
    for (const auto& [name, text] : files)
        WALRUS_RETURN_IF_ERROR(write_private_file(path(name), text));
    // This file comes last, because a later start takes it as the sign of complete credentials.
    return write_private_file(path(kClientPasswordFile), client_password);
}

Status Security::load_passwords() {
    for (const auto& [file, password] : {std::pair{kClientPasswordFile, &client_password_},
                                         std::pair{kBrokerPasswordFile, &broker_password_}}) {
        auto text = harness::read_whole_file(path(file));
        if (!text) return std::move(text).error();
        *password = std::move(*text);
    }
    return {};
}

std::string_view Security::name() const {
    return kSecurityNames.at(static_cast<std::size_t>(mode_));
}

std::string Security::path(std::string_view file) const {
    return fmt::format("{}/{}", directory_, file);
}

std::string Security::protocol() const {
    return fmt::format("{}{}", has_scram() ? "SASL_" : "", has_tls() ? "SSL" : "PLAINTEXT");
}

Settings Security::librdkafka_properties() const {
    if (!is_on()) return {};
    Settings properties = {{"security.protocol", lower_case_property(protocol())}};
    if (has_tls()) {
        properties["ssl.ca.location"] = path(certificate_file(kBrokerName));
        // librdkafka 2.0 cannot match an IP address against a certificate.
        properties["ssl.endpoint.identification.algorithm"] = "none";
    }
    if (has_scram()) {
        properties.insert({{"sasl.mechanism", kScramMechanism},
                           {"sasl.username", kClientName},
                           {"sasl.password", client_password_}});
    } else if (authenticates()) {
        properties.insert({{"ssl.certificate.location", path(certificate_file(kClientName))},
                           {"ssl.key.location", path(key_file(kClientName))}});
    }
    return properties;
}

Settings Security::java_properties() const {
    if (!is_on()) return {};
    Settings properties = {{"security.protocol", protocol()}};
    if (has_tls()) {
        properties.insert({{"ssl.truststore.type", "PEM"},
                           {"ssl.truststore.location", path(certificate_file(kBrokerName))}});
    }
    if (has_scram()) {
        properties["sasl.mechanism"] = kScramMechanism;
        properties["sasl.jaas.config"] =
            fmt::format(R"({} required username="{}" password="{}";)", kScramLoginModule,
                        kClientName, client_password_);
    } else if (authenticates()) {
        properties.insert({{"ssl.keystore.type", "PEM"},
                           {"ssl.keystore.location", path(key_store_file(kClientName))}});
    }
    return properties;
}

Settings Security::walrusd_flags(bool has_peers) const {
    Settings flags;
    if (has_tls()) {
        flags.insert({{"client-tls", "required"},
                      {"client-tls-cert", path(certificate_file(kBrokerName))},
                      {"client-tls-key", path(key_file(kBrokerName))}});
    }
    // Kafka replicates through its client listener, so its replication is encrypted too.
    if (has_tls() && has_peers) {
        flags.insert({{"peer-tls-cert", path(certificate_file(kPeerName))},
                      {"peer-tls-key", path(key_file(kPeerName))},
                      {"peer-tls-ca", path(certificate_file(kPeerName))}});
    }
    if (!authenticates()) return flags;
    flags.insert({{"acl-file", path(kAclFile)}, {"admin-token-file", path(kAdminTokenFile)}});
    if (has_scram()) {
        flags.insert({{"client-authentication", "required"}, {"users-file", path(kUsersFile)}});
    } else {
        flags.insert({{"client-tls-auth", "required"},
                      {"client-tls-ca", path(certificate_file(kClientName))}});
    }
    return flags;
}

std::string Security::cluster_secret_file() const {
    return path(kClusterSecretFile);
}

Settings Security::kafka_broker_properties() const {
    if (!is_on()) return {};
    // The listener keeps its name, so that the other properties need not change.
    Settings properties = {
        {"listener.security.protocol.map", fmt::format("PLAINTEXT:{},CONTROLLER:{}", protocol(),
                                                       authenticates() ? protocol() : "PLAINTEXT")},
        {"inter.broker.listener.name", "PLAINTEXT"}};
    if (has_tls()) {
        properties.insert({{"ssl.keystore.type", "PEM"},
                           {"ssl.keystore.location", path(key_store_file(kBrokerName))},
                           {"ssl.truststore.type", "PEM"},
                           {"ssl.truststore.location", path(kTrustStoreFile)}});
    }
    if (!authenticates()) return properties;
    properties["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    properties["super.users"] =
        fmt::format("User:{0}{1};User:{0}{2}", has_scram() ? "" : "CN=", kBrokerName, kClientName);
    if (has_scram()) {
        properties.insert({{"sasl.enabled.mechanisms", kScramMechanism},
                           {"sasl.mechanism.inter.broker.protocol", kScramMechanism},
                           {"listener.name.controller.sasl.enabled.mechanisms", "PLAIN"},
                           {"sasl.mechanism.controller.protocol", "PLAIN"}});
    } else {
        properties["ssl.client.auth"] = "required";
    }
    return properties;
}

std::vector<std::string> Security::kafka_jvm_options() const {
    if (!has_scram()) return {};
    return {"-Djava.security.auth.login.config=" + path(kJaasFile)};
}

Result<std::vector<std::string>> Security::kafka_format_arguments(
    std::vector<std::string> arguments) const {
    if (!has_scram()) return arguments;
    for (const auto& [user, password] :
         {std::pair{kClientName, client_password_}, std::pair{kBrokerName, broker_password_}}) {
        arguments.emplace_back("--add-scram");
        arguments.push_back(
            fmt::format("{}=[name={},password={}]", kScramMechanism, user, password));
    }
    // Other users of the host can see a command line, but not java's argument file.
    const std::string file = path("kafka-format-arguments");
    WALRUS_RETURN_IF_ERROR(
        write_private_file(file, fmt::format("{}\n", fmt::join(arguments, "\n"))));
    return std::vector{"@" + file};
}

Settings Security::kafka_controller_properties() const {
    if (!authenticates()) return {};
    Settings properties = librdkafka_properties();
    if (!has_scram()) return properties;
    properties["sasl.mechanism"] = "PLAIN";
    properties["sasl.username"] = kBrokerName;
    properties["sasl.password"] = broker_password_;
    return properties;
}

}  // namespace walrus::compare
