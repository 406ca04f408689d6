// TicketTable: things that wait for something, each found by the ticket that it got.  It keeps its
// memory, where a map would allocate and free for each of them.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace walrus {

template <class T>
class TicketTable {
public:
    bool empty() const { return free_.size() == slots_.size(); }
    std::size_t size() const { return slots_.size() - free_.size(); }

    // A ticket that no other had before, and never 0.
    std::uint64_t add(T thing) {
        if (free_.empty()) {
            free_.push_back(static_cast<std::uint32_t>(slots_.size()));
            slots_.emplace_back();
        }
        const std::uint32_t index = free_.back();
        free_.pop_back();
        slots_[index].ticket = ++last_ << 32 | index;
        slots_[index].thing = std::move(thing);
        return slots_[index].ticket;
    }
    // Null: it was taken.
    T* find(std::uint64_t ticket) {
        const auto index = static_cast<std::uint32_t>(ticket);
        const bool is_here = ticket != 0 && index < slots_.size() && slots_[index].ticket == ticket;
        return is_here ? &slots_[index].thing : nullptr;
    }
    std::optional<T> take(std::uint64_t ticket) {
        T* const found = find(ticket);
        if (found == nullptr) return {};
        std::optional<T> taken(std::move(*found));
        const auto index = static_cast<std::uint32_t>(ticket);
        slots_[index].ticket = 0;
        free_.push_back(index);
        return taken;
    }
    // In any order.
    std::vector<std::uint64_t> tickets() const {
        std::vector<std::uint64_t> all;
        for (const Slot& slot : slots_)
            if (slot.ticket != 0) all.push_back(slot.ticket);
        return all;
    }

private:
    struct Slot {
        std::uint64_t ticket = 0;  // 0: free.
        T thing = {};
    };

    std::vector<Slot> slots_;
    std::vector<std::uint32_t> free_;
    std::uint64_t last_ = 0;
};

}  // namespace walrus
