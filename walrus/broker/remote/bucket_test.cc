#include "walrus/broker/remote/bucket.h"

#include <gtest/gtest.h>

#include "walrus/testing/memory_object_store.h"

namespace walrus::broker {
namespace {

class BucketClaimTest : public ::testing::Test {
protected:
    using Store = walrus::testing::MemoryObjectStore;

    // Makes one request fail.  The next request has the number 1.
    void fail_request(int number) {
        store_.fault_of = [number](const std::string&) mutable {
            return --number == 0 ? Store::Fault::kRejected : Store::Fault::kNone;
        };
    }

    Store::Objects objects_;
    Store store_{objects_};
};

TEST_F(BucketClaimTest, TheFirstClaimHoldsWithoutConditionalWrites) {
    store_.rejects_conditional_writes = true;
    ASSERT_TRUE(claim_generation(store_, {1, 7}));
    EXPECT_EQ(claim_generation(store_, {1, 8}).error().code, Errc::kInvalidArgument);
    fail_request(1);
    EXPECT_FALSE(claim_generation(store_, {1, 8}));
    EXPECT_TRUE(check_ownership(store_, {1, 7}));
}

TEST_F(BucketClaimTest, AFailedConditionalWriteIsNotRepeatedWithoutItsCondition) {
    fail_request(2);
    EXPECT_FALSE(claim_generation(store_, {1, 7}));
    EXPECT_TRUE(objects_.empty());
}

}  // namespace
}  // namespace walrus::broker
