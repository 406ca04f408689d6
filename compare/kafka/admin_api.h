// Sends requests to the admin API of walrusd, with the credentials that it requires.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "compare/kafka/kafka_options.h"

namespace walrus::compare {

// The first line of a token file is the token.  It is read for each request, so it can be rotated.
struct AdminEndpoint {
    std::string url = {};  // "http://host:port" or "https://host:port".
    std::string token_file = {};
    // The broker writes this token itself.  It is used if the broker rejects a request without one.
    std::string host_token_file = {};
    harness::Settings tls_properties = {};  // librdkafka's properties, which HTTPS uses too.
};

struct AdminResponse {
    std::string request;  // "GET http://host:port/path", for messages.
    int status = 0;
    std::string body;

    bool is_ok() const { return status == 200; }
    // Returns an error with the request, the status and the body.
    Error as_error(Errc code) const;
};

// Returns the endpoints that the settings admins and admin_token_file name.
std::vector<AdminEndpoint> admin_endpoints(const KafkaOptions& options);
// Returns those two settings for `admins`, with which another process reaches the same brokers.
harness::Settings admin_settings(const std::vector<AdminEndpoint>& admins);

// Any thread may call these two.  They fail with kIo if the broker does not respond in time, and
// with an error for which is_admin_rejection() holds after HTTP 401 or 403.
Result<AdminResponse> admin_get(const AdminEndpoint& admin, const std::string& path,
                                std::uint64_t timeout_ms = 2'000);
Result<AdminResponse> admin_post(const AdminEndpoint& admin, const std::string& path,
                                 std::uint64_t timeout_ms);

// Returns true if the credentials are missing, unreadable or wrong.
inline bool is_admin_rejection(const Error& error) {
    return error.code == Errc::kInvalidArgument;
}

}  // namespace walrus::compare
