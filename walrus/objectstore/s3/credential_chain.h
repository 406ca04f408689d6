// CredentialChain: finds AWS credentials where the AWS SDKs look for them, and renews them.
//
// The order is: environment variables, a web identity token, the profile, the container endpoint,
// and the instance metadata service (IMDSv2).  The first source that is configured decides.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "walrus/objectstore/s3/aws_config.h"
#include "walrus/objectstore/s3/signature.h"

namespace walrus::objectstore::s3 {

// Thread-safe.  The references must outlive the chain.  Cancel `http` before destroying the chain,
// because the destructor waits for a running renewal.
class CredentialChain {
public:
    // `region` selects the server of the Security Token Service (STS).
    CredentialChain(const AwsConfig& config, http::HttpClient& http, Clock& clock,
                    std::string region)
        : config_(config), http_(http), clock_(clock), region_(std::move(region)) {}

    // Returns valid credentials.  If their source fails, the last ones serve until they expire.
    // Temporary credentials are renewed in the background while they are still valid.
    Result<Credentials> get();
    // Makes the next call wait for the source, because the server has rejected the credentials.
    void expire();
    // Makes the next call start a renewal, although the credentials may still be valid.
    void renew_early();

private:
    // Returns true if callers need not wait for a renewal.  The caller holds `mutex_`.
    bool has_valid_temporary_credentials() const;
    // Asks the source, stores the result and clears `is_renewing_`.  It takes `mutex_` itself.
    void renew();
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
    std::mutex mutex_;  // It guards the following members, and is never held during a request.
    std::condition_variable renewed_;
    bool is_renewing_ = false;  // Only one thread at a time asks the source.
    bool is_rejected_ = false;  // expire() was called after the last renewal.
    std::optional<Credentials> current_;
    Error last_error_ = {Errc::kIo, ""};
    std::uint64_t renew_at_ms_ = 0;  // By the monotonic clock.
    std::jthread renewal_;           // It is last, so that it ends before the other members.
};

}  // namespace walrus::objectstore::s3
