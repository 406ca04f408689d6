// Coordinator logs on disks that are full for other partitions.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "walrus/cluster/member/test_members.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/segments/health/cluster_health.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

class CoordinatorReserveTest : public ::testing::Test {
protected:
    static constexpr std::uint64_t kDiskBytes = 14 << 20;
    static constexpr std::uint64_t kWalFileBytes = 1 << 20;
    // Each flush takes a block of 4 KiB, so these batches take more than the reserve.
    static constexpr int kManyBatches = 2'000;

    // Starts the brokers, and fills the disks of the last `full` ones with the partition `large_`.
    void start(cluster::NodeId brokers, cluster::NodeId full) {
        for (cluster::NodeId id = 1; id <= brokers; ++id) {
            ids_.push_back(id);
            if (id <= brokers - full) continue;
            full_.push_back(id);
            TestNode& node = members_.node(id);
            node.disk->set_capacity(kDiskBytes);
            node.options.disk_space = [&node](const std::string&) {
                return env::DiskSpace{kDiskBytes - node.disk->used_bytes(), kDiskBytes};
            };
        }
        ASSERT_TRUE(members_.make_cluster(ids_));
        config_ = brokers == 1 ? single_config() : triple_config();
        kept_ = members_.create_topic(1, "kept", config_);
        large_ = members_.create_topic(1, "large", config_);
        // Two thirds of each WAL file survive the deletion of `large_`.
        for (int i = 0; !are_full(); ++i) {
            ASSERT_TRUE(members_.append(i % 3 == 0 ? large_ : kept_, std::string(100'000, 'x')));
            members_.run_for(100);
        }
        members_.run_for(3'000);
    }
    bool are_full() {
        return std::ranges::none_of(full_,
                                    [&](auto id) { return members_[id].space().has_value(); });
    }
    cluster::TopicId create_log(std::uint32_t number = 1) {
        return members_.create_topic(
            1, cluster::coordinator_log_name(number),
            *cluster::coordinator_log_config(members_[1].state().data(), 3));
    }
    // Appends batches, and deletes the sealed segments as a coordinator does after a snapshot.
    void commit(const std::vector<cluster::TopicId>& logs, int count, std::size_t size_bytes = 60) {
        for (int i = 0; i < count; ++i) {
            const cluster::TopicId log = logs[static_cast<std::size_t>(i) % logs.size()];
            ASSERT_TRUE(members_.append(log, std::string(size_bytes, 'c'), 10'000)) << i;
            ClusterMember* const leader = members_.leader_of(log);
            if (leader == nullptr || leader->state().topic(log)->segments.size() == 1) continue;
            leader->propose(cluster::DropSegments{log, leader->state().topic(log)->last().number},
                            [](const auto&) {});
        }
    }
    // Returns true if the broker itself has the batch.
    bool stores(cluster::NodeId id, cluster::TopicId log, Offset offset, const std::string& batch) {
        const auto read = members_.read(id, log, offset);
        return read && !read->empty() && read->front().data.text() == batch;
    }
    void expect_every_broker_to_store_a_batch(cluster::TopicId log) {
        const std::optional<Offset> offset = members_.append(log, "last");
        ASSERT_TRUE(offset);
        members_.run_for(1'000);
        for (const cluster::NodeId id : ids_) EXPECT_TRUE(stores(id, log, *offset, "last")) << id;
    }
    // The rewrite needs two thirds of a WAL file of free space for that.
    void expect_that_a_deletion_frees_space() {
        const auto available = [&] { return members_[ids_.back()].disk_balance().available_bytes; };
        members_.run_for(1'000);
        const std::uint64_t before = available();
        const auto result = members_.propose(
            1, cluster::DeleteTopic{large_, members_[1].state().topic(large_)->version});
        ASSERT_TRUE(result && result->applied());
        EXPECT_TRUE(members_.run_until([&] { return available() >= before + kWalFileBytes; }));
    }

    TestMembers members_{testing::test_seed()};
    std::vector<cluster::NodeId> ids_;
    std::vector<cluster::NodeId> full_;
    cluster::TopicConfig config_;
    cluster::TopicId kept_ = 0;
    cluster::TopicId large_ = 0;
};

struct FullBrokers {
    cluster::NodeId brokers = 0;
    cluster::NodeId full = 0;
};

class CoordinatorStreamTest : public CoordinatorReserveTest,
                              public ::testing::WithParamInterface<FullBrokers> {};

TEST_P(CoordinatorStreamTest, ANewLogTakesMoreBatchesThanTheReserveHolds) {
    ASSERT_NO_FATAL_FAILURE(start(GetParam().brokers, GetParam().full));
    const cluster::TopicId log = create_log();
    ASSERT_NO_FATAL_FAILURE(commit({log}, kManyBatches));
    ASSERT_NO_FATAL_FAILURE(commit({log, create_log(2)}, 500, 16'000));
    EXPECT_GT(members_[1].state().topic(log)->first().number, 10U);
    expect_every_broker_to_store_a_batch(log);
    for (const cluster::NodeId id : full_)
        EXPECT_GE(members_[id].disk_balance().available_bytes, 3 * kWalFileBytes) << id;
    ASSERT_TRUE(are_full());
    expect_that_a_deletion_frees_space();
}

INSTANTIATE_TEST_SUITE_P(FullDisks, CoordinatorStreamTest,
                         ::testing::Values(FullBrokers{1, 1}, FullBrokers{3, 1}, FullBrokers{3, 2},
                                           FullBrokers{3, 3}),
                         [](const auto& each) {
                             return std::to_string(each.param.full) + "Of" +
                                    std::to_string(each.param.brokers);
                         });

TEST_F(CoordinatorReserveTest, ALogFailsOverAndSurvivesAPowerFailureOfAllBrokers) {
    ASSERT_NO_FATAL_FAILURE(start(3, 3));
    const cluster::TopicId log = create_log();
    ASSERT_NO_FATAL_FAILURE(commit({log}, 500));
    // Only one follower has the last batch, so the failover has to copy it.
    const cluster::NodeId leader = members_.leader_of(log)->identity().node;
    const cluster::NodeId behind = leader % 3 + 1;
    members_.kill(behind);
    ASSERT_TRUE(members_.append(log, "copied"));
    members_.cut_power(leader);
    ASSERT_TRUE(members_.start(behind));
    EXPECT_EQ(members_.append(log, "after the failover"), Offset{501});
    ASSERT_TRUE(members_.start(leader));
    ASSERT_TRUE(members_.wait_for_live(3));

    for (const cluster::NodeId id : ids_) members_.cut_power(id);
    for (const cluster::NodeId id : ids_) ASSERT_TRUE(members_.start(id));
    EXPECT_EQ(members_.append(log, "after the restart"), Offset{502});
    members_.run_for(1'000);
    const std::vector<std::string> batches = members_.read_anywhere(log);
    ASSERT_EQ(batches.size(), 503U);
    EXPECT_EQ(batches[500], "copied");
    ASSERT_NO_FATAL_FAILURE(commit({log}, kManyBatches));
    EXPECT_TRUE(are_full());
}

TEST_F(CoordinatorReserveTest, ALogThatOnlyGrowsStopsAtTheFloorAndLeavesTheWayOut) {
    ASSERT_NO_FATAL_FAILURE(start(1, 1));
    const cluster::TopicId log = create_log();
    std::size_t batches = 0;
    while (members_.append(log, std::string(16'000, 'c'), 5'000)) ++batches;
    EXPECT_GT(batches * 16'000, kWalFileBytes);
    const Status refused = members_[1].check_disk_budget(*members_[1].state().topic(log));
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::kNoSpace);
    EXPECT_GE(members_[1].disk_balance().available_bytes, 2 * kWalFileBytes);

    members_.cut_power(1);
    ASSERT_TRUE(members_.start(1));
    members_.run_for(5'000);
    EXPECT_EQ(members_.read_all(1, log).size(), batches);
    EXPECT_FALSE(members_.append(log, "a restart renews nothing", 1'000));
    const std::string text(8'000, 'n');
    for (std::uint64_t written = 0; written < kDiskBytes / 2; written += text.size()) {
        const auto result = members_.propose(1, cluster::SetNotes{{{"note", text}}});
        ASSERT_TRUE(result && result->applied()) << written;
    }
    expect_that_a_deletion_frees_space();
    EXPECT_TRUE(members_.append(log, "with space"));
}

TEST_F(CoordinatorReserveTest, FullFollowersStopAtTheFloorIfTheLeaderHasSpace) {
    ASSERT_NO_FATAL_FAILURE(start(3, 2));
    const cluster::TopicId log = create_log();
    ASSERT_EQ(members_.leader_of(log), &members_[1]);
    int committed = 0;
    for (int sent = 0; committed == sent; ++sent) {
        ASSERT_LT(sent, 1'000);
        ASSERT_TRUE(members_.run_until([&] { return members_.leader_of(log) != nullptr; }));
        members_.leader_of(log)->append(log,
                                        {.records = 1, .data = Payload(std::string(16'000, 'c'))},
                                        [&](const cluster::AppendDone& done) {
                                            if (done.outcome == cluster::AppendOutcome::kCommitted)
                                                ++committed;
                                        });
        members_.run_until([&] { return committed > sent; }, 30'000);
    }
    EXPECT_GT(committed * 16'000, 1 << 20);
    for (const cluster::NodeId id : full_)
        EXPECT_GE(members_[id].disk_balance().available_bytes, 2 * kWalFileBytes) << id;
    expect_that_a_deletion_frees_space();
    EXPECT_TRUE(members_.append(log, "with space"));
    for (const cluster::NodeId id : ids_) members_.kill(id);
}

TEST_F(CoordinatorReserveTest, CommitsLeaveCompactionAndFailoversTheirShares) {
    ASSERT_NO_FATAL_FAILURE(start(3, 3));
    ASSERT_NO_FATAL_FAILURE(commit({create_log()}, kManyBatches));
    members_.run_for(2'000);
    for (const cluster::NodeId id : ids_)
        EXPECT_TRUE(members_[1].health().disks().find(id)->accepts_compaction) << id;
    // Only one follower has the last record, so the failover has to copy it.
    const cluster::NodeId leader = members_.leader_of(kept_)->identity().node;
    const cluster::NodeId behind = leader % 3 + 1;
    members_.kill(behind);
    const std::optional<Offset> copied = members_.append(kept_, "copied");
    ASSERT_TRUE(copied);
    members_.cut_power(leader);
    ASSERT_TRUE(members_.start(behind));
    ASSERT_TRUE(members_.run_until([&] { return members_.leader_of(kept_) != nullptr; }));
    members_.run_for(1'000);
    EXPECT_TRUE(stores(behind, kept_, *copied, "copied"));
}

TEST_F(CoordinatorReserveTest, ALogUsesTheReserveOfItsOwnDataDirectory) {
    // The directories share one simulated disk, which has space.  Only the measurements are short.
    std::uint64_t free_bytes = 1 << 30;
    members_.defaults().extra_directories = {"second"};
    members_.defaults().disk_reserve_bytes = 100 << 20;
    members_.node(3).options.disk_space = [&](const std::string& directory) {
        return env::DiskSpace{directory.starts_with("second") ? free_bytes : 50 << 20, 1 << 30};
    };
    ids_ = {1, 2, 3};
    ASSERT_TRUE(members_.make_cluster(ids_));
    const cluster::TopicId second = create_log(1);
    ASSERT_NO_FATAL_FAILURE(commit({second}, 100));
    free_bytes = 50 << 20;
    members_.run_for(1'000);
    const cluster::TopicId first = create_log(2);
    ASSERT_NO_FATAL_FAILURE(commit({first, second}, 1'000));
    ASSERT_EQ(members_[3].locate(first).directory, 0U);
    ASSERT_EQ(members_[3].locate(second).directory, 1U);
    ASSERT_TRUE(members_[1].health().disks().find(3)->are_all_full);
    for (const cluster::TopicId log : {first, second}) expect_every_broker_to_store_a_batch(log);
    for (const cluster::NodeId id : ids_) members_.kill(id);
}

}  // namespace
}  // namespace walrus::member
