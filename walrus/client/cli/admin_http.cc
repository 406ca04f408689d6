#include "walrus/client/cli/admin_http.h"

#include <httplib.h>

#include <functional>

#include "walrus/client/cli/print.h"

namespace walrus::client {
namespace {

// httplib's own words for an error are the names of its enumerators.
Error http_error(httplib::Error code, const std::string& url) {
    switch (code) {
        case httplib::Error::Connection:
        case httplib::Error::BindIPAddress:
            return {Errc::kClosed, "cannot connect to " + url + ": nobody answers at that port"};
        case httplib::Error::ConnectionTimeout:
            return {Errc::kTimeout, "cannot connect to " + url + " in time"};
        case httplib::Error::Read:
            return {Errc::kTimeout,
                    "no answer from " + url + " in time" +
                        (url.starts_with("https") ? ", or it wants another certificate (--tls-cert)"
                                                  : "")};
        case httplib::Error::SSLConnection:
            return {Errc::kIo, url + ": it speaks no TLS (client_tls), or refuses --tls-cert"};
        case httplib::Error::SSLServerVerification:
            return {Errc::kIo,
                    url + ": its certificate is not for this address, or not of --tls-ca"};
        default: return {Errc::kIo, url + ": " + httplib::to_string(code)};
    }
}

Result<HttpAnswer> ask(const Address& address, const HttpOptions& options,
                       const std::function<httplib::Result(httplib::Client&)>& send) {
    const std::string url = (options.tls ? "https://" : "http://") + address.to_string();
    const net::TlsFiles files = options.tls.value_or(net::TlsFiles());
    if (options.tls) {  // The library does not say which file is wrong.
        const auto usable = net::TlsContext::load("TLS", net::TlsRole::kClient, files);
        if (!usable) return usable.error();
    }
    httplib::Client client(url, files.certificate, files.key);
    if (!files.authority.empty()) client.set_ca_cert_path(files.authority);
    const auto seconds = static_cast<time_t>(options.timeout_ms / 1000);
    const auto microseconds = static_cast<time_t>(options.timeout_ms % 1000 * 1000);
    if (!options.token.empty()) client.set_bearer_token_auth(options.token.c_str());
    client.set_connection_timeout(seconds, microseconds);
    client.set_read_timeout(seconds, microseconds);
    client.set_write_timeout(seconds, microseconds);
    const httplib::Result result = send(client);
    if (!result) return http_error(result.error(), url);
    if (result->status == 401 || result->status == 403) {
        const Json said = Json::parse(result->body, nullptr, false);
        const bool is_ours =
            said.is_object() && said.contains("error") && said["error"].is_string();
        return Error{Errc::kFenced,
                     url + ": " + (is_ours ? said["error"].get<std::string>() : "refused")};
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
