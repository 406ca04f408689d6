// The messages of the SASL mechanism OAUTHBEARER (RFC 7628).  Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "walrus/base/result.h"

namespace walrus::oauth {

inline constexpr std::string_view kMechanism = "OAUTHBEARER";
// The broker responds to a bad token with the first, and the client confirms it with the second.
inline constexpr std::string_view kInvalidTokenResponse = R"({"status":"invalid_token"})";
inline constexpr std::string_view kFailureConfirmation = "\x01";

struct ClientMessage {
    std::string authorization_id = {};
    std::string token = {};
};

// Ignores extensions.  kInvalidArgument: the message is malformed.
Result<ClientMessage> parse_client_message(std::string_view message);
std::string encode_client_message(std::string_view token,
                                  const std::map<std::string, std::string>& extensions);

}  // namespace walrus::oauth
