#include "walrus/net/receive_memory.h"

#include <algorithm>
#include <utility>

namespace walrus::net {
namespace {

// Kafka's producers send at most about 1 MB by default.  Far larger requests have their own queue.
constexpr std::size_t kMaxOrdinaryRequestBytes = 2 << 20;
// Beyond this size, the buffer grows with the bytes that arrive, although it is reserved in full.
constexpr std::size_t kMaxFirstAllocationBytes = 128 << 20;

MemoryKind kind_of_buffer(std::size_t size_bytes) {
    if (size_bytes <= BlockPool::kBlockBytes) return MemoryKind::kSmallRequests;
    return size_bytes <= kMaxOrdinaryRequestBytes ? MemoryKind::kRequests
                                                  : MemoryKind::kLargeRequests;
}

}  // namespace

ReceiveMemory::ReceiveMemory(ReceiveBuffer& buffer, const std::shared_ptr<MemoryBudget>& budget,
                             std::function<void()> on_granted)
    : buffer_(buffer),
      budget_(*budget),
      lease_(budget, MemoryKind::kSmallRequests),
      claim_(budget, std::move(on_granted)) {}

bool ReceiveMemory::make_space() {
    if (buffer_.unread() == 0) {
        if (buffer_.capacity() != 0) settle();
        if (buffer_.capacity() == 0) start_buffer();
        return true;
    }
    const bool is_reserved =
        buffer_.frame_bytes() <= std::max<std::uint64_t>(buffer_.capacity(), lease_.bytes());
    return is_reserved || buffer_.unread() < std::min(buffer_.capacity(), BlockPool::kBlockBytes);
}

void ReceiveMemory::start_buffer() {
    std::size_t size_bytes = buffer_.kept_capacity();
    if (size_bytes == 0 || !budget_.is_plentiful(kind_of_buffer(size_bytes), size_bytes))
        size_bytes = BlockPool::kBlockBytes;
    const MemoryKind kind = kind_of_buffer(size_bytes);
    if (!budget_.is_plentiful(kind, size_bytes)) return buffer_.resize(kStartBytes);
    buffer_.resize(size_bytes);
    lease_.reset(kind, size_bytes);
}

bool ReceiveMemory::reserve_request() {
    const std::size_t size_bytes = buffer_.frame_bytes();
    const MemoryKind kind = kind_of_buffer(size_bytes);
    if (lease_.bytes() > 0 && lease_.kind() == kind && !budget_.has_space(kind)) {
        // The buffer of an earlier request must not hold the kind that this request waits for.
        buffer_.resize(buffer_.unread());
        lease_.reset(MemoryKind::kConnections, buffer_.capacity());
    }
    if (!claim_.acquire(kind, size_bytes)) return false;
    buffer_.resize(std::min(size_bytes, std::max(kMaxFirstAllocationBytes, 2 * buffer_.unread())));
    lease_ = claim_.take();
    return true;
}

bool ReceiveMemory::blocks_others() const {
    return lease_.bytes() > 0 && budget_.has_waiters(lease_.kind());
}

void ReceiveMemory::settle() {
    if (buffer_.unread() > 0) return;
    if (buffer_.capacity() > BlockPool::kBlockBytes && budget_.is_plentiful(lease_.kind()))
        return buffer_.settle();
    buffer_.release();
    lease_.resize(0);
}

void ReceiveMemory::release() {
    claim_.cancel();
    buffer_.release();
    lease_.resize(0);
}

}  // namespace walrus::net
