#include "walrus/broker/groups/group_image.h"

#include <gtest/gtest.h>

#include "walrus/base/test_hex.h"

namespace walrus::broker {
namespace {

GroupImage sample_image() {
    return {.generation = 7,
            .protocol_type = "consumer",
            .protocol = "range",
            .leader = "m1",
            .members = {{.id = "m1",
                         .instance_id = "i",
                         .client_id = "c",
                         .client_host = "/h",
                         .session_timeout_ms = 10'000,
                         .rebalance_timeout_ms = 60'000,
                         .protocols = {{"range", "sub"}},
                         .assignment = "all"}}};
}

// walrus/spec/offset_store.md
TEST(GroupImage, Version1IsReadAsTheSpecificationSays) {
    const std::string bytes = from_hex(
        "01"
        "00000007"
        "0008636f6e73756d6572"
        "000572616e6765"
        "00026d31"
        "00000001"
        "00026d31"
        "000169"
        "000163"
        "00022f68"
        "00002710"
        "0000ea60"
        "00000001"
        "000572616e6765"
        "00000003737562"
        "00000003616c6c");
    EXPECT_EQ(decode_group_image(as_bytes(bytes)).value(), sample_image());
}

TEST(GroupImage, WhatIsWrittenIsRead) {
    EXPECT_EQ(decode_group_image(as_bytes(encode(sample_image()))).value(), sample_image());
    const GroupImage empty{.generation = 3, .protocol_type = "consumer"};
    EXPECT_EQ(decode_group_image(as_bytes(encode(empty))).value(), empty);
}

// --- error paths ---

TEST(GroupImage, EveryCutAndEveryByteTooManyIsCorruption) {
    const std::string whole = encode(sample_image());
    for (std::size_t size = 0; size < whole.size(); ++size)
        EXPECT_EQ(decode_group_image(as_bytes(whole).first(size)).error().code, Errc::kCorruption)
            << size;
    EXPECT_EQ(decode_group_image(as_bytes(whole + '\0')).error().code, Errc::kCorruption);
}

TEST(GroupImage, WhatACoordinatorCouldNotWorkWithIsCorruption) {
    GroupImage image = sample_image();
    image.leader = "nobody";
    EXPECT_EQ(decode_group_image(as_bytes(encode(image))).error().code, Errc::kCorruption);
    image = sample_image();
    image.protocol = "sticky";
    EXPECT_EQ(decode_group_image(as_bytes(encode(image))).error().code, Errc::kCorruption);
    image = sample_image();
    image.members[0].session_timeout_ms = 0;
    EXPECT_EQ(decode_group_image(as_bytes(encode(image))).error().code, Errc::kCorruption);
}

TEST(GroupImage, ANewerVersionIsNamed) {
    std::string other = encode(sample_image());
    other[0] = 3;
    EXPECT_EQ(decode_group_image(as_bytes(other)).error().code, Errc::kUnsupported);
}

}  // namespace
}  // namespace walrus::broker
