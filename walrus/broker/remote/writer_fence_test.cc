// Clusters that run on copies of the same disks, with the same bucket.
#include "walrus/broker/remote/writer_fence.h"

#include "walrus/broker/remote/extent_damage.h"
#include "walrus/broker/testing/test_remote.h"

namespace walrus::broker {
namespace {

class ClonedCluster : public ::testing::Test {
public:
    using Texts = RemoteCluster::Texts;
    static constexpr std::uint64_t kOriginalBirthNs = 1;

    ClonedCluster() {
        original.make_tiered("t");
        written = original.fill("t", 35);
        EXPECT_TRUE(original.await_offload("t", 20));
        EXPECT_NE(original.checkpoint(), 0U);
        clone.world_.copy_disks_from(original.world_);
    }

    ClusterBrokerOptions options_born_at(std::uint64_t birth_ns) {
        return bucket.options_with(
            [=](RemoteOptions& options) { options.directory_birth_ns = [=] { return birth_ns; }; });
    }
    static void stop(RemoteCluster& cluster) {
        for (const cluster::NodeId broker : cluster.world_.running()) cluster.world_.kill(broker);
    }
    void start(RemoteCluster& cluster, std::uint64_t birth_ns = kOriginalBirthNs) {
        contexts.push_back(cluster.world_.broker_options.remote);
        cluster.world_.broker_options = options_born_at(birth_ns);
        for (const cluster::NodeId broker : {1U, 2U, 3U}) cluster.world_.start(broker);
    }
    static bool is_fenced(RemoteCluster& cluster) {
        return cluster.status().checkpoint_progress.find("--take-back") != std::string::npos;
    }
    // Returns everything in the bucket except the challenges.
    testing::MemoryObjectStore::Objects stored() const {
        auto objects = bucket.objects;
        std::erase_if(objects, [](const auto& each) { return each.first.starts_with("probes/"); });
        return objects;
    }
    // Gives a fenced cluster reasons to upload, to take checkpoints and to clean up.
    void expect_harmless(RemoteCluster& cluster) {
        const auto before = stored();
        ASSERT_TRUE(cluster.world_.run_until([&] { return is_fenced(cluster); }));
        cluster.fill("t", 25, 1'000);
        EXPECT_EQ(cluster.checkpoint(), 0U);
        ASSERT_TRUE(cluster.world_.drop(1, "t"));
        cluster.world_.run_for(5'000);
        EXPECT_EQ(stored(), before);
    }
    void extend_original() {
        for (const std::string& text : original.fill("t", 25, static_cast<int>(written.size())))
            written.push_back(text);
        ASSERT_NE(original.checkpoint(), 0U);
    }
    void expect_original_works() {
        extend_original();
        EXPECT_EQ(original.committed("t"), written);
        EXPECT_EQ(RemoteCluster(bucket.options(0), RestoreRequest(), 2).committed("t"), written);
    }

    TestBucket bucket;
    std::vector<std::shared_ptr<RemoteContext>> contexts;  // Stopped brokers refer to them.
    RemoteCluster original{options_born_at(kOriginalBirthNs)};
    RemoteCluster clone{{}, {}, 1};
    Texts written;
};

TEST_F(ClonedCluster, ACopyOfTheDirectoriesThatStartsFirstChangesNothing) {
    stop(original);
    start(clone, 2);
    expect_harmless(clone);
    start(original);
    expect_original_works();
}

TEST_F(ClonedCluster, ASnapshotThatStartsBesideTheIdleOriginalChangesNothing) {
    start(clone);
    for (int i = 0; i < 150; ++i) {
        clone.world_.run_for(100);
        original.world_.run_for(100);
    }
    stop(original);
    expect_harmless(clone);
    start(original);
    expect_original_works();
}

TEST_F(ClonedCluster, ASnapshotChangesNothingIfTheStoppedOriginalHasWrittenSince) {
    extend_original();
    stop(original);
    start(clone);
    expect_harmless(clone);
    start(original);
    expect_original_works();
}

TEST_F(ClonedCluster, ASnapshotChangesNothingIfTheOriginalHasRestartedSince) {
    stop(original);
    start(original);
    original.world_.run_for(15'000);
    start(clone);
    expect_harmless(clone);
    expect_original_works();
}

// Nothing tells such a snapshot from the original's next start.
TEST_F(ClonedCluster, OfTwoEqualClustersTheSecondIsFencedAndCanTakeTheBucketBack) {
    stop(original);
    start(clone);
    clone.fill("t", 25, 1'000);
    ASSERT_NE(clone.checkpoint(), 0U);
    const auto before = stored();
    start(original);
    ASSERT_TRUE(original.world_.run_until([&] { return is_fenced(original); }));
    EXPECT_EQ(stored(), before);

    for (RemoteCluster* const owner : {&original, &clone, &original}) {
        owner->world_[1].remote_storage()->take_back([](const Status& done) { EXPECT_TRUE(done); });
        ASSERT_NE(owner->checkpoint(), 0U);
    }
    EXPECT_EQ(last_generation(bucket.store).value(), 4U);
    EXPECT_EQ(clone.checkpoint(), 0U);
    expect_harmless(clone);
    expect_original_works();
}

TEST_F(ClonedCluster, ABrokerCanMoveToAnotherDiskWhileTheOthersRun) {
    contexts.push_back(original.world_.broker_options.remote);
    original.world_.broker_options = options_born_at(2);
    for (const cluster::NodeId broker : {1U, 2U, 3U}) {
        original.restart(broker);
        original.world_.run_for(2'000);
    }
    stop(original);
    start(original, 2);
    expect_original_works();
    EXPECT_EQ(bucket.names("generations").size(), 2U);
}

TEST_F(ClonedCluster, ACloneCanStartAgainInAnEmptyLocation) {
    start(clone, 2);
    ASSERT_TRUE(clone.world_.run_until([&] { return is_fenced(clone); }));
    bucket.objects.clear();
    clone.world_[1].remote_storage()->reinitialize([](const Status& done) { EXPECT_TRUE(done); });
    EXPECT_NE(clone.checkpoint(), 0U);
}

TEST(WriteOnce, AKeyAcceptsOnlyItsFirstContent) {
    TestBucket bucket;
    ASSERT_TRUE(write_once(bucket.store, "objects/a", "mine"));
    EXPECT_TRUE(write_once(bucket.store, "objects/a", "mine"));
    EXPECT_EQ(write_once(bucket.store, "objects/a", "other").error().code, Errc::kFenced);
    EXPECT_EQ(bucket.objects.at("objects/a"), "mine");
}

TEST(ForeignObject, IsNeitherServedNorVerified) {
    TestBucket bucket;
    TestBucket other_bucket;
    RemoteCluster own(bucket.options(3'600'000));
    RemoteCluster other(other_bucket.options(3'600'000));
    for (RemoteCluster* const each : {&own, &other}) {
        each->make("t");
        each->append("t", {each == &own ? "real" : "TEST"});
        ASSERT_NE(each->checkpoint(), 0U);
    }
    const cluster::TopicId id = own.topic("t").id;
    cluster::Extent extent = own.data().remote_log(id)->extents.begin()->second;
    bucket.objects.at(object_key(extent.object)) =
        other_bucket.objects.at(other_bucket.names("objects").at(0));
    RemoteContext& remote = *own.world_.broker_options.remote;
    EXPECT_EQ(read_back(remote, id, extent, extent.base, extent.end).error().code,
              Errc::kCorruption);

    RemoteCluster drill(bucket.options(0), RestoreRequest(), 1);
    EXPECT_FALSE(drill.world_.fetch(drill.world_.leader("t"), "t", {}).status);
    // Only the checksum tells the objects apart.
    extent.checksum = 0;
    EXPECT_TRUE(read_back(remote, id, extent, extent.base, extent.end));
}

}  // namespace
}  // namespace walrus::broker
