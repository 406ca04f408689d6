#include "walrus/oauth/sasl_message.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

namespace walrus::oauth {
namespace {

constexpr char kSeparator = '\x01';

// A comma and an equals sign are written as "=2C" and "=3D".
std::string unescape_name(std::string_view escaped) {
    std::string name;
    while (!escaped.empty()) {
        const bool is_comma = escaped.starts_with("=2C");
        name += is_comma ? ',' : escaped[0];
        escaped.remove_prefix(is_comma || escaped.starts_with("=3D") ? 3 : 1);
    }
    return name;
}

// Returns the token of "Bearer TOKEN", or "".
std::string_view bearer_token(std::string_view value) {
    constexpr std::string_view kScheme = "bearer ";
    const auto lower = [](unsigned char c) { return static_cast<char>(std::tolower(c)); };
    if (!std::ranges::equal(value.substr(0, kScheme.size()), kScheme, {}, lower)) return {};
    return value.substr(std::min(value.size(), value.find_first_not_of(' ', kScheme.size())));
}

}  // namespace

Result<ClientMessage> parse_client_message(std::string_view message) {
    const Error malformed{Errc::kInvalidArgument,
                          "the OAUTHBEARER message does not have the form of RFC 7628"};
    const std::size_t header_end = message.find(",\x01");
    if (!message.starts_with("n,") || header_end == std::string_view::npos || header_end < 2 ||
        !message.ends_with("\x01\x01"))
        return malformed;
    ClientMessage parsed;
    if (const std::string_view name = message.substr(2, header_end - 2); !name.empty()) {
        if (!name.starts_with("a=")) return malformed;
        parsed.authorization_id = unescape_name(name.substr(2));
    }
    int tokens = 0;
    for (std::string_view pairs = message.substr(header_end + 2); pairs.size() > 1;) {
        const std::string_view pair = pairs.substr(0, pairs.find(kSeparator));
        pairs.remove_prefix(pair.size() + 1);
        if (pair.find('=') == std::string_view::npos) return malformed;
        if (!pair.starts_with("auth=")) continue;
        parsed.token = bearer_token(pair.substr(5));
        ++tokens;
    }
    if (tokens != 1 || parsed.token.empty()) return malformed;
    return parsed;
}

std::string encode_client_message(std::string_view token,
                                  const std::map<std::string, std::string>& extensions) {
    std::string message = fmt::format("n,,{0}auth=Bearer {1}{0}", kSeparator, token);
    for (const auto& [name, value] : extensions)
        message += fmt::format("{}={}{}", name, value, kSeparator);
    return message + kSeparator;
}

}  // namespace walrus::oauth
