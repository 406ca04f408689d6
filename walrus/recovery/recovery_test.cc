// Recovery of whole clusters, in virtual time.
#include "walrus/recovery/recovery.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>

#include "walrus/cluster/member/test_members.h"
#include "walrus/cluster/metadata/removed_brokers.h"
#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/recovery/survivor.h"
#include "walrus/testing/seed.h"

namespace walrus::recovery {
namespace {

using cluster::NodeId;
using cluster::TopicId;
using Records = std::vector<std::string>;

const std::vector<BrokerDirectories> kBroker = {{.main = "member"}};

class RecoveryTest : public ::testing::Test {
protected:
    RecoveryTest() {
        members_.defaults().ring_size_bytes = members_.defaults().log_file_bytes = 256 << 10;
    }

    // Creates a partition with a sealed segment of two records and an open segment of one.
    TopicId fill(const std::string& name, const std::vector<NodeId>& replicas) {
        cluster::TopicConfig config = member::triple_config();
        config.limits.max_records = 2;
        config.assigned = replicas;
        const TopicId id = members_.create_topic(2, name, config);
        for (const char* record : {"a", "b", "c"}) EXPECT_TRUE(members_.append(id, record));
        members_.run_for(500);
        return id;
    }
    // Returns the broker's records up to the first offset that it lacks.
    Records read(NodeId broker, TopicId id) {
        Records found;
        while (const auto batches = members_.read(broker, id, Offset{found.size()}))
            found.emplace_back(batches->front().data.text());
        return found;
    }
    testing::SimEnv& disk(NodeId id) { return *members_.node(id).disk; }
    // Kills the broker, and returns its inventory after `change` has edited the partition in it.
    Inventory inventory_with(NodeId broker, TopicId id,
                             const std::function<void(cluster::Topic&)>& change) {
        members_.kill(broker);
        auto survivor = Survivor::open(disk(broker), kBroker.front(), nullptr, nullptr);
        Inventory inventory = survivor.value().take_inventory().value();
        cluster::ClusterData data = cluster::decode_snapshot(as_bytes(inventory.metadata)).value();
        change(data.topics.at(id));
        inventory.metadata = cluster::encode(data);
        return inventory;
    }
    static cluster::Topic partition_in(const std::string& metadata, TopicId id) {
        return cluster::decode_snapshot(as_bytes(metadata)).value().topics.at(id);
    }
    Result<Outcome> run(NodeId id, const std::vector<std::string>& files = {}, bool agrees = true) {
        return recover(disk(id), {kBroker, files, [&](const Report& report) {
                                      report_ = report;
                                      return agrees;
                                  }});
    }

    const std::uint64_t seed_ = testing::test_seed();
    member::TestMembers members_{seed_};
    Report report_;
};

TEST_F(RecoveryTest, OneOfThreeServesAndGrowsAgain) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const TopicId id = fill("t", {1, 2, 3});
    EXPECT_EQ(run(2).error().code, Errc::kBusy);
    for (const NodeId each : {1U, 2U, 3U}) members_.cut_power(each);

    EXPECT_EQ(run(2, {}, false).value(), Outcome::kDeclined);
    EXPECT_EQ(run(2).value(), Outcome::kRecovered);
    EXPECT_EQ(report_.losses, (std::vector<LostRange>{{"t", 0, 3, 4, false}}));
    EXPECT_EQ(run(2).value(), Outcome::kNothingToDo);
    ASSERT_TRUE(members_.start(2));
    EXPECT_EQ(members_.append(id, "d"), Offset{4});
    EXPECT_EQ(members_.read(2, id, Offset{2}).value().size(), 1U);

    for (const NodeId added : {4U, 5U}) {
        ASSERT_TRUE(members_.join(added, "node2"));
        ASSERT_TRUE(members_.start(added));
    }
    ASSERT_TRUE(members_.wait_for_live(3));
    EXPECT_TRUE(members_.run_until([&] {
        const cluster::Topic& partition = *members_[2].state().topic(id);
        return partition.config.min_ack == 2 && partition.config.settings.empty() &&
               std::ranges::all_of(
                   partition.segments,
                   [](const auto& entry) { return entry.second.replicas.size() == 3; }) &&
               members_.states_agree();
    }));
    members_.kill(2);
    EXPECT_TRUE(members_.append(id, "e"));
}

TEST_F(RecoveryTest, TwoOfFiveOnSeparateHostsKeepTheReplicasOfBoth) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3, 4, 5}));
    const TopicId first = fill("first", {3, 4, 1});
    const TopicId both = fill("both", {3, 1, 2});
    members_.kill(1);  // Its metadata lacks the next two partitions.
    members_.run_for(2'000);
    const TopicId second = fill("second", {4, 5, 2});
    const TopicId neither = fill("neither", {3, 4, 5});
    for (const NodeId each : {2U, 3U, 4U, 5U}) members_.kill(each);

    for (const NodeId each : {1U, 2U}) {
        const std::string path = "member/" + std::to_string(each);
        ASSERT_TRUE(export_inventories(disk(each), kBroker, path));
        disk(3 - each).write_file(path, disk(each).read_file(path).value());
    }
    EXPECT_EQ(run(1, {"member/2"}).error().code, Errc::kInvalidArgument);
    EXPECT_EQ(run(1, {"member/1", "member/2"}).value(), Outcome::kRecovered);
    EXPECT_EQ(run(2, {"member/2", "member/1"}).value(), Outcome::kRecovered);
    EXPECT_EQ(run(2, {"member/2", "member/1"}).value(), Outcome::kNothingToDo);
    std::erase_if(report_.losses, [](const LostRange& range) { return !range.is_certain; });
    EXPECT_EQ(report_.losses, (std::vector<LostRange>{{"neither", 0, 0, 4, true}}));

    for (const NodeId each : {1U, 2U}) ASSERT_TRUE(members_.start(each));
    EXPECT_EQ(members_[1].identity().cluster, members_[2].identity().cluster);
    EXPECT_EQ(members_.append(neither, "d"), Offset{4});
    for (const TopicId id : {first, second, both})
        for (const NodeId each : {1U, 2U})
            EXPECT_TRUE(members_.run_until([&] {
                return read(each, id) == Records{"a", "b", "c"};
            }));
}

