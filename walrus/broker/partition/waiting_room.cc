#include "walrus/broker/partition/waiting_room.h"

#include "walrus/base/assert.h"

namespace walrus::broker {

void WaitingRoom::wait(Guest& guest) {
    if (guest.place_ == 0) guest.place_ = ++last_place_;
    queue_.emplace(guest.place_, &guest);
    poll_later();
}

void WaitingRoom::poll_later() {
    constexpr std::uint64_t kPollMs = 5;
    if (loop_ == nullptr || poll_ != nullptr || queue_.empty()) return;
    poll_ = std::make_shared<int>();
    loop_->after_ms(kPollMs, [this, alive = std::weak_ptr(poll_)] {
        if (alive.expired()) return;
        poll_ = nullptr;
        while (!queue_.empty() && has_room()) call_next();
        poll_later();
    });
}

void WaitingRoom::call_next() {
    Guest& next = *queue_.begin()->second;
    queue_.erase(queue_.begin());
    next.was_called_ = true;
    next.on_room();
}

void WaitingRoom::forget(Guest& guest) {
    queue_.erase(guest.place_);
    guest.place_ = 0;
    guest.was_called_ = false;
}

// One guest for each append that has left: he fills the room again, and the next one waits for the
// next.  Who does not come, for he has something else to wait for, holds nobody up: when nothing
// waits any more all are called.
void WaitingRoom::remove(std::uint64_t bytes) {
    const std::uint64_t before = total_->fetch_sub(bytes);
    WALRUS_ASSERT(bytes <= before);
    while (!queue_.empty() && has_room()) {
        call_next();
        if (*total_ > 0) return;
    }
}

}  // namespace walrus::broker
