// Flow control for replication: limits the bytes that all leaders of a shard have in flight to one
// follower, and lets the partitions take turns when the limit is reached.
//
// There are two limits.  The bytes that are not yet durable have a fixed one, which protects the
// follower's memory.  The bytes that have not yet arrived are limited to what the link delivers in
// half a second, so that other messages never wait long behind records.  Messages to a follower
// arrive in order, so a response to one of them shows that all earlier ones have left the link.  If
// they are reordered anyway, only the accuracy of the limit suffers.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "walrus/base/ring_queue.h"
#include "walrus/cluster/metadata/types.h"

namespace walrus::cluster {

struct SendWindowOptions {
    std::uint64_t min_bytes = std::uint64_t{256} << 10;
    // Half of what the transport queues for a peer before it drops frames.
    std::uint64_t max_bytes = std::uint64_t{32} << 20;
};

class SendFlow;

// The state of the link to one follower.  It is used by one thread.
class SendWindow {
public:
    explicit SendWindow(const SendWindowOptions& options);

    void tick();
    // Records that the follower has responded to something.
    void heard() { unheard_ticks_ = 0; }
    // Returns the segment whose leader may send its next message now, if one is waiting.
    std::optional<SegmentKey> next_turn();

    std::uint64_t limit_bytes() const { return limit_bytes_; }
    std::uint64_t unacknowledged_bytes() const { return unacknowledged_bytes_; }

private:
    friend class SendFlow;

    bool is_open() const;
    // Records that the first `position` bytes ever sent have left the link.
    void delivered(std::uint64_t position);

    SendWindowOptions options_;
    std::uint64_t limit_bytes_;
    std::uint64_t sent_bytes_ = 0;
    std::uint64_t delivered_bytes_ = 0;
    std::uint64_t unacknowledged_bytes_ = 0;
    std::uint64_t period_start_bytes_ = 0;  // The value of delivered_bytes_ when the period began.
    std::uint32_t period_ticks_ = 0;
    bool was_always_full_ = true;  // A flow was waiting at every tick of the period.
    // Both count only while something is in flight.
    std::uint32_t undelivered_ticks_ = 0;
    std::uint32_t unheard_ticks_ = 0;
    bool is_ping_due_ = false;
    RingQueue<std::weak_ptr<SendFlow>> waiting_;
};

// What one segment's leader has in flight to one follower.  Lengths count the segment's records.
class SendFlow : public std::enable_shared_from_this<SendFlow> {
public:
    SendFlow(std::shared_ptr<SendWindow> window, const SegmentKey& key);
    SendFlow(const SendFlow&) = delete;
    SendFlow& operator=(const SendFlow&) = delete;
    ~SendFlow() { rewind(0); }

    // Returns true if one message may be sent now.  Otherwise the flow waits for its turn.
    bool acquire();
    // Returns the size above which a message would delay the other partitions too much.
    std::uint64_t max_message_bytes() const;
    void sent(std::uint64_t end_length, std::uint64_t size_bytes);
    // Applies the follower's response.  Returns true if it reports the arrival of further records.
    bool responded(std::uint64_t length, std::uint64_t durable_length);
    // Forgets the messages that end after `length`, because they are lost or no longer needed.
    void rewind(std::uint64_t length);

    // Returns true if the oldest open records have not arrived yet, but the follower is reachable.
    bool is_delayed_by_link() const;
    // Returns true if they have not arrived yet, but earlier messages did in the last `ticks`.
    bool is_in_moving_queue(std::uint32_t ticks) const;
    // Returns true, for one flow of the window at a time, if the follower should be pinged.
    bool take_ping();

private:
    friend class SendWindow;

    struct InFlight {
        std::uint64_t end_length = 0;
        std::uint64_t size_bytes = 0;
        std::uint64_t position = 0;  // SendWindow::sent_bytes_ after this message.
    };

    bool is_queued() const;

    std::shared_ptr<SendWindow> window_;
    SegmentKey key_;
    RingQueue<InFlight> messages_;
    std::size_t arrived_ = 0;  // So many of the first messages are known to have arrived.
    bool is_waiting_ = false;
    bool has_turn_ = false;
};

// The windows of one shard, by follower.
class SendWindows {
public:
    explicit SendWindows(const SendWindowOptions& options) : options_(options) {}

    std::shared_ptr<SendFlow> open_flow(NodeId follower, const SegmentKey& key);
    // Returns null if no segment has had this follower.
    SendWindow* find(NodeId follower) const;
    const std::map<NodeId, std::shared_ptr<SendWindow>>& all() const { return windows_; }

private:
    SendWindowOptions options_;
    std::map<NodeId, std::shared_ptr<SendWindow>> windows_;
};

}  // namespace walrus::cluster
