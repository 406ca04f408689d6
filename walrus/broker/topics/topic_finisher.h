// TopicFinisher: carries out the remaining slices of the topic operations that were decided.
#pragma once

#include <map>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/cluster/metadata/placement.h"

namespace walrus::broker {

// The controller proposes the slices.  It is used on the main loop, and `core` must outlive it.
class TopicFinisher {
public:
    explicit TopicFinisher(MainCore& core) : core_(core) {}

    // What a request waits for.
    enum class Goal : std::uint8_t { kConfigured, kGrown, kDeleted };

    // Must be called when partition 0 of a topic is new, has changed or was deleted.
    void update(cluster::TopicId topic);
    // Calls `done` when the topic has reached the goal or is gone.  kTimeout: the work has made no
    // progress for the broker's timeout.
    void await(cluster::TopicId topic, Goal goal, StatusCallback done);
    // Fails all waiting requests with kClosed.
    void close();

    // Chooses the first segments of up to `count` partitions of the growth, from index `from` on.
    // It stops at a partition for which too few brokers are available.
    cluster::FirstSegments place(const cluster::TopicConfig& first,
                                 const cluster::TopicGrowth& growth, std::uint32_t from,
                                 std::uint32_t count);

private:
    struct Waiter {
        Goal goal = Goal::kConfigured;
        std::uint64_t since_ms = 0;
        StatusCallback done = {};
    };
    struct Work {
        std::vector<Waiter> waiters = {};
        std::size_t remaining = 0;  // The last known TopicRecord::remaining_work().
        std::uint64_t progress_ms = 0;
        std::uint64_t retry_ms = 0;  // No slice is proposed before this time.
        std::size_t in_flight = 0;
    };

    bool has_reached(cluster::TopicId topic, Goal goal) const;
    Work& track(cluster::TopicId topic);
    // Runs advance() in the next iteration of the loop.
    void schedule();
    // Responds to the requests that have ended, and proposes the next slices.
    void advance();
    // Moves the responses of the requests that have ended to `responses`.
    void end_waiters(cluster::TopicId topic, Work& work,
                     std::vector<std::function<void()>>& responses);
    std::vector<cluster::CommandBody> next_slice(const cluster::Topic& first);
    void propose_slice(const cluster::Topic& first, Work& work);
    std::optional<cluster::NextSegment> place_one(const cluster::TopicConfig& config,
                                                  std::uint64_t spread);

    MainCore& core_;
    std::map<cluster::TopicId, Work> work_;
    std::size_t slices_in_flight_ = 0;
    bool is_scheduled_ = false;
    bool has_timer_ = false;
    // Many partitions are placed at once, so the brokers' loads do not follow from the state alone.
    cluster::KnownLoads loads_;
};

}  // namespace walrus::broker
