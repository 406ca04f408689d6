#include "walrus/client/connection_settings.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/ssl.h>

#include <filesystem>

#include "walrus/client/oauth_login.h"
#include "walrus/client/rdkafka.h"

namespace walrus::client {
namespace {

using OwnedBio = std::unique_ptr<BIO, RdFree<BIO_free>>;
using OwnedCertificate = std::unique_ptr<X509, RdFree<X509_free>>;
using OwnedKey = std::unique_ptr<EVP_PKEY, RdFree<EVP_PKEY_free>>;

// The effective properties.  librdkafka resolves their aliases, spellings and defaults.
class ParsedProperties {
public:
    static Result<ParsedProperties> parse(const KafkaOptions& options) {
        auto conf = make_conf(options);
        if (!conf) return conf.error();
        for (const auto& [name, value] : options.properties)
            WALRUS_RETURN_IF_ERROR(set_conf(conf->get(), name, value));
        return ParsedProperties(std::move(*conf));
    }

    // Returns "" for a property without a value.
    std::string operator[](const char* name) const { return get_conf(conf_.get(), name); }
    Result<std::optional<OAuthLogin>> oauth_login() const { return oauth_login_of(conf_.get()); }

private:
    explicit ParsedProperties(RdConf conf) : conf_(std::move(conf)) {}

