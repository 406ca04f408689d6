// What an unsuccessful response of S3 means, and what an operator can do about it.
#pragma once

#include <string>
#include <string_view>

#include "walrus/base/random.h"
#include "walrus/http/http_client.h"

namespace walrus::objectstore::s3 {

struct Rejection {
    long status = 0;
    std::string code = {};  // For example "NoSuchKey".  It is empty if the body is no S3 error.
    std::string message = {};
    std::string region = {};  // The bucket's region, if the server names it.

    bool is_transient() const;
    bool is_access_denied() const { return status == 403 && code == "AccessDenied"; }
    bool has_expired_credentials() const;
    // `permission` is the IAM action that the request needs.
    Error to_error(std::string_view permission, std::string_view credential_source) const;
};

Rejection parse_rejection(const http::HttpResponse& response);
// Returns how long to wait after `attempts` failed attempts, of which the last got `rejection`.
std::uint64_t retry_pause_ms(const Rejection& rejection, int attempts, Random& random);

}  // namespace walrus::objectstore::s3
