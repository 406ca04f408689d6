#include "walrus/client/cli/admin_http.h"

#include <algorithm>

#include "walrus/client/cli/host_token_search.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/connection_settings.h"
#include "walrus/http/http_client.h"

namespace walrus::client {
namespace {

Error http_error(http::HttpFailure failure, const Error& cause, const std::string& url) {
    switch (failure) {
        case http::HttpFailure::kConnect:
            if (cause.code == Errc::kTimeout)
                return {Errc::kTimeout, "cannot connect to " + url + ": timed out"};
            return {Errc::kClosed,
                    "cannot connect to " + url + ": the port is closed or unreachable"};
        case http::HttpFailure::kResponse:
            return {Errc::kTimeout,
                    fmt::format(
                        "timed out waiting for a response from {}{}", url,
                        url.starts_with("https")
                            ? "; the broker may require a different client certificate (--tls-cert)"
                            : "")};
        case http::HttpFailure::kHandshake:
            return {Errc::kIo, url +
                                   ": the TLS handshake failed; the broker does not have TLS "
                                   "enabled (client_tls) or rejects --tls-cert"};
        case http::HttpFailure::kCertificate:
            return {Errc::kIo, url +
                                   ": the broker's certificate does not match this address or is "
                                   "not signed by --tls-ca"};
        case http::HttpFailure::kOther: break;
    }
    return {cause.code, url + ": " + cause.message};
}

// Adds the broker's host token to `request`, if this user can read it.  Returns false otherwise.
bool use_host_token(http::HttpRequest& request, const Address& address,
                    const HttpOptions& options) {
    const auto found = find_host_token(options.data_directory_patterns, address);
    if (!found) return false;
    request.ip_address = found->ip_address;
    request.headers["authorization"] = "Bearer " + found->token;
    return true;
}

Result<HttpAnswer> ask(const Address& address, const std::string& path, const HttpOptions& options,
                       http::HttpRequest request) {
    const std::string url = (options.tls ? "https://" : "http://") + address.to_string();
    KafkaOptions tls{.tls = options.tls};
    if (options.tls) {
        WALRUS_RETURN_IF_ERROR(add_properties(tls, options.properties));
        // This error names the file that is wrong.
        if (const auto usable = connection_settings(tls); !usable) return usable.error();
    }
    http::HttpClient client(
        [&](ssl_ctx_st* context) { return apply_tls_properties(context, tls); });
    request.url = url + path;
    request.timeout_ms = request.connect_timeout_ms = options.timeout_ms;
    request.has_idle_timeout = true;
    request.avoids_proxy = true;
    if (!options.token.empty()) request.headers["authorization"] = "Bearer " + options.token;
    // With a client certificate, the user has chosen a principal, whose ACLs must apply.
    const bool has_certificate =
        options.tls && (!options.tls->certificate.empty() ||
                        std::ranges::any_of(options.properties, [](const std::string& property) {
                            return property.starts_with("ssl.certificate.") ||
                                   property.starts_with("ssl.keystore.location");
                        }));
    const bool sends_token =
        !options.token.empty() || (!has_certificate && use_host_token(request, address, options));
    http::HttpFailure failure{};
    auto result = client.send(request, &failure);
    // A starting broker writes its host token while the request is waiting.
    if (result && result->status == 401 && !sends_token && !has_certificate &&
        use_host_token(request, address, options))
        result = client.send(request, &failure);
    if (!result) return http_error(failure, result.error(), url);
    if (result->status == 401 || result->status == 403) {
        const Json said = Json::parse(result->body, nullptr, false);
        const bool is_ours =
            said.is_object() && said.contains("error") && said["error"].is_string();
        return Error{Errc::kFenced,
                     url + ": " + (is_ours ? said["error"].get<std::string>() : "access denied")};
    }
    return HttpAnswer{.status = static_cast<int>(result->status),
                      .body = std::move(result->body),
                      .date = result->headers["date"]};
}

}  // namespace

Result<HttpAnswer> http_get(const Address& address, const std::string& path,
                            const HttpOptions& options) {
    return ask(address, path, options, {});
}

Result<HttpAnswer> http_post(const Address& address, const std::string& path,
                             const HttpOptions& options, const std::string& body) {
    return ask(address, path, options,
               {.method = "POST",
                .headers = {{"content-type", "application/octet-stream"}},
                .body = body});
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

}  // namespace walrus::client
