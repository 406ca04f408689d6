// Mailbox: carries messages from one event loop to another, in order.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "walrus/base/ticket_table.h"
#include "walrus/net/loop.h"

namespace walrus::net {

// A message is a function that runs on the receiving loop.  It may be destroyed on either loop, so
// it must own only plain data.  All messages of one iteration of the sending loop cost one wake-up.
// Create a mailbox with std::make_shared.  Both loops must exist until both ends are closed.
class Mailbox : public std::enable_shared_from_this<Mailbox> {
public:
    using Message = std::function<void()>;

    Mailbox(Loop& sender, Loop& receiver) : sender_(sender), receiver_(receiver) {}

    // --- on the sending loop ---
    void send(Message message) {
        enqueue(std::move(message));
        flush_soon();
    }
    // Adds a message that waits for the next flush.
    void enqueue(Message message);
    // Flushes at the end of this iteration of the loop.
    void flush_soon();
    // Hands the messages over.  Without `wakes`, they wait until the receiver calls receive().
    void flush(bool wakes = true);
    // Calls `hook` before each flush.  The hook may enqueue messages.
    void before_flush(std::function<void()> hook) { hooks_.push_back(std::move(hook)); }
    // Returns a number that changes with every message and every flush.
    std::uint64_t position() const { return position_; }
    // Discards the unflushed messages and all later ones.
    void close_sender();

    // --- on the receiving loop ---
    // Runs the messages that have been handed over.  A message may call this function again.
    // After `max_messages`, the others run in a later iteration of the loop.
    void receive(std::size_t max_messages = SIZE_MAX);
    // Discards the messages that have not run yet and all later ones.
    void close_receiver();

private:
    void post_receive();

    Loop& sender_;
    Loop& receiver_;

    // Only the sender uses these.
    std::vector<Message> unflushed_;
    std::vector<std::function<void()>> hooks_;
    std::uint64_t position_ = 1;
    bool is_flush_posted_ = false;
    bool is_sender_closed_ = false;

    std::mutex mutex_;  // It guards the next three.
    std::vector<Message> handed_over_;
    bool is_receive_posted_ = false;
    bool is_receiver_closed_ = false;

    std::deque<Message> received_;  // Only the receiver uses it.
};

// Sends consecutive items of one type as a single message, and keeps the order of the mailbox.  It
// is used on the sending loop, and must exist until the receiver is closed.
template <class Item>
class BatchSender {
public:
    // `handler` runs on the receiving loop.
    BatchSender(Mailbox& mailbox, std::function<void(std::vector<Item>&)> handler)
        : mailbox_(mailbox), handler_(std::move(handler)) {}

    void send(Item item) {
        enqueue(std::move(item));
        mailbox_.flush_soon();
    }
    void enqueue(Item item) {
        if (position_ != mailbox_.position()) {
            open_ = std::make_shared<std::vector<Item>>();
            open_->reserve(std::exchange(count_, 0));
            mailbox_.enqueue([this, batch = open_] {
                std::vector<Item> items = std::move(*batch);
                handler_(items);
            });
            position_ = mailbox_.position();
        }
        open_->push_back(std::move(item));
        ++count_;
    }

private:
    Mailbox& mailbox_;
    const std::function<void(std::vector<Item>&)> handler_;
    std::shared_ptr<std::vector<Item>> open_;  // It takes items until the position changes.
    std::uint64_t position_ = 0;
    std::size_t count_ = 0;  // The number of items in the latest batch.
};

// Keeps callbacks on their own loop while another loop works on the request.  It must exist until
// the receiver of `replies` is closed.
class RemoteCallbacks {
public:
    // `replies` leads from the other loop to this one.
    explicit RemoteCallbacks(Mailbox& replies) : replies_(replies) {}

    // Returns a function for the other loop to call once.  `done` then runs on this loop.
    template <class Reply>
    std::function<void(Reply)> wrap(std::function<void(Reply)> done) {
        using Callback = std::function<void(Reply)>;
        const std::uint64_t ticket = waiting_.add(std::make_shared<Callback>(std::move(done)));
        return [this, ticket](Reply reply) {
            replies_.send([this, ticket, reply = std::forward<Reply>(reply)]() mutable {
                if (const auto found = waiting_.take(ticket))
                    (*static_cast<Callback*>(found->get()))(std::move(reply));
            });
        };
    }

private:
    Mailbox& replies_;
    TicketTable<std::shared_ptr<void>> waiting_;
};

}  // namespace walrus::net
