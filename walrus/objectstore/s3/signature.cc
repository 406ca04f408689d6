#include "walrus/objectstore/s3/signature.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>
#include <ctime>

namespace walrus::objectstore::s3 {
namespace {

constexpr std::string_view kUnsignedPayload = "UNSIGNED-PAYLOAD";

using DigestBuffer = std::array<unsigned char, EVP_MAX_MD_SIZE>;

const unsigned char* unsigned_bytes(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

std::string digest(const EVP_MD* algorithm, std::string_view text) {
    DigestBuffer buffer = {};
    unsigned int size = 0;
    EVP_Digest(text.data(), text.size(), buffer.data(), &size, algorithm, nullptr);
    return {buffer.begin(), buffer.begin() + size};
}

std::string hmac(std::string_view key, std::string_view text) {
    DigestBuffer buffer = {};
    unsigned int size = 0;
    HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), unsigned_bytes(text), text.size(),
         buffer.data(), &size);
    return {buffer.begin(), buffer.begin() + size};
}

std::string lower_hex(std::string_view bytes) {
    std::string text;
    for (const char c : bytes) text += fmt::format("{:02x}", static_cast<unsigned char>(c));
    return text;
}

std::string amz_date(std::uint64_t wall_ms) {
    const auto seconds = static_cast<std::time_t>(wall_ms / 1000);
    std::tm utc = {};
    gmtime_r(&seconds, &utc);
    return fmt::format("{:04}{:02}{:02}T{:02}{:02}{:02}Z", utc.tm_year + 1900, utc.tm_mon + 1,
                       utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec);
}

}  // namespace

std::string content_md5(std::string_view body) {
    const std::string sum = digest(EVP_md5(), body);
    DigestBuffer buffer = {};
    const int size =
        EVP_EncodeBlock(buffer.data(), unsigned_bytes(sum), static_cast<int>(sum.size()));
    return {buffer.begin(), buffer.begin() + size};
}

void sign(const SignedTarget& target, const Credentials& credentials, std::uint64_t wall_ms,
          http::Fields& headers) {
    const std::string now = amz_date(wall_ms);
    const std::string day = now.substr(0, 8);
    headers["x-amz-date"] = now;
    headers["x-amz-content-sha256"] = kUnsignedPayload;
    if (!credentials.session_token.empty())
        headers["x-amz-security-token"] = credentials.session_token;
    std::string lines;
    std::string names;
    for (const auto& [name, value] : headers) {
        lines += fmt::format("{}:{}\n", name, value);
        names += fmt::format("{}{}", names.empty() ? "" : ";", name);
    }
    const std::string canonical = fmt::format("{}\n{}\n{}\n{}\n{}\n{}", target.method, target.path,
                                              target.query, lines, names, kUnsignedPayload);
    const std::string scope = fmt::format("{}/{}/s3/aws4_request", day, target.region);
    const std::string signed_text = fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", now, scope,
                                                lower_hex(digest(EVP_sha256(), canonical)));
    const std::string key =
        hmac(hmac(hmac(hmac("AWS4" + credentials.secret_key, day), target.region), "s3"),
             "aws4_request");
    headers["authorization"] =
        fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                    credentials.access_key, scope, names, lower_hex(hmac(key, signed_text)));
}

}  // namespace walrus::objectstore::s3
