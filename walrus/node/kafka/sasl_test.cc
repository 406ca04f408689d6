// Who may ask what, and how a client logs in.
#include "walrus/node/kafka/sasl.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>

#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using namespace protocol::kafka;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// --- the client's side, by the RFC and with OpenSSL alone ---

std::string hmac(const std::string& key, const std::string& text) {
    std::string out(32, '\0');
    HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
         reinterpret_cast<const unsigned char*>(text.data()), text.size(),
         reinterpret_cast<unsigned char*>(out.data()), nullptr);
    return out;
}

std::string base64(const std::string& bytes) {
    std::string out(4 * ((bytes.size() + 2) / 3) + 1, '\0');
    out.resize(static_cast<std::size_t>(EVP_EncodeBlock(
        reinterpret_cast<unsigned char*>(out.data()),
        reinterpret_cast<const unsigned char*>(bytes.data()), static_cast<int>(bytes.size()))));
    return out;
}

const std::string kSalt = "0123456789abcdef";

std::string last_message(const std::string& user, const std::string& password,
                         const std::string& server_first) {
    std::string salted(32, '\0');
    PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()),
                      reinterpret_cast<const unsigned char*>(kSalt.data()),
                      static_cast<int>(kSalt.size()), 4096, EVP_sha256(), 32,
                      reinterpret_cast<unsigned char*>(salted.data()));
    std::string key = hmac(salted, "Client Key");
    std::string stored(32, '\0');
    EVP_Digest(key.data(), key.size(), reinterpret_cast<unsigned char*>(stored.data()), nullptr,
               EVP_sha256(), nullptr);
    const std::string nonce = server_first.substr(0, server_first.find(','));
    const std::string bare = "c=biws," + nonce;
    const std::string proof = hmac(stored, "n=" + user + ",r=mine," + server_first + "," + bare);
    std::ranges::transform(key, proof, key.begin(),
                           [](char a, char b) { return static_cast<char>(a ^ b); });
    return bare + ",p=" + base64(key);
}

class SaslTest : public ::testing::Test {
protected:
    void admit(bool is_required, std::uint64_t max_session_ms = 0) {
        const auto secret =
            protocol::make_secret(protocol::ScramHash::kSha256, "pencil", kSalt, 4096);
        auto users =
            Users::parse("users.txt", "alice SCRAM-SHA-256 " + protocol::secret_text(secret),
                         kafka_.simulation.random());
        ASSERT_TRUE(users) << users.error().message;
        kafka_.service->admit({.users = *std::move(users),
                               .is_required = is_required,
                               .max_session_ms = max_session_ms});
    }
    SaslHandshakeResponse choose(std::int16_t version, const std::string& mechanism) {
        return kafka_.call<SaslHandshakeResponse>(version,
                                                  SaslHandshakeRequest{.mechanism = mechanism});
    }
    std::uint64_t authenticate(const std::string& message) {
        return kafka_.ask(2, SaslAuthenticateRequest{.auth_bytes = as_bytes(message)});
    }
    // The number of the last request.
    std::uint64_t log_in(const std::string& user, const std::string& password) {
        EXPECT_EQ(choose(1, "SCRAM-SHA-256").error, ErrorCode::kNone);
        const std::uint64_t first = authenticate("n,,n=" + user + ",r=mine");
        const auto challenge = kafka_.reply<SaslAuthenticateResponse>(2, first);
        EXPECT_EQ(challenge.error, ErrorCode::kNone);
        return authenticate(
            last_message(user, password, std::string(as_text(challenge.auth_bytes))));
    }
    bool is_served() {
        const std::uint64_t asked = kafka_.ask(1, MetadataRequest{});
        kafka_.run();
        return !kafka_.closed(asked);
    }

    KafkaFixture kafka_;
};

TEST_F(SaslTest, WhereItIsRequiredOnlyWhoLogsInIsServed) {
    admit(true);
    EXPECT_FALSE(kafka_.call<ApiVersionsResponse>(0, ApiVersionsRequest{}).api_keys.empty());
    const std::uint64_t done = log_in("alice", "pencil");
    const auto answer = kafka_.reply<SaslAuthenticateResponse>(2, done);
    EXPECT_EQ(answer.error, ErrorCode::kNone);
    EXPECT_THAT(std::string(as_text(answer.auth_bytes)), ::testing::StartsWith("v="));
    EXPECT_TRUE(is_served());
    EXPECT_EQ(kafka_.service->counters().logins, 1U);
}

TEST_F(SaslTest, AStrangersConnectionIsClosed) {
    admit(true);
    EXPECT_FALSE(is_served());
    EXPECT_EQ(kafka_.service->counters().refused_logins, 1U);
}

