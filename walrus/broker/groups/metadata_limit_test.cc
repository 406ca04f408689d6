// Clients cannot make the metadata outgrow the memory of the smallest broker.
#include <gmock/gmock.h>

#include "walrus/broker/testing/test_transactions.h"
#include "walrus/cluster/metadata/metadata_size.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kSmallLimitBytes = 64 << 10;

class MetadataLimitTest : public TransactionalWorld {
protected:
    MetadataLimitTest() : TransactionalWorld(with_groups_in_metadata()) {
        make("a");
        make("b");
        world_.metadata_limit_bytes = kSmallLimitBytes;
        restart(world_.controller() % 3 + 1);
        EXPECT_TRUE(world_.run_until(
            [&] { return cluster::metadata_limit_bytes(data()) == kSmallLimitBytes; }));
    }

    const cluster::ClusterData& data() { return world_.member(world_.controller()).state().data(); }
    OffsetStore& store() { return world_[world_.controller()].offsets(); }
    Status await(const std::function<void(const StatusCallback&)>& request) {
        std::optional<Status> result;
        request([&](const Status& status) { result = status; });
        EXPECT_TRUE(world_.run_until([&] { return result.has_value(); }));
        return result.value();
    }
    Status commit(const std::string& group, const std::string& topic, std::size_t metadata_bytes) {
        const CommittedOffset offset{.offset = Offset{1},
                                     .metadata = std::string(metadata_bytes, 'm')};
        return await([&](const auto& done) { store().commit(group, {{topic, 0, offset}}, done); });
    }
    // Commits offsets of the groups "0", "1" and so on, until the limit rejects one.
    void fill() {
        Status status;
        for (int i = 0; i < 1'000 && status; ++i) status = commit(std::to_string(i), "a", 0);
        ASSERT_FALSE(status);
        EXPECT_EQ(status.error().code, Errc::kResourceExhausted);
        EXPECT_LE(cluster::metadata_bytes(data()), kSmallLimitBytes + 512);
    }
};

TEST_F(MetadataLimitTest, NewGroupsAreRejectedWhileUpdatesAndDeletionsWork) {
    ASSERT_NO_FATAL_FAILURE(fill());
    EXPECT_TRUE(commit("0", "a", 0));
    EXPECT_TRUE(commit("0", "a", 100));
    EXPECT_TRUE(commit("0", "b", 0));
    EXPECT_FALSE(commit("new", "a", 0));
    for (int i = 0; i < 10; ++i)
        ASSERT_TRUE(
            await([&](const auto& done) { store().forget_group(std::to_string(i), done); }));
    EXPECT_TRUE(commit("new", "a", 0));
}

TEST_F(MetadataLimitTest, UpdatesCannotGrowWithoutABound) {
    ASSERT_NO_FATAL_FAILURE(fill());
    Status status;
    for (int i = 0; i < 10 && status; ++i) status = commit(std::to_string(i), "a", 4'000);
    EXPECT_FALSE(status);
    EXPECT_LE(cluster::metadata_bytes(data()), kSmallLimitBytes + kSmallLimitBytes / 8);
    EXPECT_TRUE(commit("0", "a", 4'000));
}

TEST_F(MetadataLimitTest, TopicsAndGroupMetadataShareTheLimitAndADeletedTopicFreesItsOffsets) {
    ASSERT_NO_FATAL_FAILURE(fill());
    const Status created = world_.create(1, {"c"});
    ASSERT_FALSE(created);
    EXPECT_THAT(created.error().message, ::testing::HasSubstr("max_metadata_bytes"));
    const auto persist = [&](const auto& done) {
        store().keep_group("members", std::string(1'000, 'x'), done);
    };
    EXPECT_FALSE(await(persist));
    ASSERT_TRUE(world_.drop(1, "a"));
    ASSERT_TRUE(world_.run_until([&] { return data().group_index.size_bytes() == 0; }));
    EXPECT_TRUE(world_.create(1, {"c"}));
    EXPECT_TRUE(await(persist));
}

TEST_F(MetadataLimitTest, AnExistingTransactionalIdContinuesAtTheLimit) {
    const Transactor producer = init("old");
    ASSERT_NO_FATAL_FAILURE(fill());
    int group = 0;
    for (std::size_t bytes = 4'096; bytes > 0; bytes /= 2)  // The groups use up their reserve.
        while (commit(std::to_string(group), "a", bytes)) ++group;
    write(producer, "a", "record");
    EXPECT_EQ(end(producer, true), ErrorCode::kNone);
    EXPECT_EQ(committed("a"), Texts{"record"});
}

TEST_F(MetadataLimitTest, OldTransactionalIdsAreEvictedBeforeTheyReachTheLimit) {
    for (int i = 0; i < 200; ++i) init("id" + std::to_string(i));
    EXPECT_GT(coordinator().stats().evictions, 100U);
    EXPECT_TRUE(commit("g", "a", 0));
}

TEST_F(MetadataLimitTest, ASnapshotHasTheSameSize) {
    ASSERT_TRUE(commit("g", "a", 100));
    ASSERT_TRUE(commit("g", "a", 30));
    ASSERT_TRUE(commit("g", "b", 7));
    const std::string snapshot = world_.member(world_.controller()).state().snapshot();
    EXPECT_EQ(cluster::metadata_bytes(cluster::ClusterState::restore(as_bytes(snapshot))->data()),
              cluster::metadata_bytes(data()));
}

}  // namespace
}  // namespace walrus::broker
