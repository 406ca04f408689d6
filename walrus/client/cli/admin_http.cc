#include "walrus/client/cli/admin_http.h"

#include <httplib.h>

#include <algorithm>
#include <functional>

#include "walrus/client/cli/host_token_search.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/connection_settings.h"

namespace walrus::client {
namespace {

// httplib's own words for an error are the names of its enumerators.
Error http_error(httplib::Error code, const std::string& url) {
    switch (code) {
        case httplib::Error::Connection:
        case httplib::Error::BindIPAddress:
            return {Errc::kClosed,
                    "cannot connect to " + url + ": the port is closed or unreachable"};
        case httplib::Error::ConnectionTimeout:
            return {Errc::kTimeout, "cannot connect to " + url + ": timed out"};
        case httplib::Error::Read:
            return {Errc::kTimeout,
                    fmt::format(
                        "timed out waiting for a response from {}{}", url,
                        url.starts_with("https")
                            ? "; the broker may require a different client certificate (--tls-cert)"
                            : "")};
        case httplib::Error::SSLConnection:
            return {Errc::kIo, url +
                                   ": the TLS handshake failed; the broker does not have TLS "
                                   "enabled (client_tls) or rejects --tls-cert"};
        case httplib::Error::SSLServerVerification:
            return {Errc::kIo, url +
                                   ": the broker's certificate does not match this address or is "
                                   "not signed by --tls-ca"};
        default: return {Errc::kIo, url + ": " + httplib::to_string(code)};
    }
}

// Newer versions of cpp-httplib have replaced ssl_context() with tls_context().
template <class Client>
ssl_ctx_st* openssl_context_of(Client& client) {
    if constexpr (requires { client.tls_context(); })
        return static_cast<ssl_ctx_st*>(client.tls_context());
    else
        return client.ssl_context();
}

Status configure_https(httplib::Client& client, const net::TlsFiles& files,
                       const std::vector<std::string>& properties) {
    KafkaOptions options{.tls = files};
    WALRUS_RETURN_IF_ERROR(add_properties(options, properties));
    // This error names the file that is wrong.
    if (const auto usable = connection_settings(options); !usable) return usable.error();
    ssl_ctx_st* const context = openssl_context_of(client);
    if (context == nullptr)
        return Error{Errc::kInvalidArgument, "cannot use HTTPS with this address; check --admin"};
    const Result<bool> verifies = apply_tls_properties(context, options);
    if (!verifies) return verifies.error();
    client.enable_server_certificate_verification(*verifies);
    // Without a path, httplib also trusts the system's CAs.
    if (!files.authority.empty()) client.set_ca_cert_path(files.authority);
    return {};
}

// Makes `client` send the broker's host token, if this user can read it.  Returns false otherwise.
bool use_host_token(httplib::Client& client, const Address& address, const HttpOptions& options) {
    const auto found = find_host_token(options.data_directory_patterns, address);
    if (!found) return false;
    client.set_hostname_addr_map({{address.host, found->ip_address}});
    client.set_bearer_token_auth(found->token);
    return true;
}

Result<HttpAnswer> ask(const Address& address, const HttpOptions& options,
                       const std::function<httplib::Result(httplib::Client&)>& send) {
    const std::string url = (options.tls ? "https://" : "http://") + address.to_string();
    httplib::Client client(url);
    if (options.tls)
        WALRUS_RETURN_IF_ERROR(configure_https(client, *options.tls, options.properties));
    const auto seconds = static_cast<time_t>(options.timeout_ms / 1000);
    const auto microseconds = static_cast<time_t>(options.timeout_ms % 1000 * 1000);
    if (!options.token.empty()) client.set_bearer_token_auth(options.token.c_str());
    client.set_connection_timeout(seconds, microseconds);
    client.set_read_timeout(seconds, microseconds);
    client.set_write_timeout(seconds, microseconds);
    // With a client certificate, the user has chosen a principal, whose ACLs must apply.
    const bool has_certificate =
        options.tls && (!options.tls->certificate.empty() ||
                        std::ranges::any_of(options.properties, [](const std::string& property) {
                            return property.starts_with("ssl.certificate.") ||
                                   property.starts_with("ssl.keystore.location");
                        }));
    const bool sends_token =
        !options.token.empty() || (!has_certificate && use_host_token(client, address, options));
    httplib::Result result = send(client);
    // A starting broker writes its host token while the request is waiting.
    if (result && result->status == 401 && !sends_token && !has_certificate &&
        use_host_token(client, address, options))
        result = send(client);
    if (!result) return http_error(result.error(), url);
    if (result->status == 401 || result->status == 403) {
        const Json said = Json::parse(result->body, nullptr, false);
        const bool is_ours =
            said.is_object() && said.contains("error") && said["error"].is_string();
        return Error{Errc::kFenced,
                     url + ": " + (is_ours ? said["error"].get<std::string>() : "access denied")};
    }
    return HttpAnswer{
        .status = result->status, .body = result->body, .date = result->get_header_value("Date")};
}

}  // namespace

Result<HttpAnswer> http_get(const Address& address, const std::string& path,
                            const HttpOptions& options) {
    return ask(address, options, [&](httplib::Client& client) { return client.Get(path.c_str()); });
}

Result<HttpAnswer> http_post(const Address& address, const std::string& path,
                             const HttpOptions& options, const std::string& body) {
    return ask(address, options, [&](httplib::Client& client) {
        return client.Post(path.c_str(), body, "application/octet-stream");
    });
}

Error response_error(const HttpAnswer& response) {
    const Errc code = response.status == 400   ? Errc::kInvalidArgument
                      : response.status == 404 ? Errc::kNotFound
                      : response.status == 409 ? Errc::kBusy
                      : response.status == 503 ? Errc::kClosed
                      : response.status == 504 ? Errc::kTimeout
                                               : Errc::kIo;
    const Json json = Json::parse(response.body, nullptr, false);
    if (json.contains("error")) return {code, field_text(json, "error")};
    return {code, fmt::format("unexpected response from the admin API (HTTP status {})",
                              response.status)};
}

std::string url_encoded(std::string_view text) {
    constexpr std::string_view kDigits = "0123456789ABCDEF";
    constexpr std::string_view kPlain = "-._~";
    std::string encoded;
    for (const char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        const bool is_plain = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') ||
                              (c >= 'A' && c <= 'Z') || kPlain.find(c) != std::string_view::npos;
        if (is_plain) {
            encoded += c;
        } else {
            encoded += '%';
            encoded += kDigits[byte >> 4];
            encoded += kDigits[byte & 15];
        }
    }
    return encoded;
}

}  // namespace walrus::client
