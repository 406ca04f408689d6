// CredentialChain: finds AWS credentials where the AWS SDKs look for them, and renews them.
//
// The order is: environment variables, a web identity token, the profile, the container endpoint,
// and the instance metadata service (IMDSv2).  The first source that is configured decides.
#pragma once

#include <mutex>
#include <optional>
#include <string>

#include "walrus/objectstore/s3/aws_config.h"
#include "walrus/objectstore/s3/signature.h"

namespace walrus::objectstore::s3 {

// Thread-safe.  The references must outlive the chain.
class CredentialChain {
public:
    // `region` selects the server of the Security Token Service (STS).
    CredentialChain(const AwsConfig& config, http::HttpClient& http, Clock& clock,
                    std::string region)
        : config_(config), http_(http), clock_(clock), region_(std::move(region)) {}

    // Returns valid credentials.  If their source fails, the last ones serve until they expire.
    Result<Credentials> get();
    // Makes the next call ask the source again, because the server has rejected the credentials.
    void expire();

private:
    Result<Credentials> load();
    Result<Credentials> from_web_identity(const std::string& token_file);
    Result<Credentials> from_profile(http::Fields profile) const;
    Result<Credentials> from_container();
    Result<Credentials> from_instance_metadata();
    // Returns the body of a successful response from `source`.
    Result<std::string> request(std::string_view source, const http::HttpRequest& request);

    const AwsConfig& config_;
    http::HttpClient& http_;
    Clock& clock_;
    const std::string region_;
    std::mutex mutex_;  // It is held during a renewal, so only one thread asks the source.
    std::optional<Credentials> current_;
    Error last_error_ = {Errc::kIo, ""};
    std::uint64_t renew_at_ms_ = 0;  // By the monotonic clock.
};

}  // namespace walrus::objectstore::s3
