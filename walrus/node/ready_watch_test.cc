#include "walrus/node/ready_watch.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/log.h"

namespace walrus::node {
namespace {

class ReadyWatchTest : public ::testing::Test {
protected:
    ReadyWatchTest() {
        set_log_sink([this](LogLevel level, std::string_view message) {
            lines_.push_back(std::string(log_level_name(level)) + " " + std::string(message));
        });
    }
    ~ReadyWatchTest() override { set_log_sink({}); }

    void look(const std::string& reason, int times) {
        for (int i = 0; i < times; ++i) watch_.look(reason);
    }

    ReadyWatch watch_;
    std::vector<std::string> lines_;
};

using Lines = std::vector<std::string>;

TEST_F(ReadyWatchTest, WhatLastsIsToldOnceAndItsEndToo) {
    look("", 3);
    EXPECT_EQ(lines_, Lines{});
    look("no controller", 20);
    EXPECT_EQ(watch_.reason(), "no controller");
    look("", 20);
    EXPECT_EQ(watch_.reason(), "");
    EXPECT_EQ(lines_, (Lines{"warn the broker is not ready: no controller",
                             "info the broker is ready again"}));
}

TEST_F(ReadyWatchTest, ANewReasonIsTold) {
    look("no controller", 2);
    look("being registered", 2);
    EXPECT_EQ(lines_, (Lines{"warn the broker is not ready: no controller",
                             "warn the broker is not ready: being registered"}));
}

TEST_F(ReadyWatchTest, WhatIsGoneAtTheNextLookIsNotTold) {
    for (int i = 0; i < 10; ++i) {
        look("no controller", 1);
        look("", 1);
    }
    EXPECT_EQ(lines_, Lines{});
}

}  // namespace
}  // namespace walrus::node
