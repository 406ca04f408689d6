// Deliveries: asynchronous appends on their way to their callbacks.
//
//   add() --> waiting --release(), fail()--> ready --deliver()--> callback
#pragma once

#include "walrus/base/mutex.h"
#include "walrus/base/ring_queue.h"
#include "walrus/wal/wal.h"

namespace walrus::wal {

// Under the shard's lock, but for deliver(): a callback that wakes its producer must not hold the
// lock that the producer needs next.
class Deliveries {
public:
    struct Append {
        Lsn end;
        Offset first_offset;
        AckCallback callback;
        std::uint64_t bytes = 0;
        bool failed = false;
    };

    void add(const Append& append) {
        waiting_.push_back(append);
        bytes_ += append.bytes;
    }
    bool empty() const { return waiting_.empty(); }
    std::uint64_t bytes() const { return bytes_; }  // Of those that wait.
    Lsn middle() { return waiting_[waiting_.size() / 2].end; }

    void release(Lsn acknowledged) { make_ready(acknowledged, false); }
    void fail() { make_ready(Lsn{UINT64_MAX}, true); }

    // Calls back, in order, from any thread.  True: there are more.
    bool deliver(std::size_t at_most) {
        const MutexLock one_at_a_time(delivering_);
        MutexLock ready(ready_mutex_);
        for (std::size_t told = 0; told < at_most && !ready_.empty(); ++told) {
            const Append append = ready_.front();
            ready_.pop_front();
            ready.unlock();
            const Status status =
                append.failed ? Status(Error{Errc::kPoisoned, "shard poisoned"}) : Status{};
            append.callback.function(append.callback.context, append.first_offset, status);
            ready.lock();
        }
        return !ready_.empty();
    }

private:
    void make_ready(Lsn upto, bool failed) {
        if (waiting_.empty() || waiting_.front().end > upto) return;
        const MutexLock ready(ready_mutex_);
        for (; !waiting_.empty() && waiting_.front().end <= upto; waiting_.pop_front()) {
            Append& append = waiting_.front();
            bytes_ -= append.bytes;
            append.failed = failed;
            if (append.callback.function != nullptr) ready_.push_back(append);
        }
    }

    RingQueue<Append> waiting_;
    std::uint64_t bytes_ = 0;
    Mutex delivering_;   // Held while a callback runs, which keeps their order.
    Mutex ready_mutex_;  // Taken last of all.
    RingQueue<Append> ready_;
};

}  // namespace walrus::wal
