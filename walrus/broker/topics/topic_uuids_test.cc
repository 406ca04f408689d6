#include "walrus/broker/topics/topic_uuids.h"

#include <gtest/gtest.h>

namespace walrus::broker {
namespace {

TEST(TopicUuids, ATopicIsFoundByItsIdInItsOwnClusterOnly) {
    const TopicUuids ids("LMuqj6xpQfKyHPvWmJx8Ng");
    const TopicUuid uuid = ids.uuid_of(70'000);
    EXPECT_EQ(ids.number_of(uuid), 70'000U);
    EXPECT_EQ(TopicUuids("LMuqj6xpQfKyHPvWmJx8Ng").uuid_of(70'000), uuid);
    EXPECT_EQ(TopicUuids("another").number_of(uuid), 0U);
    EXPECT_EQ(ids.number_of(TopicUuid{}), 0U);
    EXPECT_EQ(TopicUuids().number_of(uuid), 0U);
}

// 62 of 64 is '-' in the letters that Kafka writes ids with.
TEST(TopicUuids, NoIdLooksLikeAnOption) {
    for (int i = 0; i < 1000; ++i) {
        const TopicUuid uuid = TopicUuids("cluster " + std::to_string(i)).uuid_of(1);
        EXPECT_NE(std::to_integer<int>(uuid.front()) >> 2, 62) << i;
        EXPECT_NE(uuid, TopicUuid{}) << i;
    }
}

// Clients keep ids over a restart of the servers.
TEST(TopicUuids, IdsStayTheSameForEver) {
    const TopicUuid uuid = TopicUuids("a").uuid_of(258);
    const TopicUuid expected = {std::byte{0x2f}, std::byte{0x63}, std::byte{0xdc}, std::byte{0x4c},
                                std::byte{0x86}, std::byte{0x01}, std::byte{0xec}, std::byte{0x8d},
                                std::byte{0},    std::byte{0},    std::byte{0},    std::byte{0},
                                std::byte{0},    std::byte{0},    std::byte{1},    std::byte{2}};
    EXPECT_EQ(uuid, expected);
}

}  // namespace
}  // namespace walrus::broker
