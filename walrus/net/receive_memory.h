// ReceiveMemory: sizes a client connection's ReceiveBuffer and counts it in the memory budget.
//
// A connection can always read the first kStartBytes of a request, so heartbeats and other small
// requests never wait.  While memory is plentiful, it starts with a whole block instead.  When that
// first buffer is full, the connection reserves the whole request before it reads on.  A request
// that has its memory can therefore always be completed, and a bare length reserves nothing.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "walrus/net/memory_budget.h"
#include "walrus/net/receive_buffer.h"

namespace walrus::net {

// Used on the event loop.  The buffer must outlive this object.
class ReceiveMemory {
public:
    static constexpr std::size_t kStartBytes = 2 << 10;  // Counted as part of the connection.

    // `on_granted` is called as by a MemoryClaim when reserve_request() is worth another try.
    ReceiveMemory(ReceiveBuffer& buffer, const std::shared_ptr<MemoryBudget>& budget,
                  std::function<void()> on_granted);

    // Prepares the buffer for ReceiveBuffer::prepare().  Returns false if the request that has
    // begun needs reserve_request() first.
    bool make_space();
    // Enlarges the buffer for the whole request.  Returns false if the connection has to wait.
    bool reserve_request();
    // Undoes a reserve_request() that has not succeeded yet.
    void leave_queue() { claim_.cancel(); }
    bool is_waiting() const { return claim_.is_waiting(); }
    bool is_granted() const { return claim_.is_granted(); }
    // Returns true if other connections wait for the kind of memory that this one holds.
    bool blocks_others() const;

    // Frees an empty buffer.  A large one is kept for the next request while memory is plentiful.
    void settle();
    // Stops counting the buffer if it has been released or handed over.
    void update() {
        if (buffer_.capacity() == 0) lease_.resize(0);
    }
    // Frees the buffer with its contents, and leaves the queue.
    void release();

private:
    // Gives a connection without a buffer the largest one that can be spared.
    void start_buffer();

    ReceiveBuffer& buffer_;
    const MemoryBudget& budget_;  // The claim keeps it alive.
    MemoryLease lease_;
    MemoryClaim claim_;
};

}  // namespace walrus::net
