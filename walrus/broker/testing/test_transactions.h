// A cluster of three with transactional producers and readers of what counts, as clients would be.
#pragma once

#include <gtest/gtest.h>

#include "walrus/broker/coordinator/coordinator_state.h"
#include "walrus/broker/partition/batch_cursor.h"
#include "walrus/broker/testing/test_world.h"
#include "walrus/broker/transactions/transaction_coordinator.h"
#include "walrus/records/batch_check.h"
#include "walrus/records/batch_copy.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {

class TransactionalWorld : public ::testing::Test {
protected:
    using Texts = std::vector<std::string>;

    explicit TransactionalWorld(ClusterBrokerOptions options = {},
                                std::optional<RestoreRequest> restore = {},
                                std::uint64_t seed_offset = 0)
        : world_(seed_ + seed_offset) {
        world_.restore = std::move(restore);
        world_.broker_options = std::move(options);
        world_.make(3);
        world_.network().set_delay_ms(4);
    }

    void make(const std::string& topic, std::vector<ConfigEntry> configs = {}) {
        ASSERT_TRUE(
            world_.create(world_.controller(), {.name = topic, .configs = std::move(configs)}));
        world_.run_for(50);
    }
    // Returns the coordinator of a transactional id.  In the metadata, all ids have the same.
    TransactionCoordinator& coordinator(const std::string& name = "p") {
        return *world_[coordinating_broker(name)].transactions();
    }
    cluster::NodeId coordinating_broker(const std::string& name = "p") {
        return world_.broker_options.uses_group_logs &&
                       world_.max_cluster_version == cluster::kMaxClusterVersion
                   ? world_.coordinator(name)
                   : world_.controller();
    }
    PartitionView& view(const std::string& topic) {
        return *world_[world_.leader(topic)].find(topic, 0);
    }
    Partition& led(const std::string& topic) {
        return *world_.partition(world_.leader(topic), topic);
    }

    // Asks again as long as a client would.
    ErrorCode ask(Transactor& who,
                  const std::function<void(TransactionCoordinator::Done)>& request) {
        for (int tries = 0;; ++tries) {
            std::optional<ErrorCode> error;
            request([&](ErrorCode told, const Transactor& now) {
                error = told;
                if (now.producer > 0) who = now;
            });
            WALRUS_ASSERT(world_.run_until([&] { return error.has_value(); }));
            const bool again = error == ErrorCode::kCoordinatorLoadInProgress ||
                               error == ErrorCode::kNotCoordinator ||
                               error == ErrorCode::kConcurrentTransactions;
            if (!again || tries == 200) return *error;
            world_.run_for(50);
        }
    }
    Transactor init(const std::string& name, std::int64_t timeout_ms = 900'000) {
        Transactor who{name};
        EXPECT_EQ(ask(who, [&](auto done) { coordinator(who.name).init(who, timeout_ms, done); }),
                  ErrorCode::kNone);
        return who;
    }
    ErrorCode add(Transactor who, const std::string& topic) {
        return ask(who, [&](auto done) { coordinator(who.name).add(who, {{topic, 0}}, done); });
    }
    ErrorCode add_group(Transactor who, const std::string& group) {
        return ask(who, [&](auto done) { coordinator(who.name).add_group(who, group, done); });
    }
    ErrorCode add_offset(Transactor who, const std::string& group, const std::string& topic,
                         std::uint64_t offset) {
        return add_offsets(std::move(who), group, {{topic, 0, {Offset{offset}}}});
    }
    ErrorCode add_offsets(Transactor who, const std::string& group,
                          const std::vector<OffsetCommit>& offsets, bool adds_group = false) {
        return ask(who, [&](auto done) {
            world_.offsets(group).commit_in_transaction(
                {who, group, offsets, adds_group, [] { return ErrorCode::kNone; },
                 [done](ErrorCode error) { done(error, {}); }});
        });
    }
    ErrorCode end(Transactor who, bool commits) {
        return ask(who, [&](auto done) { coordinator(who.name).end(who, commits, done); });
    }

