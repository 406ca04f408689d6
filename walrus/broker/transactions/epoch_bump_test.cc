// The rules of transaction.version 2 (KIP-890).  The broker simulation runs them under faults.
#include <gtest/gtest.h>

#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {
namespace {

Transactor at_epoch(int epoch, std::int64_t producer = 7) {
    return {"p", producer, static_cast<std::int16_t>(epoch)};
}

Transaction open_at_epoch(std::uint16_t epoch) {
    return {.producer = 7, .epoch = epoch, .state = TransactionState::kOngoing, .partitions = {1}};
}

TEST(EpochBumpTest, ARetrySucceedsButADelayedEndTxnCannotEndTheNextTransaction) {
    Transaction transaction = open_at_epoch(3);
    EXPECT_EQ(transaction.end_epoch(at_epoch(3), true), ErrorCode::kNone);
    transaction.finish(0);
    EXPECT_EQ(transaction.end_epoch(at_epoch(3), true), ErrorCode::kNone);
    EXPECT_EQ(transaction.end_epoch(at_epoch(3), false), ErrorCode::kInvalidTxnState);
    EXPECT_EQ(transaction.add(at_epoch(4), {.partitions = {1}}, 0), ErrorCode::kNone);
    EXPECT_EQ(transaction.end_epoch(at_epoch(3), true), ErrorCode::kProducerFenced);
    EXPECT_EQ(transaction.state, TransactionState::kOngoing);
    EXPECT_FALSE(transaction.accepts_batch(1, 3));
}

TEST(EpochBumpTest, AProducerAbortsAfterATimeoutAndContinues) {
    Transaction transaction = open_at_epoch(3);
    transaction.time_out();
    transaction.finish(0);
    EXPECT_EQ(transaction.end_epoch(at_epoch(3), true), ErrorCode::kProducerFenced);
    EXPECT_EQ(transaction.end_epoch(at_epoch(3), false), ErrorCode::kNone);
    EXPECT_EQ(transaction.add(at_epoch(4), {}, 0), ErrorCode::kNone);
}

TEST(EpochBumpTest, AReplacedProducerDoesNotGetTheNewEpoch) {
    Transaction transaction = open_at_epoch(3);
    transaction.time_out();
    transaction.finish(0);
    EXPECT_EQ(transaction.init({"p"}, 1000, 0, 0), ErrorCode::kNone);
    EXPECT_EQ(transaction.end_epoch(at_epoch(3), false), ErrorCode::kProducerFenced);
}

TEST(EpochBumpTest, AnAbortWithoutATransactionStillFencesDelayedBatches) {
    Transaction transaction{.producer = 7};
    EXPECT_EQ(transaction.end_epoch(at_epoch(0), true), ErrorCode::kInvalidTxnState);
    EXPECT_EQ(transaction.end_epoch(at_epoch(0), false), ErrorCode::kNone);
    EXPECT_EQ(transaction.add(at_epoch(0), {}, 0), ErrorCode::kProducerFenced);
}

TEST(EpochBumpTest, TheLastEpochEndsWithANewProducerId) {
    const Transactor last = at_epoch(Transaction::kLastEpoch);
    Transaction transaction = open_at_epoch(Transaction::kLastEpoch);
    EXPECT_EQ(transaction.end_epoch(last, true), ErrorCode::kNone);
    transaction.finish(0);
    EXPECT_EQ(transaction.renew(last, 8), ErrorCode::kNone);
    EXPECT_EQ(transaction.end_epoch(last, true), ErrorCode::kNone);
    EXPECT_EQ(transaction.add(at_epoch(0, 8), {}, 0), ErrorCode::kNone);
}

TEST(EpochBumpTest, ACommitCanBeRepeatedWithTheOlderProtocol) {
    Transaction transaction = open_at_epoch(3);
    EXPECT_EQ(transaction.end_epoch(at_epoch(3), true), ErrorCode::kNone);
    transaction.finish(0);
    EXPECT_EQ(transaction.end(at_epoch(3), true), ErrorCode::kNone);
    EXPECT_EQ(transaction.end(at_epoch(3), false), ErrorCode::kProducerFenced);
}

TEST(EpochBumpTest, ALaterCommitDoesNotConfirmATransactionThatTimedOut) {
    Transaction transaction = open_at_epoch(3);
    transaction.time_out();
    transaction.finish(0);
    EXPECT_EQ(transaction.end(at_epoch(3), true), ErrorCode::kProducerFenced);
    EXPECT_EQ(transaction.add(at_epoch(4), {.partitions = {1}}, 0), ErrorCode::kNone);
    EXPECT_EQ(transaction.end(at_epoch(4), true), ErrorCode::kNone);
    EXPECT_EQ(transaction.end(at_epoch(3), true), ErrorCode::kProducerFenced);
}

TEST(EpochBumpTest, AProducerThatInitializesAgainHasNoTransactionToEnd) {
    Transaction transaction = open_at_epoch(3);
    EXPECT_EQ(transaction.init(at_epoch(3), 1000, 0, 0), ErrorCode::kConcurrentTransactions);
    transaction.finish(0);
    EXPECT_EQ(transaction.init(at_epoch(3), 1000, 0, 0), ErrorCode::kNone);
    EXPECT_EQ(transaction.end(at_epoch(4), false), ErrorCode::kInvalidTxnState);
}

}  // namespace
}  // namespace walrus::broker
