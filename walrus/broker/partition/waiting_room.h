// WaitingRoom: how much waits to be appended, and who has to wait before he begins more.
//
// An append that was begun is never refused for want of room, since those behind it would get into
// the log before it when it comes again.  So who brings appends asks before he begins one.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "walrus/net/loop.h"

namespace walrus::broker {

// On the loop.
class WaitingRoom {
public:
    // Who brings appends, a connection for instance.  To be forgotten before it is gone.
    class Guest {
    public:
        // enter() is worth another try.  Called from inside of the broker: try it a little later.
        virtual void on_room() = 0;

    protected:
        ~Guest() = default;

    private:
        friend class WaitingRoom;
        std::uint64_t place_ = 0;  // In the queue; kept until it has entered.  0: none.
        bool was_called_ = false;
    };

    using Total = std::shared_ptr<std::atomic<std::uint64_t>>;

    explicit WaitingRoom(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}
    // The rooms of several loops can share the limit through `total`.  A room then polls on its
    // own loop while guests wait, because the space may be freed on another loop.
    WaitingRoom(std::uint64_t max_bytes, Total total, net::Loop& loop)
        : max_bytes_(max_bytes), total_(std::move(total)), loop_(&loop) {}
    WaitingRoom(const WaitingRoom&) = delete;
    WaitingRoom& operator=(const WaitingRoom&) = delete;

    // True: begin one append, or a few that came together.  False: there is no room, or others were
    // here before; on_room() is called when it is the guest's turn.
    bool enter(Guest& guest) {
        const bool may = has_room() && (guest.was_called_ || queue_.empty());
        if (may) guest.place_ = 0;
        guest.was_called_ = false;
        if (!may) wait(guest);
        return may;
    }
    void forget(Guest& guest);

    // So much waits, and waits no longer.
    void add(std::uint64_t bytes) { *total_ += bytes; }
    void remove(std::uint64_t bytes);

    std::uint64_t bytes() const { return *total_; }

private:
    // One that is larger than all of the room gets in, alone.
    bool has_room() const { return bytes() < std::max<std::uint64_t>(max_bytes_, 1); }
    void wait(Guest& guest);
    void call_next();
    void poll_later();

    const std::uint64_t max_bytes_;
    const Total total_ = std::make_shared<std::atomic<std::uint64_t>>();
    net::Loop* const loop_ = nullptr;
    std::shared_ptr<const void> poll_;       // It is set while a poll is scheduled.
    std::map<std::uint64_t, Guest*> queue_;  // By place.
    std::uint64_t last_place_ = 0;
};

}  // namespace walrus::broker
