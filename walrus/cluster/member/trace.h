// Trace: when batches passed the points of their way through this node.
//
//   received -> staged (given to this node's log) -> durable, on each copy -> committed (the ack
//   quorum has it) -> answered                     and later: read by the first consumer
//
// Nothing is noted until somebody looks, and for a minute after; until then it costs a look at a
// flag.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/base/ring_queue.h"
#include "walrus/cluster/metadata/types.h"

namespace walrus::member {

// One thread at a time.
class Trace {
public:
    static constexpr std::uint64_t kWatchNs = 60'000'000'000;
    // What is remembered of the past.
    static constexpr std::size_t kMostBatches = 2048;
    static constexpr std::size_t kMostSteps = 16384;

    // A batch that this node took as the leader of its topic.
    struct Batch {
        cluster::TopicId topic = 0;
        std::string name = {};  // As clients know the topic.
        std::int32_t partition = 0;
        Offset first = {};
        std::uint32_t records = 0;
        std::uint64_t bytes = 0;
        std::uint64_t received_ns = 0;
        std::uint64_t committed_ns = 0;
        std::uint64_t answered_ns = 0;
    };
    // 0: it did not happen yet, or was forgotten.
    struct Way {
        Batch batch = {};
        std::uint64_t staged_ns = 0;
        std::map<cluster::NodeId, std::uint64_t> durable_ns = {};
        std::uint64_t read_ns = 0;

        std::uint64_t whole_ns() const { return batch.answered_ns - batch.received_ns; }
    };

    explicit Trace(Clock& clock) : clock_(clock) {}

    bool is_on() const { return until_ns_ != 0; }
    // Notes things for a minute from now on.  False: it did not until now, so there is nothing yet.
    bool watch();
    void stop();  // And forgets.
    // Calls `on_switch` after each watch().
    void on_watch(std::function<void()> on_switch) { on_watch_ = std::move(on_switch); }
    // Moves what `other` has noted into this trace, if this one is on.
    void take_from(Trace& other);
    std::uint64_t now_ns() const { return clock_.monotonic_ns(); }

    // Only while it is on.  Everything before `upto` of a topic has got so far.
    void staged(cluster::TopicId topic, Offset upto);
    void durable(cluster::TopicId topic, cluster::NodeId copy, Offset upto);
    void read(cluster::TopicId topic, Offset from, Offset to);
    void answered(Batch batch);

    // The latest first, or the slowest.
    std::vector<Way> last(std::size_t most) const;
    std::vector<Way> slowest(std::size_t most) const;

private:
    enum class Point : std::uint8_t { kStaged, kDurable, kRead };
    struct Step {
        std::uint64_t at_ns = 0;
        Point point = Point::kStaged;
        cluster::TopicId topic = 0;
        cluster::NodeId copy = cluster::kNobody;
        Offset from = {};
        Offset to = {};
    };

    void note(Step step);
    void follow(Way& way) const;

    Clock& clock_;
    std::function<void()> on_watch_;
    std::uint64_t until_ns_ = 0;  // 0: off.
    RingQueue<Batch> batches_;
    RingQueue<Step> steps_;
};

}  // namespace walrus::member
