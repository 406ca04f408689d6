#include "walrus/net/reply_queue.h"

#include <utility>

#include "walrus/base/assert.h"

namespace walrus::net {
namespace {

// The head of a reply counts as its piece 0.
std::size_t piece_count(const Reply& reply) {
    return reply.pieces.size() + 1;
}

Bytes piece_at(const Reply& reply, std::size_t index) {
    return index == 0 ? as_bytes(reply.head) : reply.pieces[index - 1];
}

}  // namespace

std::uint64_t ReplyQueue::add() {
    slots_.push_back({});
    ++unanswered_;
    return first_ + slots_.size() - 1;
}

ReplyQueue::Slot* ReplyQueue::find(std::uint64_t request) {
    if (request < first_ || request - first_ >= slots_.size()) return nullptr;
    return &slots_[request - first_];
}

void ReplyQueue::complete(std::uint64_t request, Reply reply) {
    Slot* slot = find(request);
    if (slot == nullptr || slot->answered) return;
    slot->answered = true;
    --unanswered_;
    reserved_bytes_ -= std::exchange(slot->reserved_bytes, 0);
    slot->size_bytes = reply.size_bytes();
    unsent_bytes_ += slot->size_bytes;
    head_bytes_ += reply.head.size();
    pieces_ += piece_count(reply);
    slot->reply = std::move(reply);
    drop_sent();
}

void ReplyQueue::reserve(std::uint64_t request, std::uint64_t bytes) {
    Slot* slot = find(request);
    if (slot == nullptr || slot->answered) return;
    reserved_bytes_ += bytes - slot->reserved_bytes;
    slot->reserved_bytes = bytes;
}

void ReplyQueue::cut_after(std::uint64_t request) {
    WALRUS_ASSERT(request + 1 >= first_);
    const std::uint64_t kept = request + 1 - first_;
    RingQueue<Slot> slots;
    while (!slots_.empty()) {
        Slot slot = std::move(slots_.front());
        slots_.pop_front();
        if (slots.size() < kept) {
            slots.push_back(std::move(slot));
            continue;
        }
        if (slot.answered)
            pieces_ -= piece_count(slot.reply);
        else
            --unanswered_;
        reserved_bytes_ -= slot.reserved_bytes;
        unsent_bytes_ -= slot.size_bytes;
        head_bytes_ -= slot.reply.head.size();
    }
    slots_ = std::move(slots);
}

std::size_t ReplyQueue::gather(std::span<Bytes> pieces) const {
    std::size_t count = 0;
    // Only the first reply is partly sent.
    std::size_t next = next_piece_;
    std::uint64_t skip = sent_bytes_ - next_piece_begin_;
    for (std::size_t i = 0; i < slots_.size() && slots_[i].answered; ++i, next = 0) {
        for (const Reply& reply = slots_[i].reply; next < piece_count(reply); ++next) {
            if (count == pieces.size()) return count;
            const Bytes rest = piece_at(reply, next).subspan(std::exchange(skip, 0));
            if (!rest.empty()) pieces[count++] = rest;
        }
    }
    return count;
}

void ReplyQueue::consume(std::uint64_t bytes) {
    WALRUS_ASSERT(bytes <= unsent_bytes_);
    unsent_bytes_ -= bytes;
    sent_bytes_ += bytes;
    drop_sent();
    while (next_piece_begin_ < sent_bytes_) {
        const std::size_t size = piece_at(slots_.front().reply, next_piece_).size();
        if (next_piece_begin_ + size > sent_bytes_) break;
        next_piece_begin_ += size;
        ++next_piece_;
    }
}

void ReplyQueue::drop_sent() {
    while (!slots_.empty() && slots_.front().answered && sent_bytes_ >= slots_.front().size_bytes) {
        sent_bytes_ -= slots_.front().size_bytes;
        head_bytes_ -= slots_.front().reply.head.size();
        pieces_ -= piece_count(slots_.front().reply);
        next_piece_ = next_piece_begin_ = 0;
        slots_.pop_front();
        ++first_;
    }
}

}  // namespace walrus::net
