#include "walrus/protocol/base64.h"

#include <openssl/evp.h>

namespace walrus::protocol {
namespace {

int convert(auto block, std::string_view from, std::string& to) {
    return block(reinterpret_cast<unsigned char*>(to.data()),
                 reinterpret_cast<const unsigned char*>(from.data()),
                 static_cast<int>(from.size()));
}

}  // namespace

std::string base64_encode(std::string_view bytes) {
    std::string text((bytes.size() + 2) / 3 * 4, '\0');
    convert(EVP_EncodeBlock, bytes, text);
    return text;
}

// OpenSSL takes "=" anywhere for a zero, and passes over white space at the ends.
std::optional<std::string> base64_decode(std::string_view text) {
    std::string bytes(text.size() / 4 * 3, '\0');
    const std::string_view pads = text.substr(std::min(text.find('='), text.size()));
    if (text.size() % 4 != 0 || !std::string_view("==").starts_with(pads)) return std::nullopt;
    if (!text.empty() && convert(EVP_DecodeBlock, text, bytes) != std::ssize(bytes))
        return std::nullopt;
    bytes.resize(bytes.size() - pads.size());
    return bytes;
}

}  // namespace walrus::protocol
