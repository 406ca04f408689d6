// Whether stopped nodes hold the same, as walrus-replicas tells it.
#include "walrus/cluster/store/copies.h"

#include <gtest/gtest.h>

#include "walrus/cluster/store/test_store.h"
#include "walrus/testing/seed.h"
#include "walrus/testing/sim_clock.h"
#include "walrus/testing/sim_env.h"

namespace walrus::replica_store {
namespace {

class CopiesTest : public ::testing::Test {
protected:
    // What a node holds that wrote this and stopped.
    NodeCopies node(cluster::NodeId id, const std::vector<std::string>& batches) {
        testing::SimEnv env;
        Options options = inline_options(env, clock_, random_);
        options.node = id;
        auto store = ReplicaStore::open(options);
        EXPECT_TRUE(store) << store.error().to_string();
        WriteMaker maker(kKey);
        for (const std::string& data : batches) (*store)->write(maker.store({batch(data)}));
        EXPECT_TRUE((*store)->close());
        store->reset();
        options.cluster = 0;  // Those of the store.
        options.node = cluster::kNobody;
        auto copies = read_copies(options);
        EXPECT_TRUE(copies) << copies.error().to_string();
        EXPECT_EQ(copies->identity.node, id);
        return *std::move(copies);
    }
    std::vector<CopyPair> compare(std::vector<NodeCopies> nodes) { return compare_copies(nodes); }

    testing::SimClock clock_;
    SeededRandom random_{testing::test_seed()};
};

TEST_F(CopiesTest, CopiesThatAreBehindAgree) {
    const auto pairs = compare({node(1, {"a", "b"}), node(2, {"a", "b", "c"}), node(3, {})});
    ASSERT_EQ(pairs.size(), 1u) << "who holds nothing is not compared";
    EXPECT_TRUE(pairs[0].agree());
    EXPECT_EQ(pairs[0].key, kKey);
    EXPECT_EQ(pairs[0].first, 2u);
    EXPECT_EQ(pairs[0].second, 1u);
    EXPECT_EQ(pairs[0].same_length, 2u);
}

TEST_F(CopiesTest, CopiesWithOneOtherByteDiffer) {
    const auto pairs = compare({node(1, {"a", "b", "c"}), node(2, {"a", "x", "c"})});
    ASSERT_EQ(pairs.size(), 1u);
    EXPECT_FALSE(pairs[0].agree());
    EXPECT_EQ(pairs[0].same_length, 1u);
    EXPECT_EQ(pairs[0].second_length, 3u);
}

TEST_F(CopiesTest, NothingIsMadeWhereNoStoreIs) {
    testing::SimEnv env;
    const auto copies = read_copies(inline_options(env, clock_, random_));
    ASSERT_FALSE(copies);
    EXPECT_EQ(copies.error().code, Errc::kNotFound);
}

}  // namespace
}  // namespace walrus::replica_store
