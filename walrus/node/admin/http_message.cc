#include "walrus/node/admin/http_message.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <ctime>

#include "walrus/base/bytes.h"
#include "walrus/node/admin/http_framer.h"
#include "walrus/node/admin/http_text.h"
#include "walrus/records/compression.h"

namespace walrus::node {
namespace {

constexpr std::size_t kMaxRequestLineBytes = std::size_t{8} << 10;
constexpr std::size_t kMaxFormBytes = std::size_t{8} << 10;

// Decodes %XX, and replaces '+' with `plus`.  A '%' without two hexadecimal digits is kept.
std::string percent_decoded(std::string_view text, char plus) {
    constexpr int kHex = 16;
    std::string decoded;
    while (!text.empty()) {
        unsigned char byte = 0;
        if (text.size() >= 3 && text[0] == '%' &&
            std::from_chars(text.data() + 1, text.data() + 3, byte, kHex).ptr == text.data() + 3) {
            decoded += static_cast<char>(byte);
            text.remove_prefix(3);
        } else {
            decoded += text[0] == '+' ? plus : text[0];
            text.remove_prefix(1);
        }
    }
    return decoded;
}

void add_params(std::string_view query, HttpRequest& request) {
    while (!query.empty()) {
        std::string_view value = http::next_field(query, '&');
        const std::string_view name = http::next_field(value, '=');
        request.params.emplace(percent_decoded(name, ' '), percent_decoded(value, ' '));
    }
}

// Returns true if a list such as "br, gzip;q=0.5" has `token` with a weight other than 0.
bool lists_token(std::string_view list, std::string_view token) {
    while (!list.empty()) {
        std::string_view weight = http::next_field(list, ',');
        if (http::equals_ignoring_case(http::trimmed(http::next_field(weight, ';')), token))
            return weight.empty() || weight.find_first_of("123456789") != std::string_view::npos;
    }
    return false;
}

// Fills in `request`.  Returns the status with which to reject it, or 0.
int interpret_request(HttpParts parts, HttpRequest& request) {
    if (parts.request_line.size() > kMaxRequestLineBytes) return 414;
    std::string_view line = http::trimmed(parts.request_line);
    request.method = http::next_field(line, ' ');
    std::string_view target = http::next_field(line, ' ');
    const std::string_view version = line;
    if (target.empty() || (version != "HTTP/1.1" && version != "HTTP/1.0")) return 400;
    target = target.substr(0, target.find('#'));
    request.path = percent_decoded(http::next_field(target, '?'), '+');
    add_params(target, request);
    if (parts.error_status != 0) return parts.error_status;

    request.headers.assign(parts.headers.begin(), parts.headers.end());
    request.body = std::move(parts.body);
    if (request.method == "POST" && request.header("Content-Length").empty() &&
        request.header("Transfer-Encoding").empty())
        return 400;
    if (request.header("Content-Type").starts_with("application/x-www-form-urlencoded")) {
        if (request.body.size() > kMaxFormBytes) return 413;
        add_params(request.body, request);
    }
    const std::string connection = request.header("Connection");
    request.accepts_chunks = version == "HTTP/1.1";
    request.wants_keep_alive = version == "HTTP/1.1" ? !lists_token(connection, "close")
                                                     : lists_token(connection, "keep-alive");
    return 0;
}

std::string_view reason_phrase(int status) {
    switch (status) {
        case 200: return "OK";
        case 400: return "Bad Request";
        case 401: return "Unauthorized";
        case 403: return "Forbidden";
        case 404: return "Not Found";
        case 409: return "Conflict";
        case 413: return "Payload Too Large";
        case 414: return "URI Too Long";
        case 500: return "Internal Server Error";
        case 503: return "Service Unavailable";
        case 504: return "Gateway Timeout";
        default: return "";
    }
}

// Formats a time as RFC 9110 requires, in any locale: "Sun, 06 Nov 1994 08:49:37 GMT".
std::string http_date(std::uint64_t wall_ms) {
    constexpr std::array kDays = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    constexpr std::array kMonths = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                    "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const auto seconds = static_cast<std::time_t>(wall_ms / 1000);
    std::tm at{};
    ::gmtime_r(&seconds, &at);
    return fmt::format("{}, {:02} {} {} {:02}:{:02}:{:02} GMT",
                       kDays[static_cast<std::size_t>(at.tm_wday)], at.tm_mday,
                       kMonths[static_cast<std::size_t>(at.tm_mon)], at.tm_year + 1900, at.tm_hour,
                       at.tm_min, at.tm_sec);
}

}  // namespace

std::string HttpRequest::param(const std::string& name) const {
    const auto found = params.find(name);
    return found == params.end() ? std::string() : found->second;
}

std::vector<std::string> HttpRequest::header_values(std::string_view name) const {
    std::vector<std::string> values;
    for (const auto& [key, value] : headers)
        if (http::equals_ignoring_case(key, name)) values.push_back(value);
    return values;
}

std::string HttpRequest::header(std::string_view name) const {
    const std::vector<std::string> values = header_values(name);
    return values.empty() ? std::string() : values.front();
}

HttpRequest parse_http_request(std::string_view bytes) {
    HttpRequest request;
    request.error_status = interpret_request(HttpFramer::split(bytes), request);
    return request;
}

bool should_compress(const HttpRequest& request, const HttpResponse& response) {
    const std::string& type = response.content_type;
    return (type.starts_with("text/") || type == "application/json") &&
           lists_token(request.header("Accept-Encoding"), "gzip");
}

std::string encode_http_head(const HttpResponse& response, std::string_view framing,
                             std::uint64_t wall_ms) {
    std::string bytes = fmt::format("HTTP/1.1 {} {}\r\nDate: {}\r\n{}", response.status,
                                    reason_phrase(response.status), http_date(wall_ms), framing);
    for (const auto& [name, value] : response.headers)
        bytes += fmt::format("{}: {}\r\n", name, value);
    if (!response.content_type.empty())
        bytes += fmt::format("Content-Type: {}\r\n", response.content_type);
    return bytes + "\r\n";
}

std::string encode_http_response(const HttpRequest& request, HttpResponse response,
                                 std::uint64_t wall_ms) {
    if (should_compress(request, response)) {
        response.body = records::compress(records::Compression::kGzip,
                                          as_bytes(std::string_view(response.body)));
        response.headers.emplace_back("Content-Encoding", "gzip");
    }
    std::string bytes = encode_http_head(
        response, fmt::format("Content-Length: {}\r\n", response.body.size()), wall_ms);
    if (request.method != "HEAD") bytes += response.body;
    return bytes;
}

}  // namespace walrus::node
