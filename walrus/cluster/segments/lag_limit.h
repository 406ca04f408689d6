// Limits the acknowledged batches that all segment leaders of a broker keep for slow followers.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

namespace walrus::cluster {

// Shared by the leaders of one thread.
struct LagLimit {
    std::uint64_t max_bytes = 0;
    std::uint64_t bytes = 0;    // The sum of all shares.
    std::uint64_t holders = 0;  // The shares that are not empty.
};

// One leader's part of a LagLimit.  With a null limit, it is never excessive.
class LagShare {
public:
    explicit LagShare(std::shared_ptr<LagLimit> limit) : limit_(std::move(limit)) {}
    LagShare(const LagShare& other) : limit_(other.limit_) { set(other.bytes_); }
    LagShare& operator=(const LagShare& other) {
        if (this == &other) return *this;
        set(0);
        limit_ = other.limit_;
        set(other.bytes_);
        return *this;
    }
    ~LagShare() { set(0); }

    void set(std::uint64_t bytes) {
        if (limit_ == nullptr || bytes == bytes_) return;
        limit_->bytes = limit_->bytes - bytes_ + bytes;
        if (bytes_ == 0) ++limit_->holders;
        if (bytes == 0) --limit_->holders;
        bytes_ = bytes;
    }
    // Returns true if the limit is exceeded and this leader keeps more than an equal part of it.
    // So one slow follower does not cost the followers of other segments their place.
    bool is_excessive() const {
        return bytes_ > 0 && limit_->bytes > limit_->max_bytes &&
               bytes_ > limit_->max_bytes / limit_->holders;
    }

private:
    std::shared_ptr<LagLimit> limit_;
    std::uint64_t bytes_ = 0;
};

}  // namespace walrus::cluster
