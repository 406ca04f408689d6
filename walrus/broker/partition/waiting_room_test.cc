#include "walrus/broker/partition/waiting_room.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace walrus::broker {
namespace {

class WaitingRoomTest : public ::testing::Test {
protected:
    struct Guest final : WaitingRoom::Guest {
        Guest(std::string& calls, char name) : calls_(calls), name_(name) {}
        void on_room() override { calls_ += name_; }

    private:
        std::string& calls_;
        const char name_;
    };

    // Who was called since the last look.
    std::string called() { return std::exchange(calls_, {}); }

    std::string calls_;
    WaitingRoom room_{100};
    Guest a_{calls_, 'a'};
    Guest b_{calls_, 'b'};
    Guest c_{calls_, 'c'};
};

TEST_F(WaitingRoomTest, AsLongAsThereIsRoomNobodyWaits) {
    EXPECT_TRUE(room_.enter(a_));
    room_.add(99);
    EXPECT_TRUE(room_.enter(b_));
    room_.add(500);  // What was begun is taken, however large.
    EXPECT_FALSE(room_.enter(a_));
    EXPECT_EQ(called(), "");
}

TEST_F(WaitingRoomTest, WhoWaitsIsCalledInTheOrderOfComing) {
    room_.add(300);
    for (Guest* guest : {&a_, &b_, &c_, &a_}) EXPECT_FALSE(room_.enter(*guest));
    room_.remove(150);
    EXPECT_EQ(called(), "") << "there is no room yet";
    room_.remove(100);
    EXPECT_EQ(called(), "a");
    EXPECT_FALSE(room_.enter(c_)) << "it is not his turn";
    EXPECT_TRUE(room_.enter(a_));
    EXPECT_FALSE(room_.enter(a_)) << "one, and then the others";
    room_.remove(10);
    EXPECT_EQ(called(), "b");
    room_.remove(10);
    EXPECT_EQ(called(), "c");
    room_.remove(10);
    EXPECT_EQ(called(), "a");
}

TEST_F(WaitingRoomTest, WhoWasCalledAndFindsItFullKeepsHisPlace) {
    room_.add(200);
    EXPECT_FALSE(room_.enter(a_));
    EXPECT_FALSE(room_.enter(b_));
    room_.remove(150);
    room_.add(150);
    EXPECT_FALSE(room_.enter(a_));
    room_.remove(150);
    EXPECT_EQ(called(), "aa");
}

TEST_F(WaitingRoomTest, WhoDoesNotComeHoldsNobodyUp) {
    room_.add(200);
    for (Guest* guest : {&a_, &b_, &c_}) EXPECT_FALSE(room_.enter(*guest));
    room_.remove(150);
    EXPECT_EQ(called(), "a");
    room_.remove(50);
    EXPECT_EQ(called(), "bc");
    EXPECT_TRUE(room_.enter(c_));
    EXPECT_TRUE(room_.enter(b_));
}

TEST_F(WaitingRoomTest, WhoHasLeftIsNotCalled) {
    room_.add(200);
    EXPECT_FALSE(room_.enter(a_));
    EXPECT_FALSE(room_.enter(b_));
    room_.forget(a_);
    room_.remove(150);
    EXPECT_EQ(called(), "b");
    room_.forget(b_);
    room_.remove(50);
    EXPECT_EQ(called(), "");
}

}  // namespace
}  // namespace walrus::broker
