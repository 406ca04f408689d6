#include "walrus/objectstore/s3/s3_errors.h"

#include <fmt/format.h>

#include <pugixml.hpp>

#include "walrus/base/printable.h"

namespace walrus::objectstore::s3 {
namespace {

std::string advice(const Rejection& rejection, std::string_view permission,
                   std::string_view source) {
    const std::string& code = rejection.code;
    if (code == "NoSuchBucket") return "create the bucket, or correct object_store";
    if (code == "RequestTimeTooSkewed") return "synchronize the clock of this host";
    if (code == "InvalidAccessKeyId" || code == "SignatureDoesNotMatch" ||
        rejection.has_expired_credentials())
        return fmt::format("check the credentials from {}", source);
    if (code == "AuthorizationHeaderMalformed" || code == "PermanentRedirect")
        return "check object_store_region and object_store_endpoint";
    if (rejection.status == 403)
        return fmt::format("check the credentials from {}, which need the permission {}", source,
                           permission);
    if (code.empty() && !rejection.is_transient())
        return "check that object_store_endpoint is the address of an S3 API";
    return "";
}

}  // namespace

Rejection parse_rejection(const http::HttpResponse& response) {
    constexpr std::size_t kShownBytes = 300;
    pugi::xml_document document;
    document.load_buffer(response.body.data(), response.body.size());
    const auto field = [error = document.child("Error")](const char* name) {
        return printable(std::string_view(error.child_value(name)).substr(0, kShownBytes));
    };
    Rejection rejection{response.status, field("Code"), field("Message"), field("Region")};
    if (rejection.message.ends_with('.')) rejection.message.pop_back();
    const auto region = response.headers.find("x-amz-bucket-region");
    if (region != response.headers.end()) rejection.region = region->second;
    return rejection;
}

std::uint64_t retry_pause_ms(const Rejection& rejection, int attempts, Random& random) {
    constexpr std::uint64_t kFirstBackoffMs = 100;
    // Cloudflare R2 allows one write per key in this period.
    constexpr std::uint64_t kRateLimitPeriodMs = 1'000;
    const std::uint64_t backoff_ms = kFirstBackoffMs << (attempts - 1);
    const std::uint64_t pause_ms = backoff_ms / 2 + random.below(backoff_ms);
    return rejection.status == 429 ? kRateLimitPeriodMs + pause_ms : pause_ms;
}

bool Rejection::is_transient() const {
    return (status >= 500 && status != 501) || status == 429 || status == 409 ||
           code == "RequestTimeout" || code == "BadDigest";
}

bool Rejection::has_expired_credentials() const {
    return code == "ExpiredToken" || code == "InvalidToken" || code == "TokenRefreshRequired";
}

Error Rejection::to_error(std::string_view permission, std::string_view credential_source) const {
    const bool is_absent = code == "NoSuchKey" || code == "NoSuchLifecycleConfiguration";
    const Errc kind = is_absent        ? Errc::kNotFound
                      : status == 412  ? Errc::kAlreadyExists
                      : status == 416  ? Errc::kCorruption
                      : status == 501  ? Errc::kUnsupported
                      : is_transient() ? Errc::kIo
                                       : Errc::kInvalidArgument;
    std::string text = fmt::format("the server responded with status {}", status);
    if (!code.empty()) text += fmt::format(" ({}: {})", code, message);
    if (const std::string next = advice(*this, permission, credential_source); !next.empty())
        text += "; " + next;
    return {kind, text};
}

}  // namespace walrus::objectstore::s3