    RdConf conf_;
};

OwnedBio memory_bio(const std::string& text) {
    return OwnedBio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

// Calls `use` for each certificate in `pem`.  Returns false if there is none, or if `use` does.
bool use_certificates(const std::string& pem,
                      const std::function<bool(X509*, bool is_first)>& use) {
    const OwnedBio input = memory_bio(pem);
    for (bool is_first = true;; is_first = false) {
        const OwnedCertificate next(PEM_read_bio_X509(input.get(), nullptr, nullptr, nullptr));
        if (next == nullptr) return !is_first;
        if (!use(next.get(), is_first)) return false;
    }
}

bool use_private_key(SSL_CTX* context, const OwnedBio& input, std::string password) {
    if (input == nullptr) return false;
    const OwnedKey key(PEM_read_bio_PrivateKey(input.get(), nullptr, nullptr, password.data()));
    return key != nullptr && SSL_CTX_use_PrivateKey(context, key.get()) == 1;
}

bool use_keystore(SSL_CTX* context, const std::string& path, const std::string& password) {
    const OwnedBio file(BIO_new_file(path.c_str(), "rb"));
    if (file == nullptr) return false;
    const std::unique_ptr<PKCS12, RdFree<PKCS12_free>> store(d2i_PKCS12_bio(file.get(), nullptr));
    EVP_PKEY* key = nullptr;
    X509* certificate = nullptr;
    STACK_OF(X509)* chain = nullptr;
    if (PKCS12_parse(store.get(), password.c_str(), &key, &certificate, &chain) != 1) return false;
    const bool is_used = certificate != nullptr && key != nullptr &&
                         SSL_CTX_use_cert_and_key(context, certificate, key, chain, 1) == 1;
    EVP_PKEY_free(key);
    X509_free(certificate);
    sk_X509_pop_free(chain, X509_free);
    return is_used;
}

// Applies one ssl.* property.  Returns false if OpenSSL rejects the value.
bool apply_tls_property(SSL_CTX* context, std::string_view name, const std::string& value,
                        const ParsedProperties& properties) {
    X509_STORE* const store = SSL_CTX_get_cert_store(context);
    const char* const text = value.c_str();
    if (name == "ssl.ca.location") {
        std::error_code ignored;
        if (value == "probe") return SSL_CTX_set_default_verify_paths(context) == 1;
        return std::filesystem::is_directory(value, ignored)
                   ? X509_STORE_load_path(store, text) == 1
                   : X509_STORE_load_file(store, text) == 1;
    }
    if (name == "ssl.ca.pem")
        return use_certificates(
            value, [&](X509* each, bool) { return X509_STORE_add_cert(store, each) == 1; });
    if (name == "ssl.crl.location")
        return X509_STORE_load_file(store, text) == 1 &&
               X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK) == 1;
    if (name == "ssl.certificate.location")
        return SSL_CTX_use_certificate_chain_file(context, text) == 1;
    if (name == "ssl.certificate.pem")
        return use_certificates(value, [&](X509* each, bool is_first) {
            return is_first ? SSL_CTX_use_certificate(context, each) == 1
                            : SSL_CTX_add1_chain_cert(context, each) == 1;
        });
    if (name.starts_with("ssl.key."))
        return use_private_key(
            context, name == "ssl.key.pem" ? memory_bio(value) : OwnedBio(BIO_new_file(text, "r")),
            properties["ssl.key.password"]);
    if (name == "ssl.keystore.location")
        return use_keystore(context, value, properties["ssl.keystore.password"]);
    if (name == "ssl.cipher.suites") return SSL_CTX_set_cipher_list(context, text) == 1;
    if (name == "ssl.curves.list") return SSL_CTX_set1_curves_list(context, text) == 1;
    return name == "ssl.sigalgs.list" && SSL_CTX_set1_sigalgs_list(context, text) == 1;
}

Status configure_tls(SSL_CTX* context, const ParsedProperties& properties) {
    if (!properties["ssl.ca.location"].empty() || !properties["ssl.ca.pem"].empty()) {
        SSL_CTX_set_cert_store(context, X509_STORE_new());  // Distrusts the system's CAs.
        net::trust_intermediate_authorities(context);
    }
    for (const char* name :
         {"ssl.ca.location", "ssl.ca.pem", "ssl.crl.location", "ssl.certificate.location",
          "ssl.certificate.pem", "ssl.key.location", "ssl.key.pem", "ssl.keystore.location",
          "ssl.cipher.suites", "ssl.curves.list", "ssl.sigalgs.list", "ssl.engine.location",
          "ssl.providers"}) {
        const std::string value = properties[name];
        const bool is_applied =
            value.empty() || apply_tls_property(context, name, value, properties);
        const char* const cause = ERR_reason_error_string(ERR_peek_last_error());
        ERR_clear_error();
        if (!is_applied)
            return Error{Errc::kInvalidArgument,
                         fmt::format("cannot use the property {}: {}; check its value, and its "
                                     "password if it has one",
                                     name, cause != nullptr ? cause : "it is not supported")};
    }
    if (properties["enable.ssl.certificate.verification"] == "false")
        SSL_CTX_set_verify(context, SSL_VERIFY_NONE, nullptr);
    return {};
}

}  // namespace

Status add_properties(KafkaOptions& options, const std::vector<std::string>& assignments) {
    for (const std::string& assignment : assignments) {
        const std::size_t equals = assignment.find('=');
        if (equals == std::string::npos || equals == 0)
            return Error{Errc::kInvalidArgument,
                         fmt::format("property {}: expected name=value", assignment)};
        options.properties.emplace_back(assignment.substr(0, equals),
                                        assignment.substr(equals + 1));
    }
    const auto parsed = ParsedProperties::parse(options);
    if (!parsed) return parsed.error();
    const ParsedProperties& properties = *parsed;
    options.bootstrap = properties["bootstrap.servers"];
    options.client_id = properties["client.id"];
    const bool has_user = !properties["sasl.username"].empty();
    const auto oauth = properties.oauth_login();
    if (!oauth) return oauth.error();
    const bool uses_sasl =
        has_user || oauth->has_value() || properties["security.protocol"].starts_with("sasl");
    const bool uses_tls = options.tls || properties["security.protocol"].ends_with("ssl");
    if (has_user || *oauth)
        options.properties.emplace(options.properties.begin(), "sasl.mechanisms",
                                   *oauth ? "OAUTHBEARER" : "SCRAM-SHA-256");
    options.properties.emplace_back(
        "security.protocol",
        fmt::format("{}{}", uses_sasl ? "sasl_" : "", uses_tls ? "ssl" : "plaintext"));
    return {};
}

Result<ConnectionSettings> connection_settings(const KafkaOptions& options) {
    const auto parsed = ParsedProperties::parse(options);
    if (!parsed) return parsed.error();
    const ParsedProperties& properties = *parsed;
    ConnectionSettings settings;
    if (properties["security.protocol"].starts_with("sasl"))
        settings.sasl = SaslCredentials{properties["sasl.mechanisms"], properties["sasl.username"],
                                        properties["sasl.password"]};
    if (settings.sasl && settings.sasl->mechanism == "OAUTHBEARER") {
        const auto login = properties.oauth_login();
        if (!login) return login.error();
        if (!*login)
            return Error{Errc::kInvalidArgument,
                         "OAUTHBEARER needs the properties sasl.oauthbearer.token.endpoint.url, "
                         "sasl.oauthbearer.client.id and sasl.oauthbearer.client.secret"};
        settings.sasl->username = (*login)->credentials.client_id;
        settings.sasl->client_credentials = (*login)->credentials;
        settings.sasl->extensions = (*login)->extensions;
    }
    if (!properties["security.protocol"].ends_with("ssl")) return settings;
    // TlsContext explains what is wrong with a file, but it cannot decrypt a key.
    net::TlsFiles files = options.tls.value_or(net::TlsFiles());
    if (!properties["ssl.key.password"].empty()) files = {.authority = files.authority};
    auto context = net::TlsContext::load("TLS", net::TlsRole::kClient, files);
    if (!context) return context.error();
    settings.tls = std::move(*context);
    WALRUS_RETURN_IF_ERROR(configure_tls(settings.tls->get(), properties));
    settings.verifies_host_name = properties["ssl.endpoint.identification.algorithm"] != "none";
    return settings;
}

Status apply_tls_properties(ssl_ctx_st* context, const KafkaOptions& options) {
    const auto parsed = ParsedProperties::parse(options);
    if (!parsed) return parsed.error();
    net::trust_intermediate_authorities(context);
    return configure_tls(context, *parsed);
}

Result<TcpStream> open_stream(const Address& address, const ConnectionSettings& settings,
                              std::uint32_t timeout_ms) {
    const std::uint64_t deadline_ns = TcpStream::deadline_ns(timeout_ms);
    auto stream = TcpStream::connect(address, timeout_ms);
    if (stream && settings.tls != nullptr)
        WALRUS_RETURN_IF_ERROR(
            stream->start_tls(address, *settings.tls, settings.verifies_host_name, deadline_ns));
    return stream;
}

}  // namespace walrus::client
