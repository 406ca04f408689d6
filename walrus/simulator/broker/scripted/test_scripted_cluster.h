// ScriptedCluster: a test fixture with three simulated brokers and no random faults.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>

#include "walrus/broker/partition/partition.h"
#include "walrus/records/test_make_batch.h"
#include "walrus/simulator/broker/client_connection.h"
#include "walrus/testing/seed.h"

namespace walrus::broker_sim {

// Stores the argument of a callback.  The callback may outlive this object.
template <class Value>
class Awaited {
public:
    auto callback() const {
        return [value = value_](Value given) { value->emplace(std::move(given)); };
    }
    bool is_ready() const { return value_->has_value(); }
    const Value& get() const { return value_->value(); }

private:
    std::shared_ptr<std::optional<Value>> value_ = std::make_shared<std::optional<Value>>();
};

// The seed decides only latencies, clock skews and timeouts, so a test must pass with every seed.
class ScriptedCluster : public ::testing::Test {
protected:
    static constexpr const char* kTopic = "events";

    explicit ScriptedCluster(BrokerSettings settings = {})
        : cluster_(context_, 3, with_two_shards(std::move(settings))) {}

    void SetUp() override {
        ASSERT_TRUE(cluster_.form());
        ASSERT_TRUE(await_coordinator_other_than(nullptr));
        other_ = &cluster_.host(controller().id() % 3 + 1);
    }
    void TearDown() override { EXPECT_EQ(context_.violation().value_or(""), ""); }

    // Runs one event at a time, and stops as soon as `done` returns true.  Returns false after 30
    // simulated seconds.
    bool step_until(const std::function<bool()>& done) {
        const std::uint64_t deadline_ns = context_.schedule().now_ns() + 30 * testing::kSecondNs;
        while (!done())
            if (!context_.schedule().run_next(deadline_ns)) return false;
        return true;
    }
    template <class Value>
    bool await(const Awaited<Value>& result) {
        return step_until([&] { return result.is_ready(); });
    }
    void run_for_ms(std::uint64_t duration_ms) {
        const std::uint64_t end_ns = context_.schedule().now_ns() + duration_ms * testing::kMsNs;
        while (context_.schedule().run_next(end_ns)) continue;
    }
    bool await_coordinator_other_than(const BrokerHost* former) {
        return step_until([&] {
            BrokerHost* const host = cluster_.controller();
            return host != nullptr && host != former &&
                   host->groups().controller_refusal() == ErrorCode::kNone;
        });
    }

    BrokerHost& controller() { return *cluster_.controller(); }
    // Returns a broker that was not the controller when the test began.
    BrokerHost& other() { return *other_; }

    // Creates kTopic with one partition.  Returns false unless other() becomes its leader.
    bool create_topic(std::uint32_t replicas, const std::string& durability) {
        std::vector<broker::BrokerId> brokers(replicas);
        for (std::uint32_t i = 0; i < replicas; ++i)
            brokers[i] = static_cast<broker::BrokerId>((other().id() - 1 + i) % 3 + 1);
        cluster_.create_topic(
            {kTopic, 1, replicas, {{"walrus.durability", durability}}, {brokers}});
        catch_up();
        return step_until(
            [this] { return partition_ != nullptr && shard().producers(topic_id()) != nullptr; });
    }

    // Makes the shard of kTopic on other() apply the metadata that waits for it, as a request does.
    void catch_up() {
        std::vector<net::Loop*> loops = {&other().loop()};
        for (ProcessLoop& each : other().platform().further_loops()) loops.push_back(&each);
        const broker::PartitionRoute route =
            other().broker().attach(loops, 0)->route(kTopic, 0).value();
        const std::unique_ptr<broker::LoopBroker> owner =
            other().broker().attach(loops, route.loop);
        owner->catch_up();
        partition_ = dynamic_cast<broker::ClusterPartition*>(owner->find(route));
    }

    // These describe the partition of kTopic on other().  They require create_topic().
    broker::ClusterPartition& partition() { return *partition_; }
    cluster::TopicId topic_id() { return partition_->place().topic; }
    const member::PartitionHost& shard() { return *other().shard_of(kTopic); }
    ProcessLoop& shard_loop() {
        member::ClusterMember& owner = other().member();
        return dynamic_cast<ProcessLoop&>(owner.shard_link(owner.shard_of(topic_id())).loop);
    }

    // Starts appending one record to partition(), ahead of the work that waits for the shard.
    Awaited<broker::AppendOutcome> append(records::BatchProducer producer) {
        const auto store = [](void* outcome, const broker::AppendResult& result) {
            static_cast<Awaited<broker::AppendOutcome>*>(outcome)->callback()(result.outcome);
        };
        const std::string batch = records::make_batch("record", 1, producer);
        partition().append_kept(as_bytes(batch), [](Bytes) { return nullptr; },
                                {.adds_partition = true}, {store, &outcomes_.emplace_back()});
        return outcomes_.back();
    }
    // Appends one record and waits.  Returns true if the record was appended.
    bool append_and_wait(records::BatchProducer producer) {
        const auto outcome = append(producer);
        return await(outcome) && outcome.get() == broker::AppendOutcome::kAppended;
    }

    SimContext context_{testing::test_seed(), testing::test_switch("WALRUS_SIM_TRACE")};
    std::deque<Awaited<broker::AppendOutcome>> outcomes_;  // A closing broker still stores some.
    BrokerCluster cluster_;

private:
    static BrokerSettings with_two_shards(BrokerSettings settings) {
        settings.config.loops = 3;
        settings.config.shards = 2;
        return settings;
    }

    BrokerHost* other_ = nullptr;
    broker::ClusterPartition* partition_ = nullptr;
};

}  // namespace walrus::broker_sim