    // "key=value", "key=" for a tombstone, or a value alone.
    AppendOutcome append(const std::string& topic, const Texts& texts, const Transactor& who = {},
                         bool is_transactional = true) {
        std::int32_t& sequence = sequences_[{topic, who.producer, who.epoch}];
        records::RecordBatchBuilder builder(
            {who.producer, who.epoch, sequence, is_transactional && who.producer > 0});
        for (const std::string_view text : texts) {
            const std::size_t sign = text.find('=');
            records::Record record{.timestamp_ms = 1};
            if (sign != text.npos) record.key = as_bytes(text.substr(0, sign));
            if (!text.ends_with('=')) record.value = as_bytes(text.substr(sign + 1));
            builder.add(record);
        }
        const std::string batch = std::move(builder).finish();
        std::optional<AppendOutcome> outcome = AppendOutcome::kFailed;
        const auto tell = [](void* to, const AppendResult& result) {
            *static_cast<std::optional<AppendOutcome>*>(to) = result.outcome;
        };
        for (int tries = 0; tries < 500 && outcome == AppendOutcome::kFailed; ++tries) {
            if (tries > 0) world_.run_for(50);
            outcome.reset();
            led(topic).append(as_bytes(batch), Acks::kAll, {tell, &outcome});
            WALRUS_ASSERT(world_.run_until([&] { return outcome.has_value(); }));
        }
        if (outcome == AppendOutcome::kDuplicate) outcome = AppendOutcome::kAppended;
        if (outcome == AppendOutcome::kAppended)
            sequence += static_cast<std::int32_t>(texts.size());
        return *outcome;
    }
    void write(const Transactor& who, const std::string& topic, const std::string& text) {
        ASSERT_EQ(add(who, topic), ErrorCode::kNone);
        ASSERT_EQ(append(topic, {text}, who), AppendOutcome::kAppended);
    }

    // Up to the last stable offset, in small fetches; offsets_ has where each was.
    Texts committed(const std::string& topic, Offset from = {}) {
        Texts texts;
        offsets_.clear();
        for (int failures = 0; failures < 200;) {
            std::optional<FetchedBatches> fetched;
            Partition& partition = led(topic);
            partition.fetch_committed(partition.weak_from_this(), from, 300,
                                      [&](FetchedBatches got) { fetched = std::move(got); });
            WALRUS_ASSERT(world_.run_until([&] { return fetched.has_value(); }));
            if (!fetched->status) {
                ++failures;
                world_.run_for(50);
                continue;
            }
            if (fetched->pieces.empty()) return texts;
            take(*fetched, std::exchange(from, fetched->end), texts);
        }
        ADD_FAILURE() << topic << " cannot be read at " << from.value;
        return texts;
    }

    // Appends these changes to the log of `name` behind its coordinator's back, and replaces that.
    void overwrite_log(const std::string& name, std::map<std::string, std::string> changes) {
        const cluster::NodeId at = world_.coordinator(name);
        world_.run_for(500);
        const std::uint32_t number = cluster::coordinator_log_number(name);
        const cluster::TopicId log =
            world_.member(at).state().find_topic(cluster::coordinator_log_name(number))->id;
        member::PartitionHost& host = world_.host(at, log);
        const CoordinatorBatch batch{host.committed_end(log).value(), {}, std::move(changes)};
        bool is_stored = false;
        host.append(log, {.records = 1, .data = Payload(encode(batch, {}).at(0))},
                    [&](const cluster::AppendDone&) { is_stored = true; });
        ASSERT_TRUE(world_.run_until([&] { return is_stored; }));
        // The coordinator's next round fails, and it loads the log again.
        world_[at].transactions()->end({name}, false, [](ErrorCode, const Transactor&) {});
        world_.run_for(500);
    }

    void restart(cluster::NodeId node) {
        world_.kill(node);
        world_.run_for(2'000);
        world_.start(node);
        ASSERT_TRUE(world_.wait_for_live(3));
    }

    const std::uint64_t seed_ = testing::test_seed();
    World world_;
    std::vector<std::int64_t> offsets_;

private:
    void take(const FetchedBatches& fetched, Offset from, Texts& texts) {
        BatchCursor cursor(fetched);
        while (const auto batch = cursor.next().value()) {
            EXPECT_TRUE(batch->verify(records::Gaps::kTaken));
            const Offset base{static_cast<std::uint64_t>(batch->base_offset())};
            if (!records::is_committed(records::stamp_of(*batch), base, fetched.aborted)) continue;
            const auto note = [&](const records::Record& record) {
                texts.push_back(record.key ? std::string(as_text(*record.key)) + "=" : "");
                texts.back() += as_text(record.value.value_or(Bytes()));
                offsets_.push_back(record.offset);
            };
            EXPECT_TRUE(records::for_each_record(*batch, client_offset(from), note));
        }
    }

    std::map<std::tuple<std::string, std::int64_t, std::int16_t>, std::int32_t> sequences_;
};

}  // namespace walrus::broker
