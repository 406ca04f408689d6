#include "compare/kafka/admin_api.h"

#include <fmt/format.h>

#include <filesystem>
#include <nlohmann/json.hpp>

#include "compare/kafka/properties/tls_settings.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/supervised_process.h"
#include "walrus/base/text.h"
#include "walrus/client/connection_settings.h"
#include "walrus/http/http_client.h"

namespace walrus::compare {
namespace {

constexpr std::uint32_t kAdminConnectTimeoutMs = 2'000;
constexpr int kHttpUnauthorized = 401;
constexpr int kHttpForbidden = 403;

Status configure_https(ssl_ctx_st* context, harness::Settings properties) {
    WALRUS_RETURN_IF_ERROR(take_tls_settings(properties));
    return client::apply_tls_properties(context,
                                        {.properties = {properties.begin(), properties.end()}});
}

Result<std::string> read_admin_token(const std::string& path) {
    const auto text = harness::read_whole_file(path);
    if (!text) return Error{Errc::kInvalidArgument, "admin token: " + text.error().message};
    const std::string line = text->substr(0, text->find_first_of("\r\n"));
    const std::size_t begin = line.find_first_not_of(" \t");
    if (begin == std::string::npos)
        return Error{Errc::kInvalidArgument, fmt::format("admin token: {} is empty", path)};
    return line.substr(begin, line.find_last_not_of(" \t") + 1 - begin);
}

Result<AdminResponse> send_admin_request(const AdminEndpoint& admin, std::string_view method,
                                         const std::string& path, std::uint64_t timeout_ms) {
    const std::string request = fmt::format("{} {}{}", method, admin.url, path);
    http::HttpClient connection(
        [&](ssl_ctx_st* context) { return configure_https(context, admin.tls_properties); });
    http::HttpRequest message{.method = std::string(method),
                              .url = admin.url + path,
                              .timeout_ms = static_cast<std::uint32_t>(timeout_ms),
                              .connect_timeout_ms = kAdminConnectTimeoutMs,
                              .has_idle_timeout = true,
                              .avoids_proxy = true};
    if (!admin.token_file.empty()) {
        const auto token = read_admin_token(admin.token_file);
        if (!token) return token.error();
        message.headers["authorization"] = "Bearer " + *token;
    }
    http::HttpFailure failure{};
    auto received = connection.send(message, &failure);
    // The host token is on the broker's disk, which a fault can stall, so it is read only now.
    if (received && received->status == kHttpUnauthorized && admin.token_file.empty()) {
        if (const auto token = read_admin_token(admin.host_token_file)) {
            message.headers["authorization"] = "Bearer " + *token;
            received = connection.send(message, &failure);
        }
    }
    if (!received) {
        // Only unusable TLS properties count as wrong credentials.
        const Errc code = failure == http::HttpFailure::kOther ? received.error().code : Errc::kIo;
        return Error{code, fmt::format("{}: {}", request, received.error().message)};
    }
    AdminResponse response{request, static_cast<int>(received->status), std::move(received->body)};
    if (response.status != kHttpUnauthorized && response.status != kHttpForbidden) return response;
    Error error = response.as_error(Errc::kInvalidArgument);
    error.message += admin.token_file.empty()
                         ? "; name a file with the brokers' admin token in the setting "
                           "admin_token_file"
                         : fmt::format("; the harness sent the token in {}", admin.token_file);
    return error;
}

}  // namespace

Error AdminResponse::as_error(Errc code) const {
    const auto document = nlohmann::json::parse(body, nullptr, false);
    const std::string reason =
        document.is_discarded() ? harness::output_excerpt(body) : document.dump();
    return {code, fmt::format("{}: HTTP {}: {}", request, status, reason)};
}

std::vector<AdminEndpoint> admin_endpoints(const KafkaOptions& options) {
    std::vector<AdminEndpoint> endpoints;
    for (const std::string& address : split_words(options.admins)) {
        const bool has_scheme = address.starts_with("http://") || address.starts_with("https://");
        endpoints.push_back({.url = has_scheme ? address : "http://" + address,
                             .token_file = options.admin_token_file,
                             .tls_properties = admin_properties(options)});
    }
    return endpoints;
}

harness::Settings admin_settings(const std::vector<AdminEndpoint>& admins) {
    harness::Settings settings;
    std::error_code error;
    for (const AdminEndpoint& admin : admins) {
        settings["admins"] += admin.url + " ";
        if (!admin.token_file.empty()) {
            settings["admin_token_file"] = admin.token_file;
        } else if (admins.size() == 1 && std::filesystem::exists(admin.host_token_file, error)) {
            settings["admin_token_file"] = admin.host_token_file;
        }
    }
    return settings;
}

Result<AdminResponse> admin_get(const AdminEndpoint& admin, const std::string& path,
                                std::uint64_t timeout_ms) {
    return send_admin_request(admin, "GET", path, timeout_ms);
}

Result<AdminResponse> admin_post(const AdminEndpoint& admin, const std::string& path,
                                 std::uint64_t timeout_ms) {
    return send_admin_request(admin, "POST", path, timeout_ms);
}

}  // namespace walrus::compare
