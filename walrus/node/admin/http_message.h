// The requests and responses of the admin listener, and their encoding in HTTP/1.1 (RFC 9112).
//
// No library is used here.  cpp-httplib has no public interface that parses from memory, and Debian
// 12 has no maintained parser library apart from Boost.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::node {

using HttpHeaders = std::vector<std::pair<std::string, std::string>>;

struct HttpRequest {
    // The status with which to reject the request (400, 413 or 414), or 0 if it is well-formed.
    int error_status = 0;
    std::string method;
    std::string path;  // Percent-decoded, without the query.
    // From the query and from a form in the body.  The first value of a name counts.
    std::map<std::string, std::string> params;
    HttpHeaders headers;
    std::string body;
    bool wants_keep_alive = false;
    bool accepts_chunks = false;  // The client speaks HTTP/1.1.

    // Set by the listener.
    std::string peer_address;
    // With TLS, the subject of the client certificate, or "".  Nothing without TLS.
    std::optional<std::string> certified_name;
    // Set by the router: the path segments that the route's wildcards matched.
    std::vector<std::string> wildcards;

    bool has_param(const std::string& name) const { return params.contains(name); }
    // Returns "" if the parameter is absent.
    std::string param(const std::string& name) const;
    // Returns the values of all headers with this name, ignoring its case.
    std::vector<std::string> header_values(std::string_view name) const;
    // Returns the first of those values, or "".
    std::string header(std::string_view name) const;
};

struct HttpBodyPart {
    std::string text;
    bool is_last = false;
    std::size_t held_bytes = 0;  // The source of the parts keeps this much memory until the next.
};

struct HttpResponse {
    int status = 200;
    HttpHeaders headers;
    std::string content_type;
    std::string body;
    // If this is set, `body` is only the first part (http_body_stream.h).  It runs on a worker.
    std::function<Result<HttpBodyPart>()> next_part;
    std::size_t held_bytes = 0;  // As in HttpBodyPart.

    void set_content(std::string content, std::string_view type) {
        body = std::move(content);
        content_type = type;
    }
};

// Parses the bytes that HttpFramer found to be one request.
HttpRequest parse_http_request(std::string_view bytes);

// Returns true if the body is text and the client accepts gzip.
bool should_compress(const HttpRequest& request, const HttpResponse& response);
// Encodes the status line and the headers.  `framing` is the header line that delimits the body.
std::string encode_http_head(const HttpResponse& response, std::string_view framing,
                             std::uint64_t wall_ms);

// Encodes the response to `request`.  Compresses text if the client accepts gzip, and omits the
// body for HEAD.  `wall_ms` is the time for the Date header.
std::string encode_http_response(const HttpRequest& request, HttpResponse response,
                                 std::uint64_t wall_ms);

}  // namespace walrus::node
