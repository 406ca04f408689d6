// The S3 client against a mock on loopback.  Every test names its endpoints and credentials.
#include "walrus/objectstore/s3/s3_store.h"

#include <gtest/gtest.h>
#include <httplib.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <future>
#include <thread>

#include "walrus/objectstore/s3/lifecycle.h"
#include "walrus/objectstore/s3/s3_errors.h"
#include "walrus/testing/sim_clock.h"
#include "walrus/testing/sim_env.h"

namespace walrus::objectstore::s3 {
namespace {

httplib::Server::Handler respond_with(int status, const std::string& body) {
    return [status, body](const httplib::Request&, httplib::Response& response) {
        response.status = status;
        response.set_content(body, "application/xml");
    };
}

httplib::Server::Handler reject_with(int status, const std::string& code) {
    return respond_with(status, "<Error><Code>" + code + "</Code></Error>");
}

httplib::Server::Handler listing_of(const std::string& key, const std::string& extra = "") {
    return respond_with(200, "<ListBucketResult><Contents><Key>" + key + "</Key></Contents>" +
                                 extra + "</ListBucketResult>");
}

class S3StoreTest : public ::testing::Test {
protected:
    void SetUp() override {
        ::setenv("no_proxy", "127.0.0.1", 1);
        const int port = server_.bind_to_any_port("127.0.0.1");
        ASSERT_GT(port, 0);
        url_ = "http://127.0.0.1:" + std::to_string(port);
    }
    void TearDown() override {
        store_.reset();
        server_.stop();
    }
    // Starts the mock with the handlers that the test has added, and opens the store.
    void start(Environment environment = {{"AWS_ACCESS_KEY_ID", "key"},
                                          {"AWS_SECRET_ACCESS_KEY", "secret"}}) {
        server_.set_keep_alive_max_count(1);
        listener_ = std::jthread([this] { server_.listen_after_bind(); });
        while (!server_.is_running()) std::this_thread::yield();
        environment["AWS_EC2_METADATA_DISABLED"] = "true";
        environment["AWS_ENDPOINT_URL_STS"] = url_ + "/sts";
        store_ =
            *make_store({"bucket", "w"}, {.endpoint = url_, .environment = std::move(environment)},
                        disk_, clock_, random_);
    }
    Errc error_of_denied_read(httplib::Server::Handler list) {
        server_.Get("/bucket/w/objects/a1", reject_with(403, "AccessDenied"));
        server_.Get("/bucket", std::move(list));
        start();
        return store_->get_whole("objects/a1").error().code;
    }

