#include "walrus/broker/partition/read_leases.h"

#include <gtest/gtest.h>

#include "walrus/broker/testing/test_world.h"

namespace walrus::broker {
namespace {

class ReadLeasesTest : public ::testing::Test {
protected:
    // Broker 1 is the controller, broker 2 leads the partition, and broker 3 follows.
    void create() {
        world_.make(3);
        ASSERT_TRUE(world_.create(1, {.name = "t", .assignments = {{2, 3, 1}}}));
        write();
        world_.run_for(200);
    }
    void write() {
        ASSERT_EQ(world_.produce(world_.leader("t"), "t", {"v"}).outcome, AppendOutcome::kAppended);
    }
    // Returns the high watermark that broker 3 reports, or nothing if it does not serve the fetch.
    std::optional<Offset> read(std::uint64_t since_ms = 0) {
        if (world_[3].find("t", 0) == nullptr) return std::nullopt;
        Partition* const partition = world_.partition(3, "t");
        std::optional<FetchedBatches> fetched;
        partition->fetch_as_follower(partition->weak_from_this(), Offset{0}, 1 << 20,
                                     {.since_ms = since_ms},
                                     [&](FetchedBatches batches) { fetched = std::move(batches); });
        EXPECT_TRUE(world_.run_until([&] { return fetched.has_value(); }));
        return fetched->status ? std::optional(fetched->high_watermark) : std::nullopt;
    }
    void expect_all_records_after_a_crash() {
        create();
        world_.kill(3);
        world_.start(3);
        std::optional<Offset> end;
        ASSERT_TRUE(world_.run_until([&] { return (end = read()).has_value(); }, 10'000));
        EXPECT_EQ(end, Offset{1});
    }

    World world_{1};
};

TEST_F(ReadLeasesTest, ARestartedFollowerServesAllOfAnIdlePartition) {
    expect_all_records_after_a_crash();
}

TEST_F(ReadLeasesTest, AHealthyFollowerNeverLosesItsLease) {
    create();
    world_.network().set_delay_ms(20);
    for (int i = 0; i < 50; ++i) {
        write();
        ASSERT_TRUE(read()) << i;
    }
    world_.run_for(40'000);
    EXPECT_EQ(read(), Offset{51});
}

TEST_F(ReadLeasesTest, AFollowerThatIsCutOffFromTheLeaderServesNoNewConsumerAndSoonNoneAtAll) {
    create();
    ASSERT_EQ(read(), Offset{1});
    world_.network().cut(2, 3);
    world_.run_for(10);
    write();
    EXPECT_FALSE(read(world_.loop().now_ms()));
    world_.run_for(ReadLeases::kLeaseMs / 2);
    EXPECT_FALSE(read());
}

TEST_F(ReadLeasesTest, AFollowerThatMissedABatchDoesNotReportTheOldEnd) {
    create();
    world_.network().cut(2, 3);
    write();
    world_.network().heal_all();
    EXPECT_NE(read(), Offset{1});
}

TEST_F(ReadLeasesTest, ABrokerWithOnlyASealedSegmentReportsTheEndOfThePartition) {
    world_.make(3);
    ASSERT_TRUE(world_.create(1, {.name = "t", .replication_factor = 1}));
    for (const cluster::NodeId leader : {3U, 2U}) {
        ASSERT_TRUE(world_.transfer(1, "t", leader));
        world_.run_for(200);
        write();
    }
    EXPECT_EQ(read(), Offset{2});
}

}  // namespace
}  // namespace walrus::broker
