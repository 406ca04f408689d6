// WaitingRoom: how much waits to be appended, and who has to wait before he begins more.
//
// An append that was begun is never refused for want of room, since those behind it would get into
// the log before it when it comes again.  So who brings appends asks before he begins one.
#pragma once

#include <cstdint>
#include <map>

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

    explicit WaitingRoom(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}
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
    void add(std::uint64_t bytes) { bytes_ += bytes; }
    void remove(std::uint64_t bytes);

    std::uint64_t bytes() const { return bytes_; }

private:
    // One that is larger than all of the room gets in, alone.
    bool has_room() const { return bytes_ == 0 || bytes_ < max_bytes_; }
    void wait(Guest& guest);

    const std::uint64_t max_bytes_;
    std::uint64_t bytes_ = 0;
    std::map<std::uint64_t, Guest*> queue_;  // By place.  Invariant: empty when nothing waits.
    std::uint64_t last_place_ = 0;
};

}  // namespace walrus::broker
