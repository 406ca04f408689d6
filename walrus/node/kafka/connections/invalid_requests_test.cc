#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "walrus/base/big_endian.h"
#include "walrus/base/log.h"
#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class InvalidRequestsTest : public ::testing::Test, protected KafkaFixture {
protected:
    InvalidRequestsTest() {
        set_log_sink([this](LogLevel, std::string_view line) { lines_.emplace_back(line); });
    }
    ~InvalidRequestsTest() override { set_log_sink({}); }

    // Opens a connection whose first four bytes are `start`.
    void connect_with(const std::string& peer, std::string_view start) {
        service->make_handler(peer)->on_bad_length(load_be<std::uint32_t>(as_bytes(start).data()));
    }

    std::vector<std::string> lines_;
};

TEST_F(InvalidRequestsTest, HttpIsNamedOnceForEachHost) {
    for (const char* start : {"GET ", "HEAD", "POST"})
        for (const char* peer : {"10.0.0.7:1", "10.0.0.7:2", "10.0.0.8:1"})
            connect_with(peer, start);
    EXPECT_THAT(lines_, ElementsAre(HasSubstr("is HTTP"), HasSubstr("is HTTP")));
}

TEST_F(InvalidRequestsTest, GarbageOfAnyLengthIsLoggedOnce) {
    for (const char* start : {"abcd", "SSH-", "zzzz"}) connect_with("10.0.0.7:1", start);
    EXPECT_THAT(lines_, ElementsAre(HasSubstr("exceeds max_request_bytes")));
}

TEST_F(InvalidRequestsTest, UnknownApisAreLoggedOnce) {
    for (const char key : {'a', 'b', 'c'}) {
        const std::string frame = std::string(2, key) + std::string(8, '\0');
        EXPECT_TRUE(closed(send(as_bytes(frame))));
    }
    EXPECT_THAT(lines_, ElementsAre(HasSubstr("is not supported")));
}

}  // namespace
}  // namespace walrus::node::kafka
