// The bytes of a checkpoint, what of it is believed, and how it takes the place of the last one.
#include "walrus/cluster/store/checkpoint.h"

#include <gtest/gtest.h>

#include <cstdio>

#include "walrus/testing/sim_env.h"

namespace walrus::replica_store {
namespace {

using testing::SimEnv;
using testing::SimOperation;

const std::string kDirectory = "node/replicas";
const std::string kPath = "node/replicas/checkpoint";
constexpr Identity kIdentity{1, 2, 3};

std::string hex(std::string_view bytes) {
    std::string text;
    for (const char c : bytes) {
        char digits[3];
        std::snprintf(digits, sizeof digits, "%02x", static_cast<unsigned char>(c));
        text += digits;
    }
    return text;
}

SavedCopy copy_of_segment(std::uint64_t segment) {
    SavedCopy copy;
    copy.stream = {{7, segment}, 0xAB};
    copy.upto = Offset{12};
    copy.promised = cluster::Epoch{5};
    copy.trusted = {.length = 2, .bytes = 300, .chain = cluster::ChainHash{9}};
    copy.producers = cluster::ProducerTable().encode();
    copy.tail = {{.records = 4,
                  .producer = {.id = 1, .epoch = 2, .first_sequence = 3},
                  .end = {.length = 6, .bytes = 400, .chain = cluster::ChainHash{10}}}};
    copy.index.add({}, Offset{1}, 1'000);
    copy.index.add({.length = 2, .bytes = 300}, Offset{4}, 900);
    copy.index.add({.length = 5, .bytes = 70'000}, Offset{9}, 800);
    copy.index.cut(6, Offset{11});
    return copy;
}

Checkpoint checkpoint_of(std::uint64_t copies) {
    Checkpoint checkpoint{.identity = kIdentity};
    for (std::uint64_t i = 1; i <= copies; ++i)
        checkpoint.entries.push_back(
            std::make_shared<const std::string>(encode(copy_of_segment(i))));
    return checkpoint;
}

SavedCopies read(env::Env& env, const Identity& identity = kIdentity) {
    auto saved = read_checkpoint(env, kDirectory, identity);
    EXPECT_TRUE(saved) << saved.error().to_string();
    return saved ? *std::move(saved) : SavedCopies{};
}

class CheckpointTest : public ::testing::Test {
protected:
    CheckpointTest() { EXPECT_TRUE(env_.create_dirs(kDirectory)); }

    void write(std::uint64_t copies) {
        ASSERT_TRUE(write_checkpoint(env_, kDirectory, checkpoint_of(copies)));
    }

    SimEnv env_;
};

TEST_F(CheckpointTest, HasItsGoldenBytes) {
    write(1);
    const auto bytes = env_.read_file(kPath);
    ASSERT_TRUE(bytes);
    EXPECT_EQ(hex(as_text(*bytes)),
              "57414c52434f5059"  // "WALRCOPY"
              "c75472f5"
              "01000000"
              "0100000000000000"
              "0200000000000000"
              "0300000000000000"
              "01000000"
              "8b000000"
              "b83fe332"
              "0700000000000000"
              "0100000000000000"
              "ab00000000000000"
              "0c00000000000000"  // Up to.
              "0500000000000000"  // Promised.
              "0200000000000000"  // Trusted.
              "2c01000000000000"
              "0900000000000000"
              "05000000"  // Producers.
              "0100000000"
              "10000000"  // Index.
              "02"
              "000001d00f"
              "05f0a204088f03"
              "01"
              "0b06"
              "01000000"  // Tail.
              "04000000"
              "0100000000000000"
              "0200"
              "03000000"
              "0600000000000000"
              "9001000000000000"
              "0a00000000000000");
}

TEST_F(CheckpointTest, WhatWasWrittenIsRead) {
    EXPECT_TRUE(read(env_).copies.empty());
    EXPECT_EQ(read(env_).fault, "");
    write(3);
    write(2);
    const SavedCopies saved = read(env_);
    EXPECT_EQ(saved.fault, "");
    ASSERT_EQ(saved.copies.size(), 2U);
    for (std::uint64_t segment : {1, 2}) {
        const SavedCopy copy = copy_of_segment(segment);
        EXPECT_EQ(saved.copies.at(copy.stream).copy, copy);
        EXPECT_EQ(*saved.copies.at(copy.stream).bytes, encode(copy));
    }
}

TEST_F(CheckpointTest, NothingBehindDamageIsBelieved) {
    write(3);
    const std::uint64_t size = env_.read_file(kPath)->size();
    const std::uint64_t entry = encode(copy_of_segment(1)).size();
    const std::uint64_t head = size - 3 * entry;
    for (std::uint64_t byte = 0; byte < size; ++byte) {
        env_.flip_bit(kPath, byte * 8 + byte % 8);
        const SavedCopies saved = read(env_);
        EXPECT_NE(saved.fault, "") << byte;
        EXPECT_EQ(saved.copies.size(), byte < head ? 0 : (byte - head) / entry) << byte;
        env_.flip_bit(kPath, byte * 8 + byte % 8);
    }
    const std::vector<std::byte> whole = *env_.read_file(kPath);
    for (std::uint64_t kept = 0; kept < size; ++kept) {
        env_.write_file(kPath, Bytes(whole).first(kept));
        EXPECT_NE(read(env_).fault, "") << kept;
    }
}

TEST_F(CheckpointTest, AnotherDisksIsNotBelieved) {
    write(1);
    for (const Identity& other : {Identity{9, 2, 3}, Identity{1, 9, 3}, Identity{1, 2, 9}}) {
        EXPECT_TRUE(read(env_, other).copies.empty());
        EXPECT_EQ(read(env_, other).fault, "it belongs to another disk");
    }
}

// Whatever happens on the way, the last one is there, whole, or the new one.
TEST_F(CheckpointTest, IsReplacedAsAWholeOrNotAtAll) {
    write(1);
    const std::uint64_t before = env_.operation_count();
    write(2);
    const std::uint64_t operations = env_.operation_count() - before;
    EXPECT_GE(operations, 5U);
    for (std::uint64_t n = 0; n < operations; ++n) {
        for (const auto unsynced :
             {testing::Unsynced::kKeep, testing::Unsynced::kDrop, testing::Unsynced::kTorn512}) {
            SimEnv env;
            ASSERT_TRUE(env.create_dirs(kDirectory));
            ASSERT_TRUE(write_checkpoint(env, kDirectory, checkpoint_of(1)));
            env.cut_after(env.operation_count() + n);
            EXPECT_FALSE(write_checkpoint(env, kDirectory, checkpoint_of(2))) << n;
            const auto after = env.after_crash({testing::CrashKind::kPower, unsynced, n});
            const SavedCopies saved = read(*after);
            EXPECT_EQ(saved.fault, "") << n;
            EXPECT_TRUE(saved.copies.size() == 1 || saved.copies.size() == 2) << n;
        }
    }
}

TEST_F(CheckpointTest, ARefusedWriteLeavesTheLastOneAndNoRemains) {
    using Kind = SimOperation::Kind;
    for (const Errc code : {Errc::kIo, Errc::kNoSpace}) {
        for (const Kind kind : {Kind::kCreate, Kind::kWrite, Kind::kSync, Kind::kRename}) {
            write(1);
            env_.fail_when(testing::fault_on(kind, "checkpoint"), code);
            const Status refused = write_checkpoint(env_, kDirectory, checkpoint_of(2));
            ASSERT_FALSE(refused);
            EXPECT_EQ(refused.error().code, code);
            env_.clear_faults();
            EXPECT_EQ(read(env_).copies.size(), 1U);
            EXPECT_FALSE(env_.exists(kPath + ".new"));
        }
    }
}

TEST_F(CheckpointTest, ATornWriteIsNotSeen) {
    write(1);
    env_.short_write(env_.operation_count() + 3);  // Behind a removal and a creation.
    EXPECT_FALSE(write_checkpoint(env_, kDirectory, checkpoint_of(2)));
    EXPECT_EQ(read(env_).copies.size(), 1U);
    write(2);
    EXPECT_EQ(read(env_).copies.size(), 2U);
}

TEST(StreamName, NamesOneStreamEach) {
    EXPECT_EQ(topic_name({.key = {7, 12}}), "7.12");
    EXPECT_EQ(topic_name({{7, 12}, 0xAB}), "7.12.00000000000000ab");
    for (const StreamName& stream : {StreamName{{7, 12}, 0}, StreamName{{7, 12}, ~0ULL}})
        EXPECT_EQ(parse_topic_name(topic_name(stream)), stream);
    for (const char* wrong : {"", "7", "7.", "7.1.", "07.1", "7.1x", "7.1.ab", "7.1 ", "x.1",
                              "7.1.0000000000000000", "7.1.00000000000000ab.1"})
        EXPECT_FALSE(parse_topic_name(wrong)) << wrong;
}

}  // namespace
}  // namespace walrus::replica_store
