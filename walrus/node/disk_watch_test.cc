#include "walrus/node/disk_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "walrus/base/log.h"

namespace walrus::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr std::uint64_t kMiB = 1 << 20;
const Status kRefused = Error{Errc::kNoSpace, "preallocate: next.tmp: No space left on device"};

class DiskWatchTest : public ::testing::Test {
protected:
    void SetUp() override {
        set_log_sink([this](LogLevel level, std::string_view message) {
            lines_.push_back(std::string(log_level_name(level)) + " " + std::string(message));
        });
    }
    void TearDown() override { set_log_sink({}); }

    // What was logged since the last call.
    std::vector<std::string> look(const Status& writing, std::uint64_t free_mib) {
        lines_.clear();
        watch_.look(writing, {free_mib * kMiB, 10'000 * kMiB});
        return lines_;
    }

    std::vector<std::string> lines_;
    DiskWatch watch_{"/data", 100 * kMiB};
};

TEST_F(DiskWatchTest, AFullDiskIsToldWhenItBeginsAndWhenItIsOver) {
    EXPECT_THAT(look({}, 5'000), IsEmpty());
    EXPECT_EQ(watch_.text(), "ok");
    EXPECT_THAT(look(kRefused, 3), ElementsAre(HasSubstr("error the disk is full")));
    for (int i = 0; i < 100; ++i) EXPECT_THAT(look(kRefused, 3), IsEmpty());
    EXPECT_EQ(watch_.state(), DiskState::kFull);
    EXPECT_THAT(watch_.text(), HasSubstr("3.0 MiB of 9.8 GiB free at /data"));
    EXPECT_THAT(watch_.text(), HasSubstr("No space left on device"));
    EXPECT_THAT(look({}, 5'000), ElementsAre(HasSubstr("info writes to the disk have resumed")));
    EXPECT_EQ(watch_.state(), DiskState::kRoom);
}

TEST_F(DiskWatchTest, ItWarnsBeforehandAndOnceHoweverTheDiskWavers) {
    EXPECT_THAT(look({}, 499), ElementsAre(HasSubstr("warn the disk is nearly full")));
    for (const std::uint64_t free_mib : {501, 499, 600, 400})
        EXPECT_THAT(look({}, free_mib), IsEmpty());
    EXPECT_THAT(look({}, 700), ElementsAre(HasSubstr("info the disk has enough free space")));
    EXPECT_THAT(look({}, 501), IsEmpty());
}

TEST_F(DiskWatchTest, AfterAFullDiskTheLittleThatIsFreeIsStillToldOf) {
    look(kRefused, 3);
    EXPECT_THAT(
        look({}, 200),
        ElementsAre(HasSubstr("warn writes to the disk have resumed; the disk is nearly full")));
    EXPECT_THAT(look({}, 200), IsEmpty());
}

TEST_F(DiskWatchTest, WhatIsNotKnownIsNotLow) {
    watch_.look({}, {});
    EXPECT_EQ(watch_.state(), DiskState::kRoom);
}

}  // namespace
}  // namespace walrus::node
