// Tiered topics in a whole cluster, without checkpoints.
#include "walrus/broker/testing/test_remote.h"

namespace walrus::broker {
namespace {

class Tiering : public ::testing::Test {
protected:
    using Texts = RemoteCluster::Texts;

    Offset start() { return cluster_.view("t").info().log_start_offset; }

    TestBucket bucket_;
    RemoteCluster cluster_{bucket_.options(0)};
    World& world_ = cluster_.world_;
};

TEST_F(Tiering, OldRecordsLeaveTheDisksAndStayReadableAfterAFailover) {
    cluster_.make_tiered("t");
    const Texts written = cluster_.fill("t", 95);
    ASSERT_TRUE(cluster_.await_offload("t", 80));
    EXPECT_LE(cluster_.topic("t").segments.size(), 2U);
    EXPECT_EQ(cluster_.view("t").info().tiered_end, Offset{90});
    EXPECT_EQ(cluster_.committed("t"), written);
    cluster_.restart(world_.leader("t"));
    EXPECT_EQ(cluster_.committed("t"), written);
    EXPECT_EQ(world_.get(1, "t").value(), "0");
}

TEST_F(Tiering, AnAbortedTransactionStaysHiddenAndAnOpenOneStaysLocal) {
    cluster_.make_tiered("t");
    const Transactor aborted = cluster_.init("aborted");
    const Transactor open = cluster_.init("open");
    cluster_.write(aborted, "t", "hidden");
    Texts expected = cluster_.fill("t", 30);
    ASSERT_EQ(cluster_.end(aborted, false), ErrorCode::kNone);
    cluster_.write(open, "t", expected.emplace_back("late"));
    for (const std::string& text : cluster_.fill("t", 40, 30)) expected.push_back(text);
    world_.run_for(5'000);
    EXPECT_EQ(cluster_.view("t").info().local_start_offset, Offset{30});
    ASSERT_EQ(cluster_.end(open, true), ErrorCode::kNone);
    ASSERT_TRUE(cluster_.await_offload("t", 60));
    EXPECT_EQ(cluster_.committed("t"), expected);
}

TEST_F(Tiering, AnOutageCostsOnlyOldReads) {
    cluster_.make_tiered("t");
    Texts written = cluster_.fill("t", 35);
    ASSERT_TRUE(cluster_.await_offload("t", 20));
    bucket_.set_down(true);
    for (const std::string& text : cluster_.fill("t", 40, 35)) written.push_back(text);
    cluster_.restart(world_.leader("t"));
    world_.run_for(10'000);
    EXPECT_EQ(cluster_.view("t").info().local_start_offset, Offset{20});
    EXPECT_EQ(cluster_.committed("t", Offset{20}), Texts(written.begin() + 20, written.end()));
    EXPECT_EQ(world_.fetch(world_.leader("t"), "t", Offset{0}).status.error().code, Errc::kIo);
    const RemoteStatus status = world_[world_.leader("t")].remote_storage()->status();
    EXPECT_GT(status.upload_lag_bytes, 0U);
    EXPECT_TRUE(status.failures.contains("upload"));
    bucket_.set_down(false);
    ASSERT_TRUE(cluster_.await_offload("t", 60));
    EXPECT_EQ(cluster_.committed("t"), written);
}

TEST_F(Tiering, AMissingOrCorruptObjectIsAnErrorAndIsNeverSkipped) {
    cluster_.make_tiered("t");
    cluster_.fill("t", 35);
    ASSERT_TRUE(cluster_.await_offload("t", 20));
    const cluster::Extent first = *cluster_.data().remote_log(cluster_.topic("t").id)->find({});
    const std::string key = object_key(first.object);
    const std::string sound = bucket_.objects.at(key);
    const auto fetch_error = [&] {
        world_.run_for(2'000);
        return world_.fetch(world_.leader("t"), "t", Offset{0}).status.error();
    };
    for (const std::size_t position :
         {first.position + 70, first.position + first.batch_bytes + 9}) {
        bucket_.objects[key] = sound;
        bucket_.objects[key][position] ^= 1;
        EXPECT_EQ(fetch_error().code, Errc::kCorruption) << position;
    }
    bucket_.objects.erase(key);
    EXPECT_NE(fetch_error().message.find(key + " is missing"), std::string::npos);
    EXPECT_GE(world_[world_.leader("t")].remote_storage()->status().corrupt_reads, 3U);
    bucket_.objects[key] = sound;
    EXPECT_EQ(cluster_.committed("t").size(), 35U);
}

TEST_F(Tiering, RetentionDeletesRemoteRecordsWithoutDownloadingThem) {
    cluster_.make_tiered("t");
    for (int i = 0; i < 10; ++i) {
        cluster_.fill("t", 10, 10 * i);
        world_.run_for(1'000);
    }
    ASSERT_TRUE(cluster_.await_offload("t", 80));
    const std::uint64_t read_bytes =
        world_.broker_options.remote->store().counters(objectstore::MeteredStore::kGet).bytes;
    ASSERT_TRUE(world_.configure(1, "t", {{"walrus.retention.records", "55"}}));
    ASSERT_TRUE(world_.run_until([&] { return start() == Offset{40}; }));
    std::optional<Offset> expired;
    cluster_.led("t").find_expired({.now_ms = 1'000, .expired_before_ms = 2},
                                   [&](const Result<Offset>& end) { expired = end.value(); });
    ASSERT_TRUE(world_.run_until([&] { return expired.has_value(); }));
    EXPECT_EQ(expired, Offset{100});
    world_.run_for(3'000);
    // Only the claim of the bucket was read.
    EXPECT_LT(world_.broker_options.remote->store().counters(objectstore::MeteredStore::kGet).bytes,
              read_bytes + 700);
    EXPECT_EQ(cluster_.committed("t", start()).front(), "40");
}

TEST_F(Tiering, DeletingTheTopicsEmptiesTheBucketButForObjectsOfOthers) {
    bucket_.objects["objects/holiday.jpg"] = "not ours";
    bucket_.objects[object_key(cluster::make_object_id(1, 2))] = "a late upload";
    cluster_.make_tiered("t");
    cluster_.fill("t", 45);
    ASSERT_TRUE(cluster_.await_offload("t", 30));
    ASSERT_TRUE(world_.drop(1, "t"));
    ASSERT_TRUE(world_.run_until([&] { return cluster_.data().objects.empty(); }));
    world_.run_until([&] { return bucket_.names("objects").size() < 2; });  // The next sweep.
    EXPECT_EQ(bucket_.names("objects"), Texts{"objects/holiday.jpg"});
    EXPECT_EQ(cluster_.status().size_bytes, 0U);
}

TEST_F(Tiering, AQuietPartitionDoesNotKeepTheDeletedRecordsOfOthers) {
    cluster_.make_tiered("quiet");
    cluster_.make_tiered("busy");
    ASSERT_TRUE(world_.transfer(1, "busy", world_.leader("quiet")) ||
                world_.leader("busy") == world_.leader("quiet"));
    bucket_.set_down(true);
    const Texts quiet = cluster_.fill("quiet", 11);
    for (int i = 0; i < 11; ++i) cluster_.append("busy", {"secret" + std::string(300, '.')});
    world_.run_for(1'000);
    bucket_.set_down(false);
    const auto holds_secret = [&] {
        return std::ranges::any_of(bucket_.objects, [](const auto& object) {
            return object.second.find("secret") != std::string::npos;
        });
    };
    ASSERT_TRUE(world_.run_until([&] { return cluster_.data().remote_logs.size() == 2; }));
    ASSERT_EQ(bucket_.names("objects").size(), 1U);
    ASSERT_TRUE(world_.drop(1, "busy"));
    EXPECT_TRUE(world_.run_until([&] { return !holds_secret(); }));
    cluster_.fill("quiet", 20, 11);
    ASSERT_TRUE(cluster_.await_offload("quiet", 20));
    EXPECT_EQ(cluster_.committed("quiet").size(), 31U);
}

TEST_F(Tiering, TurningItOffDeletesTheRemoteHistoryOnRequest) {
    cluster_.make_tiered("t");
    cluster_.fill("t", 35);
    ASSERT_TRUE(cluster_.await_offload("t", 20));
    EXPECT_FALSE(world_.configure(1, "t", {{"remote.log.copy.disable", "true"}}));
    EXPECT_FALSE(world_.configure(1, "t", {{"retention.ms", "5"}, {"local.retention.ms", "6"}}));
    EXPECT_EQ(start(), Offset{0});
    ASSERT_TRUE(world_.configure(
        1, "t", {{"remote.storage.enable", "false"}, {"remote.log.delete.on.disable", "true"}}));
    EXPECT_TRUE(world_.run_until([&] { return start() == Offset{20}; }));
}

TEST_F(Tiering, ATopicThatBecomesCompactedIsCompactedFromItsRemoteHistory) {
    cluster_.make_tiered("t");
    for (int i = 0; i < 45; ++i)
        cluster_.append("t", {(i == 3 ? "once=" : "often=") + std::to_string(i)});
    ASSERT_TRUE(cluster_.await_offload("t", 30));
    ASSERT_TRUE(world_.configure(1, "t", {{"cleanup.policy", "compact"}}));
    ASSERT_TRUE(world_.run_until([&] { return !cluster_.topic("t").has_remote_history; }));
    world_.run_for(3'000);
    const Texts kept = cluster_.committed("t");
    EXPECT_EQ(Texts(kept.begin(), kept.begin() + 2), (Texts{"once=3", "often=39"}));
}

TEST_F(Tiering, ABucketOfAnotherClusterIsLeftAlone) {
    cluster_.make_tiered("t");
    cluster_.fill("t", 35);
    ASSERT_TRUE(cluster_.await_offload("t", 20));
    const auto before = bucket_.objects;
    RemoteCluster other(bucket_.options(1'000), {}, 1);
    other.make_tiered("t");
    other.fill("t", 35);
    other.world_.run_for(20'000);
    EXPECT_EQ(bucket_.objects, before);
    EXPECT_EQ(other.view("t").info().local_start_offset, Offset{0});
    EXPECT_NE(other.status().checkpoint_progress.find("belongs to another cluster"),
              std::string::npos);
}

TEST(RemoteReads, ASequentialReadDownloadsEachByteOnceInFewRequests) {
    TestBucket bucket;
    ClusterBrokerOptions options = bucket.options(0, 4 << 20);
    options.remote_cache_bytes = 12 << 20;
    RemoteCluster cluster(options);
    cluster.make_tiered("t", {{"walrus.segment.records", "100"}});
    for (int i = 0; i < 401; ++i) cluster.append("t", {std::string(50'000, 'x')});
    ASSERT_TRUE(cluster.await_offload("t", 300));
    cluster.world_.run_for(2'000);
    const auto& gets = options.remote->store().counters(objectstore::MeteredStore::kGet);
    const std::uint64_t calls = gets.calls;
    const std::uint64_t bytes = gets.bytes;
    EXPECT_EQ(cluster.committed("t").size(), 401U);
    EXPECT_LT(gets.bytes - bytes, 300 * 50'000 * 11 / 10);
    EXPECT_LT(gets.calls - calls, 60U);
}

TEST(RemoteReads, ALongReadRequestsTheNextIndexBeforeItsReadAheadGetsThere) {
    TestBucket bucket;
    ClusterBrokerOptions options = bucket.options(0, 8 << 20);
    options.remote_cache_bytes = 3 << 20;
    RemoteCluster cluster(options);
    cluster.make_tiered("t", {{"walrus.segment.records", "150"}});
    for (int i = 0; i < 451; ++i) cluster.append("t", {std::string(50'000, 'x')});
    ASSERT_TRUE(cluster.await_offload("t", 300));
    cluster.world_.run_for(2'000);
    std::vector<std::string> keys;
    bucket.store.fault_of = [&keys](const std::string& key) {
        if (key.starts_with("objects/")) keys.push_back(key);
        return testing::MemoryObjectStore::Fault::kNone;
    };
    EXPECT_EQ(cluster.committed("t").size(), 451U);
    bucket.set_down(false);
    ASSERT_FALSE(keys.empty());
    const auto of_second = std::ranges::find_if(keys, [&](auto& key) { return key != keys[0]; });
    EXPECT_GE(std::count(of_second, keys.end(), keys[0]), 2);
}

}  // namespace
}  // namespace walrus::broker
