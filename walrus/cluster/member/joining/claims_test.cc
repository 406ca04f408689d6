// Who ends when another cluster takes it for one of its nodes, and who stays.
#include "walrus/cluster/member/joining/claims.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "walrus/cluster/member/joining/join_message.h"
#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

const net::PeerClaim kNoClaim = {};

net::PeerClaim a_claim() {
    return {.cluster = 0xABC, .from = 1, .address = "one:6000", .node = 2};
}

class ClaimsTest : public ::testing::Test {
protected:
    // The first member of a cluster, whose disk was empty.
    void found(cluster::NodeId id) {
        ASSERT_TRUE(members_.bootstrap(id));
        members_.node(id).options.is_new = true;
        ASSERT_TRUE(members_.start(id));
        ASSERT_TRUE(members_.wait_for_live(1));
    }
    // It had the time to hear it.
    std::optional<Error> claim(cluster::NodeId id) {
        members_.network().claim(TestMembers::address_of(id), a_claim());
        members_.run_for(10);
        return members_.node(id).watcher->failure;
    }
    Status check(cluster::NodeId id, const std::string& address) {
        return check_claimed(*members_.node(id).options.env, "member", address);
    }
    // Lets `wait_ms` pass.
    std::optional<Result<bool>> listen(net::Transport& transport, std::uint64_t wait_ms) {
        std::optional<Result<bool>> heard;
        listen_first(members_.loop(), transport, "here", wait_ms,
                     [&](Result<bool> result) { heard = std::move(result); });
        if (claim_.cluster != 0) members_.network().claim("here", claim_);
        members_.run_for(wait_ms);
        return heard;
    }

    TestMembers members_{testing::test_seed()};
    net::PeerClaim claim_ = kNoClaim;
};

TEST_F(ClaimsTest, WhoBeganAClusterOnAnEmptyDiskEndsAndDoesNotComeBackThere) {
    found(1);
    const cluster::TopicId topic = members_.create_topic(1, "t", single_config());
    ASSERT_TRUE(members_.append(topic, "acknowledged in the wrong place"));
    const std::optional<Error> failure = claim(1);
    ASSERT_TRUE(failure);
    EXPECT_EQ(failure->code, Errc::kAlreadyExists);
    EXPECT_NE(failure->message.find("broker 1 of cluster 0000000000000abc at one:6000"),
              std::string::npos)
        << failure->message;
    EXPECT_NE(failure->message.find("cluster remove 2"), std::string::npos) << failure->message;
    const Status again = check(1, TestMembers::address_of(1));
    ASSERT_FALSE(again);
    EXPECT_EQ(again.error().code, Errc::kAlreadyExists);
    EXPECT_NE(again.error().message.find("remove member/claimed"), std::string::npos);
    // Elsewhere nobody misses it, and when it comes back it is not asked again.
    EXPECT_TRUE(check(1, "elsewhere"));
    EXPECT_TRUE(check(1, TestMembers::address_of(1)));
}

TEST_F(ClaimsTest, WhoWasStartedWithDataStays) {
    found(1);
    ASSERT_TRUE(members_.stop(1));
    members_.node(1).options.is_new = false;
    ASSERT_TRUE(members_.start(1));
    EXPECT_FALSE(claim(1));
    EXPECT_TRUE(check(1, TestMembers::address_of(1)));
}

TEST_F(ClaimsTest, WhoWasJoinedStaysAndSoDoesWhoJoined) {
    found(1);
    ASSERT_TRUE(members_.join(2, TestMembers::address_of(1)));
    ASSERT_TRUE(members_.start(2));
    ASSERT_TRUE(members_.wait_for_live(2));
    EXPECT_FALSE(claim(1));
    EXPECT_FALSE(claim(2));
}

TEST_F(ClaimsTest, WhoHasServedForTenMinutesStays) {
    found(1);
    members_.run_for(599'000);
    EXPECT_FALSE(members_.node(1).watcher->failure);
    members_.run_for(1'000);
    EXPECT_FALSE(claim(1));
}

TEST_F(ClaimsTest, WhoListensFirstBeginsWhenNobodyMissesIt) {
    const auto transport = members_.network().attach(9, "here");
    EXPECT_FALSE(listen(*transport, 0).value().value());
    EXPECT_FALSE(listen(*transport, 5'000).value().value());
}

TEST_F(ClaimsTest, WhoListensFirstDoesNotBeginWhenAClusterMissesIt) {
    const auto transport = members_.network().attach(9, "here");
    claim_ = a_claim();
    const auto heard = listen(*transport, 5'000);
    ASSERT_TRUE(heard);
    ASSERT_FALSE(*heard);
    EXPECT_EQ(heard->error().code, Errc::kAlreadyExists);
}

TEST_F(ClaimsTest, WhoListensFirstHearsWhoWantsToJoin) {
    const auto transport = members_.network().attach(9, "here");
    const auto joiner = members_.network().attach(2, "joiner");
    std::optional<Result<std::string>> answer;
    joiner->ask("here", "whatever", 1'000, [&](Result<std::string> a) { answer = std::move(a); });
    EXPECT_TRUE(listen(*transport, 5'000).value().value());
    ASSERT_TRUE(answer && *answer);
    EXPECT_EQ(decode_join_answer(**answer)->kind, JoinAnswer::Kind::kNotNow);
}

TEST_F(ClaimsTest, ABootstrapThatWasCutOffIsKnown) {
    EXPECT_FALSE(ClusterMember::is_bootstrapping(members_.node(1).options).value());
    members_.node(1).disk->cut_after(12);
    EXPECT_FALSE(members_.bootstrap(1));
    members_.cut_power(1);
    EXPECT_TRUE(ClusterMember::is_bootstrapping(members_.node(1).options).value());
    ASSERT_TRUE(members_.bootstrap(1));
    EXPECT_FALSE(ClusterMember::is_bootstrapping(members_.node(1).options).value());
}

}  // namespace
}  // namespace walrus::member
