#include "walrus/records/producer_table.h"

#include <gtest/gtest.h>

#include "walrus/base/test_hex.h"

namespace walrus::records {
namespace {

using Verdict = ProducerTable::Verdict;

ProducerStamp stamp(std::uint32_t sequence, std::uint16_t epoch = 0) {
    return {.id = 7, .epoch = epoch, .first_sequence = sequence};
}

TEST(ProducerTable, AcceptsTheNextSequenceAndRecognisesTheLastFive) {
    ProducerTable table;
    for (std::uint32_t i = 0; i < 7; ++i) {
        ASSERT_EQ(table.check(stamp(2 * i), 2).verdict, Verdict::kNew);
        table.record(stamp(2 * i), 2, Offset{100 + 2 * i});
    }
    EXPECT_EQ(table.check(stamp(4), 2).verdict, Verdict::kDuplicate);
    EXPECT_EQ(table.check(stamp(4), 2).offset, Offset{104});
    EXPECT_EQ(table.check(stamp(12), 2).offset, Offset{112});
    EXPECT_EQ(table.check(stamp(2), 2).verdict, Verdict::kForgottenDuplicate);
    EXPECT_EQ(table.check(stamp(16), 2).verdict, Verdict::kOutOfOrder);
    EXPECT_EQ(table.check(stamp(12), 1).verdict, Verdict::kOutOfOrder) << "another batch";
}

TEST(ProducerTable, ANewEpochFencesTheOldOneAndStartsAtZero) {
    ProducerTable table;
    table.record(stamp(0), 1, Offset{0});
    EXPECT_EQ(table.check(stamp(1, 1), 1).verdict, Verdict::kOutOfOrder);
    EXPECT_EQ(table.check(stamp(0, 1), 1).verdict, Verdict::kNew);
    table.record(stamp(0, 1), 1, Offset{1});
    EXPECT_EQ(table.check(stamp(1, 0), 1).verdict, Verdict::kFenced);
    EXPECT_EQ(table.check(stamp(0, 1), 1).offset, Offset{1});
}

// Its topic was deleted and made again, or it was forgotten.
TEST(ProducerTable, AProducerThatIsNotKnownMayBeginAnywhere) {
    ProducerTable table;
    EXPECT_EQ(table.check(stamp(40), 2).verdict, Verdict::kUnknownProducer);
    table.record(stamp(40), 2, Offset{0});
    EXPECT_EQ(table.check(stamp(42), 1).verdict, Verdict::kNew);
    EXPECT_EQ(table.check(stamp(43), 1).verdict, Verdict::kOutOfOrder);
    EXPECT_EQ(table.check(stamp(40), 2).verdict, Verdict::kDuplicate);
}

// The first was refused; to call it a duplicate would lose it.
TEST(ProducerTable, AFirstBatchThatWasOvertakenIsNoDuplicate) {
    ProducerTable table;
    for (std::uint32_t i = 1; i < ProducerTable::kWindow; ++i) {
        table.record(stamp(i), 1, Offset{i});
        EXPECT_EQ(table.check(stamp(0), 1).verdict, Verdict::kOutOfOrder);
    }
}

TEST(ProducerTable, SequencesWrapAroundAtThirtyOneBits) {
    ProducerTable table;
    constexpr std::uint32_t kLast = (std::uint32_t{1} << 31) - 1;
    for (std::uint32_t i = 5; i > 0; --i) table.record(stamp(kLast + 1 - 2 * i), 2, Offset{5});
    EXPECT_EQ(table.check(stamp(0), 1).verdict, Verdict::kNew);
    EXPECT_EQ(table.check(stamp(kLast - 11), 1).verdict, Verdict::kForgottenDuplicate);
    EXPECT_EQ(table.check(stamp(kLast + 1), 1).verdict, Verdict::kOutOfOrder);
}

TEST(ProducerTable, OtherProducersNeverDisplaceAProducer) {
    ProducerTable table;
    for (std::uint64_t i = 0; i < 20'000; ++i) table.record({.id = 1 + i}, 1, Offset{i});
    EXPECT_EQ(table.check({.id = 1}, 1).verdict, Verdict::kDuplicate);
}

TEST(ProducerTable, AProducerTakesAtMostItsStatedSize) {
    ProducerTable table;
    const auto add = [&](ProducerId id) {
        for (std::uint32_t i = 0; i < 2 * ProducerTable::kWindow; ++i)
            table.record({id, ProducerStamp::kTransactional, i}, 1, Offset{i});
        table.expire(1, 1'000, Offset{100});
        return table.encode().size();
    };
    const std::size_t one_bytes = add(1);
    EXPECT_EQ(add(2) - one_bytes, ProducerTable::kEncodedProducerBytes);
}

TEST(ProducerTable, AProducerExpiresAfterItsLastCommittedBatch) {
    ProducerTable table;
    table.record(stamp(0), 1, Offset{0});
    table.expire(1'000, 100, Offset{0});
    table.expire(2'000, 100, Offset{0});
    ASSERT_EQ(table.check(stamp(0), 1).verdict, Verdict::kDuplicate) << "it is not committed";
    table.expire(3'000, 100, Offset{1});
    table.expire(3'099, 100, Offset{1});
    table.record(stamp(1), 1, Offset{1});
    table.expire(3'150, 100, Offset{2});
    table.expire(5, 100, Offset{2});  // The clock has gone back.
    table.expire(3'249, 100, Offset{2});
    ASSERT_EQ(table.check(stamp(1), 1).verdict, Verdict::kDuplicate);
    table.expire(3'250, 100, Offset{2});
    EXPECT_EQ(table, ProducerTable());
    EXPECT_EQ(table.check(stamp(2), 1).verdict, Verdict::kUnknownProducer);
}

TEST(ProducerTable, AProducerExpiresOnlyAfterTheMarkerOfItsTransaction) {
    ProducerTable table;
    table.record(stamp(0, ProducerStamp::kTransactional), 1, Offset{0});
    table.expire(1'000, 100, Offset{1});
    table.expire(2'000, 100, Offset{1});
    table.record(stamp(ProducerStamp::kAbortMarker, ProducerStamp::kTransactional), 1, Offset{1});
    table.expire(2'001, 100, Offset{2});
    EXPECT_EQ(table.producers().size(), 1U);
    table.expire(2'101, 100, Offset{2});
    EXPECT_TRUE(table.producers().empty());
    EXPECT_EQ(table.transactions().aborted.size(), 1U);
}

TEST(ProducerTable, AReplicaDropsTheOldBatchesOfAProducerThatStartsOver) {
    ProducerTable replica;
    for (std::uint32_t i = 0; i < 3; ++i) replica.record(stamp(i), 1, Offset{i});
    replica.record(stamp(0), 1, Offset{3});  // The leader has expired the producer.
    EXPECT_EQ(replica.check(stamp(0), 1).offset, Offset{3});
    EXPECT_EQ(replica.check(stamp(2), 1).verdict, Verdict::kOutOfOrder);
}

TEST(ProducerTable, CopyingTheExpiryMakesAReplicasTableEqualToTheLeaders) {
    ProducerTable leader;
    ProducerTable replica;
    for (std::uint64_t id = 1; id <= 5; ++id) {
        leader.expire(id * 60, 100, Offset{id});
        for (ProducerTable* table : {&leader, &replica}) table->record({.id = id}, 1, Offset{id});
    }
    ASSERT_EQ(leader.producers().size(), 3U);
    replica.copy_expiry(leader);
    EXPECT_EQ(replica, leader);
}

TEST(ProducerTable, OnlyIdleTimesNeedFormatVersion3) {
    ProducerTable table;
    table.record(stamp(0), 1, Offset{2});
    const std::string producer =
        "01000000 0700000000000000 0000 01000000 01000000 00000000 01000000 0200000000000000";
    EXPECT_EQ(table.encode(), from_hex("01" + producer));
    table.expire(0x1234, 100, Offset{3});
    EXPECT_EQ(table.encode(),
              from_hex("03" + producer + "3412000000000000 00000000 00000000 0000000000000000"));
    EXPECT_EQ(*ProducerTable::decode(as_bytes(table.encode())), table);
}

TEST(ProducerTable, SurvivesTheRoundTripAndRefusesOtherBytes) {
    ProducerTable table;
    table.record(stamp(0), 1, Offset{0});
    table.record({.id = 9, .epoch = 2, .first_sequence = 4}, 3, Offset{1});
    const std::string bytes = table.encode();
    EXPECT_EQ(*ProducerTable::decode(as_bytes(bytes)), table);
    EXPECT_FALSE(ProducerTable::decode(as_bytes(bytes).first(bytes.size() - 1)));
    EXPECT_FALSE(ProducerTable::decode(as_bytes("")));
}

}  // namespace
}  // namespace walrus::records