    testing::SimEnv disk_;
    testing::SimClock clock_;
    SeededRandom random_{1};
    httplib::Server server_;
    std::jthread listener_;
    std::string url_;
    std::unique_ptr<ObjectStore> store_;
};

TEST_F(S3StoreTest, ADeniedObjectIsMissingIfAListingLacksIt) {
    EXPECT_EQ(error_of_denied_read(listing_of("w/objects/a10")), Errc::kNotFound);
    // The mock also applies the range to its error document, which has 40 bytes.
    EXPECT_EQ(store_->get("objects/a1", ByteRange{0, 40}).error().code, Errc::kNotFound);
}

TEST_F(S3StoreTest, ADeniedObjectIsNotMissingIfItIsListed) {
    EXPECT_EQ(error_of_denied_read(listing_of("w/objects/a1")), Errc::kInvalidArgument);
}

TEST_F(S3StoreTest, ADeniedObjectIsNotMissingIfTheListingIsDenied) {
    EXPECT_EQ(error_of_denied_read(reject_with(403, "AccessDenied")), Errc::kInvalidArgument);
}

TEST_F(S3StoreTest, ADeniedObjectIsNotMissingIfTheListingIsTruncated) {
    EXPECT_EQ(error_of_denied_read(listing_of("w/objects/a0", "<IsTruncated>true</IsTruncated>")),
              Errc::kInvalidArgument);
}

TEST_F(S3StoreTest, AProbeWarnsOfAServerThatRejectsConditionalWrites) {
    server_.Put(".*", [](const httplib::Request& request, httplib::Response& response) {
        if (request.has_header("if-none-match"))
            reject_with(501, "NotImplemented")(request, response);
    });
    server_.Get("/bucket/w/probes/p", respond_with(206, "Walrus tests this bucket"));
    server_.Get("/bucket", listing_of("w/probes/p"));
    server_.Delete(".*", respond_with(204, ""));
    start();
    const Result<std::string> warning = probe(*store_, "p");
    ASSERT_TRUE(warning) << warning.error().message;
    EXPECT_NE(warning->find("rejects conditional writes"), std::string::npos);
}

TEST(S3Retry, OnlyARateLimitDelaysTheNextAttemptByASecond) {
    SeededRandom random(1);
    for (const int attempts : {1, 2, 3}) {
        EXPECT_GT(retry_pause_ms({.status = 429}, attempts, random), 1'000U);
        EXPECT_LT(retry_pause_ms({.status = 500}, attempts, random), 600U);
    }
}

// The Security Token Service issues the session token "first" for an hour.  Later requests hang
// until `release_` is set, and get "second".  A read returns the token that has signed it.
class CredentialRenewalTest : public S3StoreTest {
protected:
    static constexpr std::uint64_t kMinuteMs = 60'000;

    void SetUp() override {
        ASSERT_NO_FATAL_FAILURE(S3StoreTest::SetUp());
        server_.Post("/sts", [this](const httplib::Request&, httplib::Response& response) {
            const bool is_first = ++sts_requests_ == 1;
            if (!is_first) released_.wait_for(std::chrono::seconds(10));
            response.body = is_first ? credentials("first", "2023-11-14T23:13:20Z")
                                     : credentials("second", "2099-01-01T00:00:00Z");
        });
        server_.Get("/bucket/w/objects/a",
                    [](const httplib::Request& request, httplib::Response& response) {
                        response.body = request.get_header_value("x-amz-security-token");
                    });
        server_.Get("/bucket/w/objects/revoked", reject_with(403, "InvalidAccessKeyId"));
        server_.Get(".*", reject_with(403, "AccessDenied"));
        disk_.write_file("/token", as_bytes(std::string_view("web-token")));
        start({{"AWS_WEB_IDENTITY_TOKEN_FILE", "/token"}});
        ASSERT_EQ(token_in_use(), "first");
    }
    void TearDown() override {
        S3StoreTest::TearDown();
        listener_ = {};
    }
    static std::string credentials(const std::string& token, const std::string& expiration) {
        return "<Response><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>key"
               "</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>" +
               token + "</SessionToken><Expiration>" + expiration +
               "</Expiration></Credentials></AssumeRoleWithWebIdentityResult></Response>";
    }
    std::string token_in_use() { return store_->get_whole("objects/a").value_or("none"); }

    std::atomic<int> sts_requests_ = 0;
    std::promise<void> release_;
    std::shared_future<void> released_ = release_.get_future();
};

TEST_F(CredentialRenewalTest, AHangingRenewalDelaysNoRequestWhileTheCredentialsAreValid) {
    clock_.advance_ms(56 * kMinuteMs);
    const std::uint64_t deadline_ns = system_clock().monotonic_ns() + 10'000'000'000;
    while (sts_requests_ < 2 && system_clock().monotonic_ns() < deadline_ns)
        ASSERT_EQ(token_in_use(), "first");
    EXPECT_EQ(sts_requests_, 2);
    EXPECT_FALSE(store_->get_whole("objects/denied"));
    EXPECT_EQ(token_in_use(), "first");
    clock_.advance_ms(4 * kMinuteMs);
    release_.set_value();
    EXPECT_EQ(token_in_use(), "second");
    EXPECT_EQ(sts_requests_, 2);
}

TEST_F(CredentialRenewalTest, ExpiredCredentialsAreRenewedBeforeTheNextRequest) {
    release_.set_value();
    clock_.advance_ms(60 * kMinuteMs);
    EXPECT_EQ(token_in_use(), "second");
}

TEST_F(CredentialRenewalTest, RejectedCredentialsAreRenewedBeforeTheNextRequest) {
    release_.set_value();
    EXPECT_FALSE(store_->get_whole("objects/revoked"));
    EXPECT_EQ(token_in_use(), "second");
}

TEST(Lifecycle, OnlyARuleForAllVersionsOfAllObjectsCounts) {
    const auto expires = [](const std::string& filter, const std::string& status = "Enabled",
                            const std::string& spared = "0") {
        return expires_noncurrent_versions(
            "<LifecycleConfiguration><Rule><Filter>" + filter + "</Filter><Status>" + status +
                "</Status><NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays>"
                "<NewerNoncurrentVersions>" +
                spared +
                "</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
                "</Rule></LifecycleConfiguration>",
            "w/");
    };
    EXPECT_TRUE(expires(""));
    EXPECT_TRUE(expires("<Prefix>w/</Prefix>"));
    EXPECT_FALSE(expires("<Prefix>w/checkpoints/</Prefix>"));
    EXPECT_FALSE(expires("<And><Prefix>w/</Prefix><Tag><Key>k</Key></Tag></And>"));
    EXPECT_FALSE(expires("<ObjectSizeGreaterThan>9</ObjectSizeGreaterThan>"));
    EXPECT_FALSE(expires("", "Disabled"));
    EXPECT_FALSE(expires("", "Enabled", "1"));
}

TEST_F(S3StoreTest, AVersionedBucketGetsAWarningIfItsRulesAreDenied) {
    server_.Get("/bucket", [](const httplib::Request& request, httplib::Response& response) {
        if (request.has_param("lifecycle"))
            return reject_with(403, "AccessDenied")(request, response);
        response.body =
            "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    });
    start();
    EXPECT_NE(store_->check_versioning().value_or("").find("s3:GetLifecycleConfiguration"),
              std::string::npos);
}

}  // namespace
}  // namespace walrus::objectstore::s3
