// The parts that need no server.  tests/objectstore has the tests of S3.
#include <gtest/gtest.h>

#include "walrus/objectstore/options.h"
#include "walrus/testing/sim_clock.h"
#include "walrus/testing/sim_env.h"

namespace walrus::objectstore {
namespace {

using Names = std::vector<std::string>;

TEST(Location, ABucketMayHaveAPrefix) {
    EXPECT_EQ(parse_location("s3://logs")->bucket, "logs");
    EXPECT_EQ(parse_location("s3://logs/")->path, "");
    EXPECT_EQ(parse_location("s3://logs/a b/c=1/")->path, "a b/c=1");
    EXPECT_EQ(parse_location("file:///mnt/x/")->path, "/mnt/x");
}

TEST(Location, AnythingElseIsRejected) {
    for (const char* url : {"", "logs", "s3://", "s3://host:9000/logs", "s3://logs//a",
                            "s3://logs/../a", "s3://logs/a\nb", "file://relative", "file:///",
                            "gs://logs", "https://logs.s3.amazonaws.com"})
        EXPECT_FALSE(parse_location(url)) << url;
}

TEST(Endpoint, TheDefaultPortIsNoPartOfTheHost) {
    EXPECT_EQ(parse_endpoint("https://s3.example:443/")->host, "s3.example");
    EXPECT_EQ(parse_endpoint("http://[::1]:443")->host, "[::1]:443");
    EXPECT_EQ(parse_endpoint("http://s3.example/storage/v1/")->path, "/storage/v1");
}

TEST(Endpoint, AnErrorDoesNotRepeatAPassword) {
    const auto endpoint = parse_endpoint("https://key:hunter2@s3.example");
    ASSERT_FALSE(endpoint);
    EXPECT_EQ(endpoint.error().message.find("hunter2"), std::string::npos);
    EXPECT_FALSE(parse_endpoint("s3.example:9000"));
}

class FileStoreTest : public ::testing::Test {
protected:
    std::unique_ptr<ObjectStore> open_on(env::Env& disk) {
        return *open({.url = "file:///bucket"}, disk, clock_, random_);
    }

    testing::SimEnv disk_;
    testing::SimClock clock_;
    SeededRandom random_{1};
    std::unique_ptr<ObjectStore> store_ = open_on(disk_);
};

TEST_F(FileStoreTest, AnObjectSurvivesAPowerFailure) {
    ASSERT_TRUE(store_->put("objects/a", "0123456789"));
    ASSERT_TRUE(store_->put_if_absent("claims/a", "mine"));
    const auto survivor = disk_.after_crash({.kind = testing::CrashKind::kPower});
    EXPECT_EQ(open_on(*survivor)->get("objects/a", ByteRange{2, 3}).value(), "234");
    EXPECT_EQ(open_on(*survivor)->get("claims/a", {}).value(), "mine");
}

TEST_F(FileStoreTest, MissingAndShortObjectsHaveTheirOwnErrors) {
    ASSERT_TRUE(store_->put("objects/a", "0123"));
    EXPECT_EQ(store_->get("objects/b", {}).error().code, Errc::kNotFound);
    EXPECT_EQ(store_->get("objects/a", ByteRange{2, 3}).error().code, Errc::kCorruption);
    EXPECT_EQ(store_->put_if_absent("objects/a", "x").error().code, Errc::kAlreadyExists);
}

TEST_F(FileStoreTest, AConditionalWriteLeavesAWholeObjectOrNone) {
    for (std::uint64_t operations = 0;; ++operations) {
        testing::SimEnv disk;
        disk.cut_after(operations);
        const Status written = open_on(disk)->put_if_absent("objects/a", "0123456789");
        const auto survivor = disk.after_crash({.kind = testing::CrashKind::kKill});
        EXPECT_EQ(open_on(*survivor)->get("objects/a", {}).value_or("0123456789"), "0123456789");
        if (written) break;
    }
}

TEST_F(FileStoreTest, AListingContinuesAfterAName) {
    EXPECT_EQ(list_all(*store_, "objects").value(), Names());
    for (const char* key : {"objects/c", "objects/a", "objects/b", "other/d"})
        ASSERT_TRUE(store_->put(key, "x"));
    EXPECT_EQ(store_->list("objects", "a")->names, (Names{"b", "c"}));
    ASSERT_TRUE(remove_all(*store_, {"objects/b", "objects/never"}));
    EXPECT_EQ(list_all(*store_, "objects").value(), (Names{"a", "c"}));
}

TEST_F(FileStoreTest, AProbeLeavesNothingBehind) {
    EXPECT_EQ(probe(*store_, "p").value(), "");
    EXPECT_EQ(list_all(*store_, "probes").value(), Names());
}

}  // namespace
}  // namespace walrus::objectstore
