// AWS Signature Version 4.  libcurl's own implementation signs several requests wrongly in the
// versions that distributions ship.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "walrus/http/http_client.h"

namespace walrus::objectstore::s3 {

struct Credentials {
    std::string access_key = {};
    std::string secret_key = {};
    std::string session_token = {};
    std::uint64_t expires_ms = UINT64_MAX;  // By the wall clock.
    std::string source = {};                // Where they were found, for error messages.
};

// Returns the value of the header Content-MD5.
std::string content_md5(std::string_view body);

struct SignedTarget {
    std::string_view method;
    std::string_view path;   // It is already encoded.
    std::string_view query;  // From query_string().
    std::string_view region;
};

// Adds the headers x-amz-date, x-amz-content-sha256, x-amz-security-token and authorization, and
// signs all others.  The body is not signed: the signed header Content-MD5 protects it.
void sign(const SignedTarget& target, const Credentials& credentials, std::uint64_t wall_ms,
          http::Fields& headers);

}  // namespace walrus::objectstore::s3
