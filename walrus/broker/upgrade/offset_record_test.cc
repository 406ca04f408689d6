#include "walrus/broker/upgrade/offset_record.h"

#include <gtest/gtest.h>

#include "walrus/base/test_hex.h"
#include "walrus/broker/partition/end_reader.h"
#include "walrus/broker/upgrade/group_offsets.h"

namespace walrus::broker {
namespace {

OffsetCommit offset_at(std::string topic, std::int32_t partition, std::uint64_t offset) {
    return {std::move(topic), partition, {.offset = Offset{offset}}};
}

OffsetRecord record_of_hex(std::string_view digits) {
    return decode_offset_record(as_bytes(from_hex(digits))).value();
}

// walrus/spec/offset_store.md
constexpr std::string_view kGolden =
    "0101"
    "00026731"
    "00000001"
    "000174"
    "00000003"
    "0000000000000102"
    "00000007"
    "0000018bcfe56800"
    "00026d65";

TEST(OffsetRecord, ForgettingHasTheBytesOfTheSpecification) {
    EXPECT_EQ(record_of_hex("010200016700000000").kind, OffsetRecordKind::kForgetGroup);
    EXPECT_EQ(record_of_hex("010300017400000000").kind, OffsetRecordKind::kForgetTopic);
}

TEST(OffsetRecord, WhatCameLaterHasTheSecondVersion) {
    EXPECT_EQ(record_of_hex("0204000167 00000000 000000026162").image, "ab");
    const OffsetRecord record = record_of_hex(
        "0205000167 00000001 000174 00000003 0000000000000000 ffffffff 0000000000000000 0000 "
        "00000000");
    EXPECT_EQ(record.kind, OffsetRecordKind::kForgetOffsets);
    EXPECT_EQ(record.offsets.at(0).partition, 3);
}

TEST(OffsetRecord, ACommitHasTheBytesOfTheSpecification) {
    const auto read = decode_offset_record(as_bytes(from_hex(kGolden)));
    ASSERT_TRUE(read) << read.error().to_string();
    EXPECT_EQ(read->kind, OffsetRecordKind::kCommit);
    EXPECT_EQ(read->name, "g1");
    ASSERT_EQ(read->offsets.size(), 1u);
    EXPECT_EQ(read->offsets[0].topic, "t");
    EXPECT_EQ(read->offsets[0].partition, 3);
    EXPECT_EQ(read->offsets[0].committed.offset, Offset{258});
    EXPECT_EQ(read->offsets[0].committed.leader_epoch, 7);
    EXPECT_EQ(read->offsets[0].committed.metadata, "me");
    EXPECT_EQ(read->offsets[0].committed.commit_time_ms, 1'700'000'000'000u);
}

TEST(OffsetRecord, AClientsNegativeOffsetIsReadAsItWasWritten) {
    const std::string digits = std::string(kGolden).replace(34, 16, "fffffffffffffffe");
    EXPECT_EQ(client_offset(record_of_hex(digits).offsets.at(0).committed.offset), -2);
}

TEST(CommittedOffset, TheBeginningHasEverythingBeforeItAndTheEndNothing) {
    const PartitionEnd info{.log_start = Offset{5}, .high_watermark = Offset{20}};
    EXPECT_EQ(lag(Offset{12}, info), 8u);
    EXPECT_EQ(lag(Offset{25}, info), 0u);
    EXPECT_EQ(lag(Offset{static_cast<std::uint64_t>(-2)}, info), 15u);
    EXPECT_EQ(lag(Offset{static_cast<std::uint64_t>(-1)}, info), 0u);
}

// --- error paths ---

TEST(OffsetRecord, EveryCutAndEveryByteTooManyIsCorruption) {
    const std::string whole = from_hex(kGolden);
    for (std::size_t size = 0; size < whole.size(); ++size)
        EXPECT_EQ(decode_offset_record(as_bytes(whole).first(size)).error().code, Errc::kCorruption)
            << size;
    EXPECT_EQ(decode_offset_record(as_bytes(whole + '\0')).error().code, Errc::kCorruption);
}

TEST(OffsetRecord, ANewerVersionIsNamed) {
    std::string other = from_hex(kGolden);
    other[0] = 3;
    const auto read = decode_offset_record(as_bytes(other));
    EXPECT_EQ(read.error().code, Errc::kUnsupported);
    EXPECT_NE(read.error().message.find("version 3"), std::string::npos);
}

TEST(OffsetRecord, UnknownKindsAndNegativeNumbersAreCorruption) {
    const auto damaged = [](std::size_t position, char value) {
        std::string bytes = from_hex(kGolden);
        bytes[position] = value;
        return decode_offset_record(as_bytes(bytes));
    };
    EXPECT_EQ(damaged(1, 4).error().code, Errc::kCorruption);    // A kind.
    EXPECT_EQ(damaged(1, 2).error().code, Errc::kCorruption);    // Forgetting with offsets.
    EXPECT_EQ(damaged(13, -1).error().code, Errc::kCorruption);  // Its partition.
    EXPECT_EQ(damaged(29, -1).error().code, Errc::kCorruption);  // Its time.
    EXPECT_TRUE(damaged(25, -1)) << "an epoch may be -1: not known";
}

// --- what the records say together ---

TEST(GroupOffsets, AnImageStaysUntilItIsReplacedOrItsGroupForgotten) {
    GroupOffsets offsets;
    offsets.apply({.kind = OffsetRecordKind::kImage, .name = "g", .image = "one"});
    offsets.apply({.kind = OffsetRecordKind::kImage, .name = "h", .image = "other"});
    offsets.apply({.kind = OffsetRecordKind::kImage, .name = "g", .image = "two"});
    EXPECT_EQ(offsets.images.at("g"), "two");
    offsets.apply({.kind = OffsetRecordKind::kForgetGroup, .name = "g"});
    offsets.apply({.kind = OffsetRecordKind::kImage, .name = "h"});
    EXPECT_TRUE(offsets.images.empty());
}

TEST(GroupOffsets, SomeOffsetsOfAGroupAreForgotten) {
    GroupOffsets offsets;
    offsets.apply({.name = "g", .offsets = {offset_at("t", 0, 1), offset_at("t", 1, 2)}});
    offsets.apply({.kind = OffsetRecordKind::kForgetOffsets,
                   .name = "g",
                   .offsets = {{.topic = "t", .partition = 0}, {.topic = "x", .partition = 0}}});
    EXPECT_FALSE(offsets.groups.at("g").contains({"t", 0}));
    offsets.apply({.kind = OffsetRecordKind::kForgetOffsets,
                   .name = "g",
                   .offsets = {{.topic = "t", .partition = 1}}});
    EXPECT_FALSE(offsets.groups.contains("g"));
}

TEST(GroupOffsets, TheLastCommitOfAPartitionCounts) {
    GroupOffsets offsets;
    offsets.apply({.name = "g", .offsets = {offset_at("t", 0, 5), offset_at("t", 1, 6)}});
    offsets.apply({.name = "g", .offsets = {offset_at("t", 0, 2)}});
    EXPECT_EQ(offsets.groups.at("g").at({"t", 0}).offset, Offset{2});
    EXPECT_EQ(offsets.groups.at("g").at({"t", 1}).offset, Offset{6});
}

TEST(GroupOffsets, AForgottenTopicIsGoneFromEveryGroup) {
    GroupOffsets offsets;
    offsets.apply({.name = "g",
                   .offsets = {offset_at("t", 0, 5), offset_at("t", 7, 5), offset_at("ta", 0, 6)}});
    offsets.apply({.name = "h", .offsets = {offset_at("t", 0, 5)}});
    offsets.apply({.kind = OffsetRecordKind::kForgetTopic, .name = "t"});
    EXPECT_EQ(offsets.groups.size(), 1u);
    EXPECT_EQ(offsets.groups.at("g").size(), 1u);
    EXPECT_TRUE(offsets.groups.at("g").contains({"ta", 0}));
}

}  // namespace
}  // namespace walrus::broker
