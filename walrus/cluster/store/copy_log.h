// CopyLog: what one part of a store has sent to one WAL, and has not reported as durable yet.
//
// In a log of a class weaker than the disk, what a power cut must not take back (promises, cuts) is
// reported once the log was synced behind it.  What follows it in the same copy waits with it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/mutex.h"
#include "walrus/base/result.h"
#include "walrus/base/ring_queue.h"
#include "walrus/base/stall_timer.h"
#include "walrus/cluster/metadata/types.h"
#include "walrus/wal/wal.h"

namespace walrus::replica_store {

// A write that is durable, for SegmentNode::persisted().
struct Done {
    cluster::SegmentKey key = {};
    std::uint64_t ticket = 0;
    std::uint64_t cost_bytes = 0;  // Of the write; it is named by the others.

    bool operator==(const Done& other) const { return key == other.key && ticket == other.ticket; }
};

// One thread, but for wal().
class CopyLog {
public:
    // `on_progress`: as in the store's Options.
    CopyLog(wal::Wal& wal, cluster::Durability durability, std::function<void()> on_progress)
        : durability_(durability), on_progress_(std::move(on_progress)), wal_(&wal) {}

    wal::Wal& wal() const { return *wal_; }
    cluster::Durability durability() const { return durability_; }
    bool is_disk() const { return durability_ == cluster::Durability::kDisk; }

    // Other threads write to the WAL too.  They can fill it, so send() must not wait for it.
    void share() { is_shared_ = true; }
    // As in ReplicaStore; false: the log writes by itself.
    bool start_driving();
    void stop_driving() { driver_.reset(); }
    int event_fd() const { return driver_ == nullptr ? -1 : driver_->event_fd(); }
    void drive();

    struct Frame {
        std::string_view topic;
        std::span<const Bytes> heads;
        std::span<const Bytes> rests;
        std::span<const std::optional<std::uint32_t>> crcs;  // Of the rests.
        Done done = {};          // Reported when it is durable; of ticket 0: never.
        bool must_last = false;  // Also where the class promises less.
        bool is_urgent = false;  // It may use the WAL's reserve.
    };
    // Appends it, and says where its first record is.  kBusy, kNoSpace: nothing was appended.
    Result<Offset> send(const Frame& frame);
    // The same for a frame that is durable when this returns, and is not reported.  Only for a log
    // of a weaker class, of which all was taken.
    Result<Offset> send_now(const Frame& frame);
    bool can_send_now() const { return !is_disk() && taken_ == sent_count_; }
    std::uint64_t sent() const { return sent_count_; }  // Frames.
    std::uint64_t acknowledged() const { return acks_.frames.load(std::memory_order_acquire); }
    bool has_done() const { return has_released_ || acknowledged() != taken_; }
    // Adds what became durable, in the order of each copy.
    void take_done(std::vector<Done>& done);

    // A sync that something waits for: run() it on any thread, then end() it.
    class Sync {
    public:
        Status run() const { return log_->wal().sync(); }
        void end(const Status& status) const { log_->end_sync(upto_, status); }

    private:
        friend class CopyLog;
        Sync(CopyLog& log, std::uint64_t upto) : log_(&log), upto_(upto) {}

        CopyLog* log_;
        std::uint64_t upto_;
    };
    std::optional<Sync> next_sync();
    // All of it, in place.
    Status flush();

    // As in ReplicaStore.
    std::uint32_t tick_stall();
    Status status() const;

private:
    struct Sent {
        Done done;
        bool must_last = false;
    };
    struct Held {
        std::uint64_t until = 0;  // Synced up to this frame.
        Done done;
    };
    // By the engine's threads; `status` is the first failure, behind which nothing counts.
    struct Acks {
        std::atomic<std::uint64_t> frames = 0;
        std::atomic<bool> has_failed = false;
        mutable Mutex mutex;
        Status status = {};
    };

    Result<Offset> append(const Frame& frame);
    static void on_ack(void* log, Offset first_offset, const Status& status);
    void end_sync(std::uint64_t upto, const Status& status);
    void fail(const Status& status);
    void release(std::vector<Done>& done);

    const cluster::Durability durability_;
    const std::function<void()> on_progress_;
    Acks acks_;
    RingQueue<Sent> sent_;  // Whose acknowledgement was not taken.
    std::uint64_t sent_count_ = 0;
    std::uint64_t taken_ = 0;
    std::vector<Held> held_;
    std::map<cluster::SegmentKey, std::uint64_t> holding_;  // Frames that these copies wait for.
    std::uint64_t wanted_sync_ = 0;
    std::uint64_t synced_ = 0;
    StallTimer write_stall_;
    StallTimer sync_stall_;
    bool is_syncing_ = false;
    bool has_released_ = false;
    bool is_shared_ = false;
    wal::Wal* const wal_;
    std::unique_ptr<wal::Driver> driver_;
};

}  // namespace walrus::replica_store
