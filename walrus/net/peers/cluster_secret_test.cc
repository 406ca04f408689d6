// The cluster secret, in its handshake and between real transports.
#include "walrus/net/peers/cluster_secret.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "walrus/net/peers/test_peers.h"
#include "walrus/net/tls/test_certificates.h"

namespace walrus::net {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

ClusterSecretPtr secret_of(const std::vector<std::string>& secrets) {
    return std::make_shared<const ClusterSecret>(secrets);
}

// Runs a handshake to its end, and keeps the messages.
struct Handshake {
    Handshake(ClusterSecretPtr of_dialer, ClusterSecretPtr of_listener,
              std::string_view listener_binding = "")
        : dialer(std::move(of_dialer)), listener(std::move(of_listener)) {
        for (std::optional<SecretMessage> next = dialer.begin(); next;) {
            messages.push_back(*next);
            next = messages.size() % 2 == 1 ? listener.receive(*next, listener_binding)
                                            : dialer.receive(*next, "");
        }
    }
    bool has_failed_on_both_sides() const {
        return !dialer.is_proved() && !dialer.failure().empty() && !listener.is_proved() &&
               !listener.failure().empty();
    }

    SecretHandshake dialer;
    SecretHandshake listener;
    std::vector<SecretMessage> messages;
};

TEST(SecretHandshakeTest, OneCommonSecretIsEnough) {
    const Handshake done(secret_of({"old", "new"}), secret_of({"other", "new"}));
    EXPECT_TRUE(done.dialer.is_proved());
    EXPECT_TRUE(done.listener.is_proved());
}

TEST(SecretHandshakeTest, AListenerGivesNoProofToADialerWithAnotherSecret) {
    const Handshake done(secret_of({"a"}), secret_of({"b"}));
    EXPECT_TRUE(done.has_failed_on_both_sides());
    EXPECT_EQ(done.messages.back().step, SecretStep::kMismatch);
    EXPECT_THAT(done.messages.back().payload, IsEmpty());
}

TEST(SecretHandshakeTest, PrivateSecretsMissingSecretsAndOtherTlsSessionsFail) {
    EXPECT_TRUE(Handshake(ClusterSecret::make_private(), ClusterSecret::make_private())
                    .has_failed_on_both_sides());
    EXPECT_TRUE(Handshake(secret_of({"a"}), nullptr).has_failed_on_both_sides());
    EXPECT_TRUE(Handshake(secret_of({"a"}), secret_of({"a"}), "relay").has_failed_on_both_sides());
}

TEST(SecretHandshakeTest, RecordedMessagesProveNothing) {
    const ClusterSecretPtr secret = secret_of({"a"});
    const std::vector<SecretMessage> recorded = Handshake(secret, secret).messages;
    SecretHandshake listener(secret);
    listener.receive(recorded.at(0), "");
    listener.receive(recorded.at(2), "");
    EXPECT_FALSE(listener.is_proved());
    SecretHandshake dialer(secret);
    dialer.begin();
    dialer.receive(recorded.at(1), "");
    dialer.receive(recorded.at(3), "");
    EXPECT_FALSE(dialer.is_proved());
}

TEST(SecretHandshakeTest, ADialerRejectsItsOwnProofAndMessagesOutOfOrder) {
    const ClusterSecretPtr secret = secret_of({"a"});
    SecretHandshake dialer(secret);
    const std::string nonce = dialer.begin().payload;
    const auto proofs = dialer.receive({SecretStep::kListenerNonce, nonce}, "");
    ASSERT_TRUE(proofs);
    dialer.receive({SecretStep::kListenerProof, proofs.value_or(SecretMessage()).payload}, "");
    EXPECT_FALSE(dialer.is_proved());
    SecretHandshake listener(secret);
    listener.receive({SecretStep::kListenerProof, nonce}, "");
    EXPECT_THAT(listener.failure(), HasSubstr("violated"));
    EXPECT_FALSE(listener.receive({SecretStep::kDialerNonce, nonce}, ""));
}

class PeerSecretTest : public ::testing::Test, public TestPeers {
protected:
    static PeerTransportOptions with_policy(SecretPolicy policy) {
        PeerTransportOptions options = quick();
        options.secret_policy = std::move(policy);
        return options;
    }
    std::string rejection(int from, int to) {
        const Result<std::string> response = ask(from, nodes_[to].address, "may I join");
        if (response) return "admitted";
        EXPECT_EQ(response.error().code, Errc::kInvalidArgument);
        return response.error().message;
    }

    const ClusterSecretPtr secret_ = secret_of({"ours"});
};

TEST_F(PeerSecretTest, BrokersWithTheSecretExchangeFramesWithAndWithoutTls) {
    TestAuthority authority("peers");
    for (const PeerId first : {1U, 3U}) {
        for (const PeerId id : {first, first + 1}) {
            PeerTransportOptions options = with_policy({secret_});
            if (first == 3) options.tls = authority.issue();
            start(id, options);
        }
        meet(first, first + 1);
        const int name = static_cast<int>(first);
        send(name, first + 1, "text");
        wait_for(std::to_string(first + 1) + " got " + std::to_string(first) + "/0 text");
        EXPECT_EQ(ask(name, nodes_[name + 1].address, "question").value(), "question!");
    }
}

TEST_F(PeerSecretTest, BrokersWithoutTheSecretAreRejectedInBothDirectionsAndLearnWhy) {
    start(1, with_policy({secret_}));
    start(2);
    start(3, with_policy({secret_of({"theirs"})}));
    EXPECT_THAT(rejection(2, 1), HasSubstr("admits only brokers that prove the cluster secret"));
    EXPECT_THAT(rejection(1, 2), HasSubstr("the peer has no cluster secret"));
    EXPECT_THAT(rejection(3, 1), HasSubstr("no cluster secret in common"));
    introduce(2, 1, nodes_[1].address);
    wait_for(refused(2, 1, PeerRefusalReason::kUnauthenticated));
    EXPECT_THAT(notes_with("1 "), IsEmpty());
}

TEST_F(PeerSecretTest, AnExemptionHoldsForOneMemberAndEndsWithThePolicy) {
    start(1, with_policy({secret_, {2}, {2}}));
    start(2);
    start(3);
    meet(1, 2);
    EXPECT_NE(rejection(2, 1), "admitted");
    introduce(3, 1, nodes_[1].address);
    wait_for(refused(3, 1, PeerRefusalReason::kUnauthenticated));

    loop_.run([&] { nodes_[1].transport->set_secret_policy({secret_}); });
    stop(2);
    start(2);
    introduce(2, 1, nodes_[1].address);
    wait_for(refused(2, 1, PeerRefusalReason::kUnauthenticated));
}

}  // namespace
}  // namespace walrus::net
