// The memory in which the compactions of all shards keep their keys.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

namespace walrus::broker {

// One compaction's claim on that memory, which ends with the object.  The memory goes to the shards
// that ask first, so a single large partition gets all of it.
class KeyMemory {
public:
    // The sum of the claims of all shards.
    using AllClaims = std::shared_ptr<std::atomic<std::uint64_t>>;

    explicit KeyMemory(std::uint64_t total_bytes,
                       AllClaims all = std::make_shared<std::atomic<std::uint64_t>>())
        : total_bytes_(total_bytes), all_(std::move(all)) {}
    KeyMemory(KeyMemory&& other) noexcept
        : total_bytes_(other.total_bytes_),
          all_(std::move(other.all_)),
          claimed_bytes_(std::exchange(other.claimed_bytes_, 0)) {}
    KeyMemory(const KeyMemory&) = delete;
    KeyMemory& operator=(const KeyMemory&) = delete;
    KeyMemory& operator=(KeyMemory&&) = delete;
    ~KeyMemory() { claim(0); }

    std::uint64_t total_bytes() const { return total_bytes_; }

    // Changes the claim to `bytes`.  Returns false, and changes nothing, if those are not free.
    bool claim(std::uint64_t bytes) {
        if (bytes == claimed_bytes_) return true;
        std::uint64_t all = all_->load();
        while (all - claimed_bytes_ + bytes <= total_bytes_) {
            if (!all_->compare_exchange_weak(all, all - claimed_bytes_ + bytes)) continue;
            claimed_bytes_ = bytes;
            return true;
        }
        return false;
    }

private:
    std::uint64_t total_bytes_;
    AllClaims all_;
    std::uint64_t claimed_bytes_ = 0;
};

}  // namespace walrus::broker
