#include "walrus/broker/partition/waiting_room.h"

#include "walrus/base/assert.h"

namespace walrus::broker {

void WaitingRoom::wait(Guest& guest) {
    if (guest.place_ == 0) guest.place_ = ++last_place_;
    queue_.emplace(guest.place_, &guest);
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
    WALRUS_ASSERT(bytes <= bytes_);
    bytes_ -= bytes;
    while (!queue_.empty() && has_room()) {
        Guest& next = *queue_.begin()->second;
        queue_.erase(queue_.begin());
        next.was_called_ = true;
        next.on_room();
        if (bytes_ > 0) return;
    }
}

}  // namespace walrus::broker
