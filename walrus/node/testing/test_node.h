// TestNode: the Server of walrusd on a simulated machine, for the tests of the request handlers.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "walrus/node/testing/test_probed_broker.h"
#include "walrus/simulator/broker/broker_cluster.h"

namespace walrus::node {

class Guard;

// The main loop as the handlers see it.  It counts their work and timers apart from the broker's.
class CountingLoop final : public net::Loop {
public:
    void wrap(net::Loop& real) { real_ = &real; }
    std::size_t posted() const { return posted_; }  // The total since the start.
    std::size_t timers() const {
        return timers_.size();
    }  // They have neither run nor been cancelled.

    void post(std::function<void()> work) override;
    void dispatch(std::function<void()> work) override { real_->dispatch(std::move(work)); }
    net::TimerId after_ms(std::uint64_t delay_ms, std::function<void()> work) override;
    void cancel(net::TimerId timer) override;
    std::uint64_t now_ms() const override { return real_->now_ms(); }
    std::uint64_t wall_ms() const override { return real_->wall_ms(); }

private:
    net::Loop* real_ = nullptr;
    std::size_t posted_ = 0;
    std::set<net::TimerId> timers_;
};

struct TestNodeOptions {
    bool has_large_batches = false;  // The WAL accepts batches of 1 MiB, and takes longer to open.
    std::function<void(Config&)> config = [](auto&) {};
    std::function<void(kafka::KafkaOptions&)> kafka = [](auto&) {};
};

// Starts broker 1 of a new cluster.  Its disk has no latency, so most requests need no virtual
// time. The helpers abort if they fail.
class TestNode {
public:
    explicit TestNode(const TestNodeOptions& options = {});
    ~TestNode();

    // --- running ---
    // Runs the work of broker 1 that needs no time.  Paused loops do not run.
    void run();
    // Does the same for only some of its event loops.  The main loop has the number 0.
    void run_loops(const std::vector<std::uint32_t>& numbers);
    void advance_ms(std::uint64_t duration_ms);
    // Lets time pass while broker 1 is paused.  Unlike advance_ms(), a long duration costs nothing.
    void skip_ms(std::uint64_t duration_ms);
    // Advances time until `done` returns true.  Returns false after `timeout_ms`.
    bool run_until(const std::function<bool()>& done, std::uint64_t timeout_ms = 60'000);
    broker_sim::ProcessLoop& event_loop(std::uint32_t number);

    // --- the cluster ---
    // Starts another broker, whose handlers have no wrappers, and waits until it has joined.
    broker_sim::BrokerHost& add_broker();
    // Destroys the Server of broker 1.  Destroy its handlers first.
    void stop() { host.crash(testing::CrashKind::kKill); }

    // --- topics ---
    // Calls `start`, and waits until the callback that `start` receives has reported success.
    void await(const std::function<void(const broker::StatusCallback&)>& start);
    void create(const std::string& topic, std::uint32_t partitions = 1);
    void delete_topic(const std::string& topic);
    std::string topic_config(const std::string& topic, std::string_view name) const;
    std::uint32_t loop_of(const std::string& topic, std::int32_t partition);
    // Appends without a handler.  Runs only the partition's loop, if that is enough.
    void append_to(const std::string& topic, std::int32_t partition, const std::string& batch);
    // These three apply to partition 0.
    std::int32_t leader_epoch(const std::string& topic) const;
    // Adds broker 2 if necessary, assigns the partition to brokers 1 and 2, and elects `leader`.
    void move_leader(const std::string& topic, broker::BrokerId leader);
    // Moves the leadership away and back, and returns the new leader epoch.
    std::int32_t raise_leader_epoch(const std::string& topic);

    CountingLoop loop;
    ProbedBroker broker;
    broker_sim::SimContext simulation{1, false};
    broker_sim::BrokerCluster brokers;
    broker_sim::BrokerHost& host;
    Guard& guard;
    broker::OffsetStore* const offsets;
    const std::shared_ptr<net::MemoryBudget> memory;
    const std::size_t idle_timers = loop.timers();  // The expiry of offsets always has a timer.

private:
    // Returns settings that put `loop` and `broker` in front of the first broker that starts.
    broker_sim::BrokerSettings settings_for(const TestNodeOptions& options);
    // Runs one iteration of an event loop, and the jobs of the workers.
    void iterate(std::uint32_t number);
};

}  // namespace walrus::node
