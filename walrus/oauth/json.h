// JSON from identity providers and from clients, which is not trusted.
#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace walrus::oauth {

using Json = nlohmann::json;

// Returns nothing unless `text` is a JSON object of a small depth.
std::optional<Json> parse_object(std::string_view text);
// Returns the member, or a JSON null if `object` has none or is no object.
const Json& member(const Json& object, std::string_view name);
// Returns the member if it is a string, and otherwise "".
std::string text_member(const Json& object, const std::string& name);
// Returns a short form of the value that is safe in a log line.  Null is shown as "missing".
std::string shown(const Json& value);

// Decodes Base64 with the URL alphabet (RFC 7515).  Padding is tolerated.
std::optional<std::string> base64url_decode(std::string_view text);

}  // namespace walrus::oauth