TEST_F(RecoveryTest, ASealedSegmentKeepsThePrefixThatTheSurvivorHas) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const TopicId id = fill("t", {1, 2, 3});
    members_.kill(3);
    Inventory inventory =
        Survivor::open(disk(3), kBroker.front(), nullptr, nullptr).value().take_inventory().value();
    inventory.replicas.at({id, 1}).length = 1;
    EXPECT_EQ(make_plan({inventory}).value().report.losses,
              (std::vector<LostRange>{{"t", 0, 1, 2, true}, {"t", 0, 3, 4, false}}));
    EXPECT_EQ(make_plan({inventory, inventory}).error().code, Errc::kInvalidArgument);
}

TEST_F(RecoveryTest, ADeferredDeletionEndsAtTheLastSurvivingRecord) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const TopicId id = fill("t", {1, 2, 3});
    const auto defer_deletion = [](cluster::Topic& partition) {
        partition.deferred_trim = Offset{3};
    };
    Inventories survivors = {inventory_with(2, id, defer_deletion),
                             inventory_with(3, id, defer_deletion)};
    // With a fence quorum, the recovery skips no offsets after the records that it finds.
    for (Inventory& survivor : survivors) ASSERT_EQ(survivor.replicas.erase({id, 2}), 1U);
    const Result<Plan> plan = make_plan(survivors);
    ASSERT_TRUE(plan) << plan.error().message;
    EXPECT_EQ(partition_in(plan->metadata, id).log_start_offset(), Offset{2});
}

TEST_F(RecoveryTest, TheProducerStateOfOffloadedSegmentsStaysOnlyIfNoLaterRecordSurvives) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const TopicId id = fill("t", {1, 2, 3});
    Inventory survivor =
        inventory_with(3, id, [](cluster::Topic& partition) { partition.producer_state = "old"; });
    EXPECT_EQ(partition_in(make_plan({survivor}).value().metadata, id).producer_state, "");
    survivor.replicas.clear();
    EXPECT_EQ(partition_in(make_plan({survivor}).value().metadata, id).producer_state, "old");
}

TEST_F(RecoveryTest, ItEndsDecommissionsAndExcludesASecondRecovery) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const auto is_recorded = [&](NodeId id) {
        return !members_[1].state().note(cluster::decommission_note(id)).text.empty();
    };
    for (const NodeId id : {3U, 2U}) {
        ASSERT_TRUE(members_.run_until([&] { return !is_recorded(3); }));
        members_[1].operate({member::OperationKind::kRemove, id}, 20'000, [](const auto&) {});
        ASSERT_TRUE(members_.run_until([&] { return is_recorded(id); }));
    }
    for (const NodeId each : {1U, 2U, 3U}) members_.kill(each);
    const auto confirm = [&](const Report& report) {
        EXPECT_EQ(report.lost_brokers, std::vector<NodeId>{2});
        EXPECT_EQ(run(1).error().code, Errc::kBusy);
        return true;
    };
    EXPECT_EQ(recover(disk(1), {kBroker, {}, confirm}).value(), Outcome::kRecovered);
    ASSERT_TRUE(members_.start(1));
    EXPECT_FALSE(is_recorded(2)) << "a new broker may take this id";
}

TEST_F(RecoveryTest, APowerFailureAtAnyStepIsRepairedByRepeating) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const TopicId id = fill("t", {1, 2, 3});
    for (const NodeId each : {1U, 2U, 3U}) members_.kill(each);
    const auto original = std::move(members_.node(1).disk);
    bool has_finished = false;
    for (std::uint64_t operations = 0; !has_finished; ++operations) {
        SCOPED_TRACE(operations);
        members_.node(1).disk = original->after_crash({.seed = seed_});
        disk(1).cut_after(operations);
        has_finished = run(1).has_value();
        members_.cut_power(1);
        const Result<Outcome> repeated = run(1);
        ASSERT_TRUE(repeated) << repeated.error().message;
        ASSERT_TRUE(members_.start(1));
        ASSERT_EQ(read(1, id), (Records{"a", "b", "c"}));
        ASSERT_EQ(members_.append(id, "d"), Offset{4});
        members_.kill(1);
    }
}

}  // namespace
}  // namespace walrus::recovery
