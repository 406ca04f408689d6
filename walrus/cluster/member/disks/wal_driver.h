// WalDriver: lets an event loop write a store's WAL itself, which saves waking another thread.
#pragma once

#include <functional>
#include <utility>

#include "walrus/cluster/store/store.h"
#include "walrus/net/loop.h"

namespace walrus::member {

// Used on the loop.  `loop` and `store` must outlive it.
class WalDriver {
public:
    // Calls `work` whenever the WAL needs SegmentHost::work().
    WalDriver(net::Loop& loop, replica_store::ReplicaStore& store, std::function<void()> work)
        : loop_(loop), store_(store), work_(std::move(work)) {}

    // Takes over the writing, if the WAL and the loop support that.
    void start() {
        if (!store_.start_driving()) return;
        watched_fd_ = store_.event_fd();
        if (loop_.watch(watched_fd_, work_)) return;
        watched_fd_ = -1;
        store_.stop_driving();
    }
    // Must follow each SegmentHost::work(), because no event reports that a full ring has space.
    void after_work() {
        if (!store_.waits_for_room() || timer_ != 0) return;
        timer_ = loop_.after_ms(1, [this] {
            timer_ = 0;
            work_();
        });
    }
    // Stops calling `work`.
    void pause() {
        loop_.cancel(std::exchange(timer_, 0));
        if (watched_fd_ >= 0) loop_.unwatch(std::exchange(watched_fd_, -1));
    }
    // Hands the writing back.  It must precede Jobs::stop(), because some jobs wait for the WAL.
    void stop() {
        pause();
        store_.stop_driving();
    }

private:
    net::Loop& loop_;
    replica_store::ReplicaStore& store_;
    const std::function<void()> work_;
    int watched_fd_ = -1;
    net::TimerId timer_ = 0;
};

}  // namespace walrus::member
