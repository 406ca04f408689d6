// AlignedBuffer: memory for direct I/O.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <utility>

#include "walrus/base/assert.h"
#include "walrus/base/bytes.h"

namespace walrus {

// Owns `size` bytes aligned to 4,096.  Contents start undefined.  Empty after being moved from.
class AlignedBuffer {
public:
    AlignedBuffer() = default;
    // This avoids aligned_alloc(), because glibc cannot reuse a freed aligned block for the next
    // request of the same size.  The heap would grow under a steady load.
    explicit AlignedBuffer(std::size_t size)
        : data_(static_cast<std::byte*>(std::malloc(align_up(size, kAlignment) + kAlignment))),
          size_(size) {
        WALRUS_ASSERT(size == 0 || data_ != nullptr);
    }

    AlignedBuffer(AlignedBuffer&& from) noexcept
        : data_(std::move(from.data_)), size_(std::exchange(from.size_, 0)) {}
    AlignedBuffer& operator=(AlignedBuffer&& from) noexcept {
        data_ = std::move(from.data_);
        size_ = std::exchange(from.size_, 0);
        return *this;
    }

    std::byte* data() const {
        const auto address = reinterpret_cast<std::uintptr_t>(data_.get());
        return data_.get() + (align_up(address, kAlignment) - address);
    }
    std::size_t size() const { return size_; }
    MutableBytes span() const { return {data(), size_}; }

private:
    static constexpr std::size_t kAlignment = 4096;

    struct Free {
        void operator()(std::byte* p) const { std::free(p); }
    };
    std::unique_ptr<std::byte, Free> data_;
    std::size_t size_ = 0;
};

}  // namespace walrus
