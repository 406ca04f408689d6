#include "walrus/net/mailbox.h"

#include <algorithm>
#include <iterator>

namespace walrus::net {

void Mailbox::enqueue(Message message) {
    ++position_;
    if (!is_sender_closed_) unflushed_.push_back(std::move(message));
}

void Mailbox::flush_soon() {
    if (is_sender_closed_ || std::exchange(is_flush_posted_, true)) return;
    sender_.post([self = shared_from_this()] {
        self->is_flush_posted_ = false;
        self->flush();
    });
}

void Mailbox::flush(bool wakes) {
    if (is_sender_closed_) return;
    for (const auto& hook : hooks_) hook();
    ++position_;
    {
        const std::scoped_lock lock(mutex_);
        if (!is_receiver_closed_) std::ranges::move(unflushed_, std::back_inserter(handed_over_));
        wakes = wakes && !handed_over_.empty() && !std::exchange(is_receive_posted_, true);
    }
    unflushed_.clear();
    if (wakes) post_receive();
}

void Mailbox::post_receive() {
    constexpr std::size_t kMessagesPerIteration = 512;
    receiver_.post([self = shared_from_this()] { self->receive(kMessagesPerIteration); });
}

void Mailbox::close_sender() {
    is_sender_closed_ = true;
    unflushed_.clear();
    hooks_.clear();
}

void Mailbox::receive(std::size_t max_messages) {
    {
        const std::scoped_lock lock(mutex_);
        is_receive_posted_ = false;
        std::ranges::move(handed_over_, std::back_inserter(received_));
        handed_over_.clear();
    }
    for (; !received_.empty() && max_messages > 0; --max_messages) {
        const Message message = std::move(received_.front());
        received_.pop_front();
        message();
    }
    if (received_.empty()) return;
    {
        const std::scoped_lock lock(mutex_);
        if (std::exchange(is_receive_posted_, true)) return;
    }
    post_receive();
}

void Mailbox::close_receiver() {
    received_.clear();
    const std::scoped_lock lock(mutex_);
    is_receiver_closed_ = true;
    handed_over_.clear();
}

}  // namespace walrus::net
