// The server's admin port: HTTP with small documents.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/client/address.h"
#include "walrus/net/tls/tls_context.h"

namespace walrus::client {

struct HttpAnswer {
    int status = 0;
    std::string body;
    std::string date;  // The header; "" when the server sends none.
};

struct HttpOptions {
    std::uint32_t timeout_ms = 10'000;
    std::string token = {};                    // For a server that wants one; "": none.
    std::optional<net::TlsFiles> tls = {};     // Nothing: plain HTTP.
    std::vector<std::string> properties = {};  // The ssl.* ones ("name=value") apply to HTTPS.
    // Without `token`, these are searched for a host token (host_token_search.h).
    std::vector<std::string> data_directory_patterns = {};
};

// kClosed: nobody listens there.  kTimeout: no answer in time.  kFenced: the server does not let
// this client in.  Any other status is an answer.
Result<HttpAnswer> http_get(const Address& address, const std::string& path,
                            const HttpOptions& options);
Result<HttpAnswer> http_post(const Address& address, const std::string& path,
                             const HttpOptions& options, const std::string& body = {});
// Returns the error that an unsuccessful response stands for, with the broker's message.
Error response_error(const HttpAnswer& response);

}  // namespace walrus::client