TEST_F(SaslTest, AStrangerMaySendLittle) {
    EXPECT_EQ(kafka_.handler->most_frame_bytes(), UINT32_MAX);
    admit(true);
    EXPECT_EQ(kafka_.handler->most_frame_bytes(), 65'536U);
    log_in("alice", "pencil");
    EXPECT_EQ(kafka_.handler->most_frame_bytes(), UINT32_MAX);
}

TEST_F(SaslTest, AWrongPasswordIsToldLateAndEndsTheConnection) {
    admit(true);
    for (const std::string user : {"alice", "mallory"}) {
        const std::uint64_t asked = log_in(user, "pen");
        EXPECT_FALSE(kafka_.answered(asked));
        kafka_.advance_ms(100);
        ASSERT_TRUE(kafka_.closed(asked));
        const auto answer = kafka_.reply<SaslAuthenticateResponse>(2, asked);
        EXPECT_EQ(answer.error, ErrorCode::kSaslAuthenticationFailed);
        EXPECT_THAT(answer.error_message.value(), HasSubstr("the user or the password is wrong"));
    }
    EXPECT_FALSE(is_served());
}

TEST_F(SaslTest, WhereItIsAllowedStrangersAreServedToo) {
    admit(false);
    EXPECT_TRUE(is_served());
    const std::uint64_t done = log_in("alice", "pencil");
    EXPECT_EQ(kafka_.reply<SaslAuthenticateResponse>(2, done).error, ErrorCode::kNone);
}

TEST_F(SaslTest, AnExpiredSessionDoesNotContinueAsAnonymous) {
    admit(false, 5'000);
    const std::uint64_t done = log_in("alice", "pencil");
    EXPECT_EQ(kafka_.reply<SaslAuthenticateResponse>(2, done).session_lifetime_ms, 5'000);
    kafka_.advance_ms(4'000);
    EXPECT_TRUE(is_served());
    kafka_.advance_ms(1'000);
    EXPECT_FALSE(is_served());
    EXPECT_EQ(kafka_.service->counters().expired_sessions, 1U);
}

TEST_F(SaslTest, AnIdleConnectionReauthenticatesAfterItsSessionHasExpired) {
    admit(true, 5'000);
    log_in("alice", "pencil");
    kafka_.advance_ms(9'000);
    log_in("alice", "pencil");
    EXPECT_TRUE(is_served());
}

TEST_F(SaslTest, ARequestDuringAReauthenticationClosesTheConnection) {
    admit(true, 5'000);
    log_in("alice", "pencil");
    EXPECT_EQ(choose(1, "SCRAM-SHA-256").error, ErrorCode::kNone);
    EXPECT_FALSE(is_served());
}

TEST_F(SaslTest, ASessionWithoutExpiryCannotBeReplaced) {
    admit(true);
    log_in("alice", "pencil");
    EXPECT_EQ(choose(1, "SCRAM-SHA-256").error, ErrorCode::kIllegalSaslState);
    EXPECT_TRUE(is_served());
}

TEST_F(SaslTest, AMechanismThatWeLackIsAnsweredWithThoseThatThereAre) {
    admit(true);
    const auto answer = choose(1, "PLAIN");
    EXPECT_EQ(answer.error, ErrorCode::kUnsupportedSaslMechanism);
    EXPECT_THAT(answer.mechanisms, ElementsAre("SCRAM-SHA-256", "SCRAM-SHA-512"));
}

TEST_F(SaslTest, WhereNobodyLogsInAHandshakeIsAnError) {
    EXPECT_EQ(choose(1, "SCRAM-SHA-256").error, ErrorCode::kIllegalSaslState);
    const std::uint64_t asked = authenticate("n,,n=alice,r=mine");
    EXPECT_EQ(kafka_.reply<SaslAuthenticateResponse>(2, asked).error, ErrorCode::kIllegalSaslState);
}

// Clients from before Kafka 1.0 send what the mechanism wants without any header.
TEST_F(SaslTest, AnOldClientLogsInWithBareFrames) {
    admit(true);
    EXPECT_EQ(choose(0, "SCRAM-SHA-256").error, ErrorCode::kNone);
    const std::uint64_t first = kafka_.send(as_bytes(std::string_view("n,,n=alice,r=mine")));
    const std::string challenge = kafka_.replies->sent[first]->bytes.substr(4);
    const std::string last = last_message("alice", "pencil", challenge);
    const std::uint64_t done = kafka_.send(as_bytes(last));
    EXPECT_THAT(kafka_.replies->sent[done]->bytes.substr(4), ::testing::StartsWith("v="));
    EXPECT_TRUE(is_served());
}

}  // namespace
}  // namespace walrus::node::kafka
