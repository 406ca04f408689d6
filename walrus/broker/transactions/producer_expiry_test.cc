// Expiration of producer ids in the partitions of a cluster.
#include "walrus/broker/testing/test_transactions.h"

namespace walrus::broker {
namespace {

class ProducerExpiryTest : public TransactionalWorld {
protected:
    using Ids = std::vector<std::int64_t>;
    static constexpr std::uint64_t kProducerExpirationMs = 4'000;
    // An idle partition is checked about once a second, and expiry takes two checks.
    static constexpr std::uint64_t kSurelyExpiredMs = kProducerExpirationMs + 2'500;

    ProducerExpiryTest()
        : TransactionalWorld({.producer_id_expiration_ms = kProducerExpirationMs}) {
        make("a");
    }

    // The records of append() have a timestamp from 1970.
    void write_idempotent(std::int64_t producer, const std::string& text) {
        ASSERT_EQ(append("a", {text}, {.producer = producer, .epoch = 0}, false),
                  AppendOutcome::kAppended);
    }
    Ids producers() {
        WALRUS_ASSERT(world_.run_until([&] { return world_.producers(led("a")).has_value(); }));
        const std::vector<ProducerInfo> all = *world_.producers(led("a"));
        Ids ids;
        for (const ProducerInfo& info : all) ids.push_back(info.id);
        return ids;
    }
    void move_leader() {
        ASSERT_TRUE(world_.transfer(world_.controller(), "a", world_.follower("a")));
    }
    // Starts the next segment under the same leader.
    void roll_over() {
        member::ClusterMember& leader = world_.member(world_.leader("a"));
        const cluster::Topic& before = *leader.state().find_topic("a");
        const cluster::SegmentNumber number = before.last().number;
        leader.roll_over(before.id);
        ASSERT_TRUE(world_.run_until(
            [&] { return leader.state().find_topic("a")->last().number > number; }));
    }
};

TEST_F(ProducerExpiryTest, AnIdleProducerExpiresAndMayWriteAgain) {
    write_idempotent(100, "1");
    world_.run_for(kProducerExpirationMs - 500);
    EXPECT_EQ(producers(), Ids{100});
    write_idempotent(101, "2");
    world_.run_for(3'000);
    EXPECT_EQ(producers(), Ids{101});
    write_idempotent(100, "3");
    EXPECT_EQ(producers(), (Ids{100, 101}));
    EXPECT_EQ(committed("a"), (Texts{"1", "2", "3"}));
}

TEST_F(ProducerExpiryTest, TheReplicasForgetExpiredProducersWithTheNextSegment) {
    write_idempotent(100, "1");
    world_.run_for(kSurelyExpiredMs);
    roll_over();
    write_idempotent(101, "2");
    move_leader();
    EXPECT_EQ(producers(), Ids{101});
}

TEST_F(ProducerExpiryTest, ProducersExpireAlthoughTheLeaderKeepsChanging) {
    write_idempotent(100, "first");
    for (int i = 0; i < 7; ++i) {
        move_leader();
        write_idempotent(101, "more");
        world_.run_for(1'000);
    }
    EXPECT_EQ(producers(), Ids{101});
}

TEST_F(ProducerExpiryTest, AnOpenTransactionKeepsItsProducerAndAnAbortOutlivesIt) {
    const Transactor who = init("p");
    write(who, "a", "aborted");
    world_.run_for(kSurelyExpiredMs);
    EXPECT_EQ(producers(), Ids{who.producer});
    ASSERT_EQ(end(who, false), ErrorCode::kNone);
    world_.run_for(kSurelyExpiredMs);
    EXPECT_EQ(producers(), Ids{});
    roll_over();
    append("a", {"plain"});
    move_leader();
    EXPECT_EQ(committed("a"), Texts{"plain"});
}

TEST_F(ProducerExpiryTest, APutAfterALongPauseIsNotDelayedByANewLeader) {
    ASSERT_TRUE(world_.put(1, "a", "1"));
    world_.run_for(kSurelyExpiredMs);
    roll_over();
    write_idempotent(100, "2");
    move_leader();
    EXPECT_TRUE(world_.put(1, "a", "3"));
}

}  // namespace
}  // namespace walrus::broker
