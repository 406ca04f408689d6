// Parses and encodes URLs.  Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace walrus::http {

// Percent-encodes every byte but the unreserved characters of RFC 3986 and those in `kept`.
std::string uri_encode(std::string_view text, std::string_view kept = "");
// Reverses uri_encode().  A percent sign without two hexadecimal digits stays as it is.
std::string uri_decode(std::string_view text);
// Returns the encoded parameters in the order of their names, for a URL or a form.
std::string query_string(const std::map<std::string, std::string>& parameters);

struct WebAddress {
    bool has_tls = false;
    bool is_loopback = false;
    std::string host = {};  // An IPv6 address has no brackets.
};
// Returns nothing unless `url` is an http or https URL without a user name.  It uses the parser
// that also decides where the request goes.
std::optional<WebAddress> parse_web_address(const std::string& url);

}  // namespace walrus::http
