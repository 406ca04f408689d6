// What can happen to a partition while a worker thread converts a batch to its compression.type.
#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/testing/test_transactions.h"
#include "walrus/records/test_make_batch.h"

namespace walrus::broker {
namespace {

// It is a base class, so that it outlives the brokers.
struct HeldCompressions {
    std::vector<std::function<void()>> jobs;
    std::vector<AppendResult> results;
};

class RecompressionTest : protected HeldCompressions, public TransactionalWorld {
protected:
    RecompressionTest()
        : TransactionalWorld({.run_compression = [&held = jobs](std::function<void()> job) {
              held.push_back(std::move(job));
          }}) {
        make("t", {{"compression.type", "zstd"}});
    }

    void send(const std::string& value, records::BatchProducer producer = {}) {
        world_.produce_later(
            world_.leader("t"), "t", {value}, producer,
            [&all = results](const AppendResult& result) { all.push_back(result); });
        ASSERT_TRUE(world_.run_until([&] { return !jobs.empty(); }));
    }
    void await_results(std::size_t count) {
        ASSERT_TRUE(world_.run_until([&] {
            for (const auto& job : std::exchange(jobs, {})) job();
            return results.size() == count;
        }));
    }
};

TEST_F(RecompressionTest, ASlowJobDelaysOnlyItsPartitionAndIsNotOvertaken) {
    send("converted");
    make("other");
    EXPECT_EQ(append("other", {"x"}), AppendOutcome::kAppended);
    ASSERT_TRUE(world_.configure(world_.leader("t"), "t", {{"compression.type", "producer"}}));
    send("unchanged");
    world_.run_for(world_.broker_options.patience_ms + 100);
    EXPECT_TRUE(results.empty());
    await_results(2);
    EXPECT_EQ(committed("t"), (Texts{"converted", "unchanged"}));
    EXPECT_EQ(world_[world_.leader("t")].room().bytes(), 0U);
}

TEST_F(RecompressionTest, ABatchWhoseTransactionIsAbortedMeanwhileComesBeforeItsMarker) {
    const Transactor who = init("id");
    ASSERT_EQ(add(who, "t"), ErrorCode::kNone);
    send("late", {who.producer, who.epoch, 0, true});
    coordinator("id").end(who, false, [](ErrorCode, const Transactor&) {});
    world_.run_for(500);
    await_results(1);
    EXPECT_EQ(results[0].base_offset, Offset{0});
    EXPECT_EQ(results[0].outcome, AppendOutcome::kAppended);
    send("next");
    await_results(2);
    EXPECT_EQ(committed("t"), Texts{"next"});
}

TEST_F(RecompressionTest, ABrokersOwnBatchIsNotRejectedForGrowing) {
    const std::string batch = records::make_batch("x");
    make("full", {{"compression.type", "gzip"}, {"max.message.bytes", "70"}});
    static_cast<ClusterPartitionView&>(view("full"))
        .append({.records = 1, .data = Payload(batch)},
                [&](const AppendResult& result) { results.push_back(result); });
    await_results(1);
    EXPECT_EQ(committed("full"), Texts{"x0"});
}

TEST_F(RecompressionTest, AJobMayOutliveItsTopic) {
    send("x");
    ASSERT_TRUE(world_.drop(world_.leader("t"), "t"));
    world_.run_for(2'000);
    await_results(1);
    EXPECT_EQ(results[0].status.error().code, Errc::kNotFound);
}

TEST_F(RecompressionTest, AJobMayOutliveItsBroker) {
    send("x");
    world_.kill(world_.leader("t"));
    await_results(1);
    EXPECT_EQ(results[0].status.error().code, Errc::kClosed);
}

}  // namespace
}  // namespace walrus::broker
