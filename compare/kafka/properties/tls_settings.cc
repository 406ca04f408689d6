#include "compare/kafka/properties/tls_settings.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <utility>

#include "compare/kafka/properties/properties_file.h"
#include "walrus/net/tls/openssl_objects.h"

namespace walrus::compare {
namespace {

// Translates Java's (IANA) names of cipher suites.  A list in OpenSSL's syntax stays as it is.
void take_cipher_suites(harness::Settings& properties, TlsSettings& tls) {
    const auto names = split_property_list(property_value(properties, "ssl.cipher.suites"));
    const auto is_java_name = [](const std::string& name) {
        return (name.starts_with("TLS_") || name.starts_with("SSL_")) &&
               name.find(':') == name.npos;
    };
    if (names.empty() || !std::ranges::all_of(names, is_java_name)) return;
    std::string tls12_suites;
    for (const std::string& name : names) {
        const std::string translated = OPENSSL_cipher_name(name.c_str());
        // Leaving out a suite that OpenSSL lacks only narrows the choice.
        if (translated == "(NONE)" || name.ends_with("_SCSV")) continue;
        std::string& list = name.find("_WITH_") == name.npos ? tls.tls13_suites : tls12_suites;
        list += (list.empty() ? "" : ":") + translated;
    }
    tls.allows_tls12 = !tls12_suites.empty();
    tls.allows_tls13 = !tls.tls13_suites.empty();
    properties.erase("ssl.cipher.suites");
    if (tls.allows_tls12) properties["ssl.cipher.suites"] = tls12_suites;
}

// Returns the last TLS context that this thread created since the previous call, or null.
// librdkafka does not expose its context, but OpenSSL reports each new one to a callback.
SSL_CTX* take_created_context() {
    thread_local SSL_CTX* created = nullptr;
    [[maybe_unused]] static const int kIndex = CRYPTO_get_ex_new_index(
        CRYPTO_EX_INDEX_SSL_CTX, 0, nullptr,
        [](void* context, void*, CRYPTO_EX_DATA*, int, long, void*) {
            created = static_cast<SSL_CTX*>(context);
        },
        nullptr, nullptr);
    return std::exchange(created, nullptr);
}

bool restricts_handshake(const TlsSettings& tls) {
    return !tls.allows_tls12 || !tls.allows_tls13 || !tls.tls13_suites.empty();
}

// Returns false if OpenSSL rejects a setting.
bool apply_tls_settings(const TlsSettings& tls, SSL_CTX* context) {
    if (restricts_handshake(tls)) SSL_CTX_set_options(context, SSL_OP_NO_TLSv1 | SSL_OP_NO_TLSv1_1);
    if (!tls.allows_tls12) SSL_CTX_set_options(context, SSL_OP_NO_TLSv1_2);
    if (!tls.allows_tls13) SSL_CTX_set_options(context, SSL_OP_NO_TLSv1_3);
    if (tls.accepts_partial_chain) {
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    }
    const std::vector<net::X509Pointer> chain = net::read_pem_certificates(tls.chain_pem);
    // Newer versions of librdkafka have already added the issuers.
    if (!chain.empty()) SSL_CTX_ctrl(context, SSL_CTRL_CHAIN, 0, nullptr);
    for (std::size_t i = 1; i < chain.size(); ++i) {
        if (SSL_CTX_ctrl(context, SSL_CTRL_CHAIN_CERT, 1, chain[i].get()) != 1) return false;
    }
    return tls.tls13_suites.empty() ||
           SSL_CTX_set_ciphersuites(context, tls.tls13_suites.c_str()) == 1;
}

}  // namespace

Result<TlsSettings> take_tls_settings(harness::Settings& properties) {
    TlsSettings tls;
    take_cipher_suites(properties, tls);
    const auto enabled =
        split_property_list(take_property(properties, "ssl.enabled.protocols").value_or(""));
    if (!enabled.empty() && std::ranges::count(enabled, "TLSv1.2") == 0) tls.allows_tls12 = false;
    if (!enabled.empty() && std::ranges::count(enabled, "TLSv1.3") == 0) tls.allows_tls13 = false;
    // ssl.protocol names the newest version that the client may use.
    const std::string newest =
        lower_case_property(take_property(properties, "ssl.protocol").value_or("tls"));
    if (newest != "tls" && newest != "ssl" && newest != "tlsv1.3") {
        tls.allows_tls13 = false;
        if (newest != "tlsv1.2") tls.allows_tls12 = false;
    }
    if (!tls.allows_tls12 && !tls.allows_tls13) {
        return Error{
            Errc::kInvalidArgument,
            "ssl.protocol, ssl.enabled.protocols and ssl.cipher.suites leave no cipher suite "
            "of TLSv1.2 or TLSv1.3; 'openssl ciphers -stdname' lists the supported suites"};
    }
    tls.accepts_partial_chain = take_property(properties, kPartialChainProperty) == "true";
    const std::string chain = property_value(properties, "ssl.certificate.pem");
    if (!chain.empty() && net::read_pem_certificates(chain).size() > 1) tls.chain_pem = chain;
    return tls;
}

Result<client::RdHandle> new_kafka_client(rd_kafka_type_t type, client::RdConf conf,
                                          harness::Settings properties) {
    const auto tls = take_tls_settings(properties);
    if (!tls) return tls.error();
    const bool changes_context =
        lower_case_property(property_value(properties, "security.protocol")).ends_with("ssl") &&
        (restricts_handshake(*tls) || tls->accepts_partial_chain || !tls->chain_pem.empty());
    // The client must not connect before its context is complete, so it gets the brokers last.
    const std::string brokers =
        changes_context ? take_property(properties, "bootstrap.servers").value_or("") : "";
    for (const auto& [name, value] : properties) {
        WALRUS_RETURN_IF_ERROR(client::set_conf(conf.get(), name, value));
    }
    if (!changes_context) return client::new_handle(type, std::move(conf));
    take_created_context();
    auto handle = client::new_handle(type, std::move(conf));
    if (!handle) return handle;
    SSL_CTX* context = take_created_context();
    if (context == nullptr && restricts_handshake(*tls)) {
        return Error{
            Errc::kUnsupported,
            fmt::format("cannot restrict TLS versions or cipher suites, because librdkafka {} has "
                        "its own copy of OpenSSL; use a dynamically linked librdkafka",
                        rd_kafka_version_str())};
    }
    if (context != nullptr && !apply_tls_settings(*tls, context)) {
        return Error{Errc::kInvalidArgument,
                     "OpenSSL rejects ssl.cipher.suites or a CA certificate of the key store"};
    }
    rd_kafka_brokers_add(handle->get(), brokers.c_str());
    return handle;
}

}  // namespace walrus::compare
