#include "walrus/net/mailbox.h"

#include <gtest/gtest.h>

#include <string>

#include "walrus/testing/manual_loop.h"

namespace walrus::net {
namespace {

class MailboxTest : public ::testing::Test {
protected:
    void send(char event) {
        mailbox_->send([this, event] { events_ += event; });
    }
    // Returns the number of times that the receiver was woken.
    std::size_t deliver() {
        sender_.run();
        return receiver_.run();
    }

    testing::ManualLoop sender_;
    testing::ManualLoop receiver_;
    std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>(sender_, receiver_);
    std::string events_;
    BatchSender<char> items_{*mailbox_, [this](const std::vector<char>& batch) {
                                 events_.append("(").append(batch.begin(), batch.end()).append(")");
                             }};
};

TEST_F(MailboxTest, MessagesAndBatchesKeepTheirOrderAndShareOneWakeUp) {
    items_.send('a');
    items_.send('b');
    send('c');
    items_.send('d');
    sender_.run();
    items_.send('e');
    EXPECT_EQ(deliver(), 1U);
    EXPECT_EQ(events_, "(ab)c(d)(e)");
}

TEST_F(MailboxTest, ALongQueueTakesTurnsWithTheReceiversOtherWork) {
    for (int i = 0; i < 2'000; ++i) send('m');
    sender_.run();
    receiver_.post([this] { events_ += '!'; });
    while (receiver_.run() > 0) {
    }
    EXPECT_EQ(events_.size(), 2'001U);
    EXPECT_LT(events_.find('!'), 1'000U);
}

TEST_F(MailboxTest, AQuietFlushIsDeliveredWithTheNextWakeUp) {
    items_.enqueue('a');
    mailbox_->flush(false);
    EXPECT_EQ(deliver(), 0U);
    send('b');
    mailbox_->flush(false);
    deliver();
    EXPECT_EQ(events_, "(a)b");
}

TEST_F(MailboxTest, NothingRunsAfterAMessageHasClosedTheReceiver) {
    send('a');
    mailbox_->send([this] { mailbox_->close_receiver(); });
    send('b');
    deliver();
    send('c');
    deliver();
    EXPECT_EQ(events_, "a");
}

TEST_F(MailboxTest, ACallbackRunsOnceAndIsDestroyedOnItsOwnLoop) {
    RemoteCallbacks callbacks(*mailbox_);
    const auto held = std::make_shared<int>();
    const auto reply = callbacks.wrap<char>([this, held](char event) { events_ += event; });
    reply('a');
    reply('b');
    sender_.run();
    EXPECT_EQ(held.use_count(), 2);
    receiver_.run();
    EXPECT_EQ(held.use_count(), 1);
    EXPECT_EQ(events_, "a");
}

}  // namespace
}  // namespace walrus::net
