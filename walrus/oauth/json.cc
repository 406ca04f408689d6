#include "walrus/oauth/json.h"

#include <algorithm>

#include "walrus/base/printable.h"
#include "walrus/protocol/base64.h"

namespace walrus::oauth {
namespace {

bool is_too_deep(std::string_view text) {
    constexpr int kMaxDepth = 32;
    int depth = 0;
    bool is_in_string = false;
    for (std::size_t i = 0; i < text.size() && depth <= kMaxDepth; ++i) {
        const char c = text[i];
        if (c == '"') is_in_string = !is_in_string;
        if (c == '\\') ++i;
        if (!is_in_string && (c == '{' || c == '[')) ++depth;
        if (!is_in_string && (c == '}' || c == ']')) --depth;
    }
    return depth > kMaxDepth;
}

}  // namespace

std::optional<Json> parse_object(std::string_view text) {
    // The parser would stop at a zero byte, and ignore what follows.
    if (is_too_deep(text) || text.find('\0') != std::string_view::npos) return std::nullopt;
    Json value = Json::parse(text, nullptr, false);
    if (!value.is_object()) return std::nullopt;
    return value;
}

const Json& member(const Json& object, std::string_view name) {
    static const Json kMissing;
    const auto found = object.find(name);
    return found == object.end() ? kMissing : *found;
}

std::string text_member(const Json& object, const std::string& name) {
    const Json& value = member(object, name);
    return value.is_string() ? value.get<std::string>() : "";
}

std::string shown(const Json& value) {
    constexpr std::size_t kShownBytes = 200;
    if (value.is_null()) return "missing";
    const std::string text = value.dump(-1, ' ', false, Json::error_handler_t::replace);
    return printable(text.substr(0, kShownBytes)) + (text.size() > kShownBytes ? "..." : "");
}

std::optional<std::string> base64url_decode(std::string_view text) {
    constexpr std::string_view kAlphabet =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_=";
    if (text.find_first_not_of(kAlphabet) != std::string_view::npos) return std::nullopt;
    std::string standard(text);
    std::ranges::replace(standard, '-', '+');
    std::ranges::replace(standard, '_', '/');
    standard.resize((standard.size() + 3) / 4 * 4, '=');
    return protocol::base64_decode(standard);
}

}  // namespace walrus::oauth
