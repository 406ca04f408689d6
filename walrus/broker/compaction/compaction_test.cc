#include "walrus/broker/testing/test_transactions.h"

namespace walrus::broker {
namespace {

class CompactionTest : public TransactionalWorld {
protected:
    explicit CompactionTest(ClusterBrokerOptions options = {})
        : TransactionalWorld(std::move(options)) {
        make("t", {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "1"}});
    }

    const cluster::ClusterState& state() { return world_.member(world_.controller()).state(); }
    const cluster::Topic& topic() { return *state().find_topic("t"); }
    void set(const std::string& name, const std::string& value) {
        ASSERT_TRUE(world_.configure(1, "t", {{name, value}}));
    }
    void compact() {
        const Offset end = world_.end_offset(world_.leader("t"), "t").value();
        ASSERT_TRUE(world_.run_until([&] { return topic().compacted.end == end; }, 120'000));
        world_.run_for(100);
    }
    // Appends the record under a new leader, and returns that leader's epoch.
    std::int32_t append_in_new_epoch(const std::string& text) {
        EXPECT_TRUE(world_.transfer(1, "t", world_.follower("t")));
        world_.run_for(200);
        append("t", {text});
        return led("t").client_epoch();
    }
    void expect_epoch(Offset offset, std::int32_t expected) {
        std::optional<std::int32_t> listed;
        led("t").leader_epoch_at(offset, [&](std::int32_t epoch) { listed = epoch; });
        ASSERT_TRUE(world_.run_until([&] { return listed.has_value(); }));
        EXPECT_EQ(listed, expected);
        BatchCursor cursor(world_.fetch(world_.leader("t"), "t", offset));
        EXPECT_EQ(cursor.next().value()->leader_epoch(), expected);
    }
};

TEST_F(CompactionTest, OffsetsKeepTheirLeaderEpochs) {
    std::vector<std::int32_t> epochs;
    for (const char* text : {"a=1", "b=1", "a=2", "c=1"}) {
        epochs.push_back(append_in_new_epoch(text));
        if (epochs.size() > 2) compact();
        for (std::size_t i = 0; i < epochs.size(); ++i) expect_epoch(Offset{i}, epochs[i]);
    }
}

TEST_F(CompactionTest, TheLastRecordOfEachKeyStaysAtItsOffset) {
    EXPECT_EQ(append("t", {"a=0", "no key"}), AppendOutcome::kFailed);
    append("t", {"a=1", "b=1"});
    ASSERT_TRUE(world_.put(1, "t", "no key"));
    append("t", {"a=2", "c=1", "b=2"});
    compact();
    EXPECT_EQ(committed("t"), (Texts{"no key", "a=2", "c=1", "b=2"}));
    append("t", {"c=2"});
    compact();
    EXPECT_EQ(committed("t"), (Texts{"no key", "a=2", "b=2", "c=2"}));
    EXPECT_EQ(offsets_, (std::vector<std::int64_t>{2, 3, 5, 6}));
    EXPECT_EQ(committed("t", Offset{4}), (Texts{"b=2", "c=2"}));
    EXPECT_EQ(world_.offset_at(world_.leader("t"), "t", 0)->offset, Offset{2});
    for (const char* value : {"no key", "2", "2", "2"})
        EXPECT_EQ(world_.get(1, "t").value(), value);
    EXPECT_EQ(world_.get(1, "t").value(), std::nullopt);
}

TEST_F(CompactionTest, AnOutputOfSeveralGroupsKeepsItsOrder) {
    set("cleanup.policy", "delete");
    Texts expected;
    for (int key = 0; key < 100; ++key) {
        append("t", {std::to_string(key) + "=old"});
        expected.push_back(std::to_string(key) + "=" + std::string(40'000, 'x'));
        append("t", {expected.back()});
    }
    set("cleanup.policy", "compact");
    compact();
    EXPECT_TRUE(committed("t") == expected);
    EXPECT_EQ(offsets_.back(), 199);
}

TEST_F(CompactionTest, OldSegmentsAndCompanionsGo) {
    for (const char* text : {"a=1", "a=2", "a=3"}) {
        append("t", {text});
        compact();
    }
    world_.run_for(20'000);
    EXPECT_EQ(topic().first().base, Offset{2}) << "the last with records knows the producers";
    EXPECT_EQ(topic().log_start_offset(), Offset{0});
    EXPECT_EQ(state().data().topics.size(), 2U);
    EXPECT_EQ(world_[1].topic_names(), Texts{"t"});
    ASSERT_TRUE(world_.drop(1, "t"));
    EXPECT_TRUE(world_.run_until([&] { return state().data().topics.empty(); }));
}

TEST_F(CompactionTest, TheMetadataTakesNoCompanionThatIsLateOrLacksRecords) {
    append("t", {"a=1", "a=2"});
    compact();
    cluster::ClusterState copy =
        cluster::ClusterState::restore(as_bytes(state().snapshot())).value();
    const cluster::TopicId id = topic().compacted.companion;
    const auto outcome = [&](cluster::TopicId expected, std::uint64_t base, std::uint64_t end) {
        const cluster::SetCompacted command{topic().id, expected, {id, Offset{base}, Offset{end}}};
        return copy.apply(copy.applied_index() + 1, cluster::Command{{}, command}).outcome;
    };
    EXPECT_EQ(outcome(0, 0, 2), cluster::Outcome::kStaleEpoch);
    EXPECT_EQ(outcome(id, 1, 3), cluster::Outcome::kOutOfRange);
    EXPECT_EQ(outcome(id, 1, 2), cluster::Outcome::kWrongState);
    EXPECT_EQ(outcome(id, 0, 2), cluster::Outcome::kApplied);
}

TEST_F(CompactionTest, ATombstoneStaysForItsTime) {
    set("delete.retention.ms", "60000");
    append("t", {"a=1", "a="});
    compact();
    world_.run_for(55'000);
    EXPECT_EQ(committed("t"), Texts{"a="});
    world_.run_for(25'000);
    EXPECT_EQ(committed("t"), Texts());
    EXPECT_EQ(world_.get(1, "t").value(), std::nullopt);
}

TEST_F(CompactionTest, WhatIsYoungerThanTheLagIsLeftAlone) {
    set("max.compaction.lag.ms", "80000");
    set("min.compaction.lag.ms", "70000");
    append("t", {"a=1", "a=2"});
    world_.run_for(65'000);
    EXPECT_EQ(committed("t"), (Texts{"a=1", "a=2"}));
    world_.run_for(45'000);  // The maximum lag and two check intervals have passed.
    EXPECT_EQ(committed("t"), Texts{"a=2"});
}

TEST_F(CompactionTest, ConsumedRecordsOfACompactedTopicAreNotReclaimed) {
    set("walrus.reclaim.read", "true");
    append("t", {"a=1"});
    compact();
    append("t", {"b=1"});
    world_.member(world_.leader("t")).roll_over(topic().id);
    ASSERT_TRUE(world_.commit("group", "t", 2));
    world_.run_for(30'000);
    EXPECT_EQ(committed("t"), (Texts{"a=1", "b=1"}));
}

TEST_F(CompactionTest, NewerSegmentsPushCompactedRecordsOutOfRetentionBytes) {
    append("t", {"a=1", "b=1", "c=1"});
    compact();
    set("cleanup.policy", "delete");
    append("t", {"d=" + std::string(2'000, 'x')});
    world_.member(world_.leader("t")).roll_over(topic().id);
    set("retention.bytes", "1000");
    ASSERT_TRUE(world_.run_until([&] { return topic().log_start_offset() == Offset{2}; }));
    const cluster::TopicId next = state().data().next_topic;
    world_.run_for(40'000);
    EXPECT_EQ(state().data().next_topic, next) << "nothing is rewritten again";
}

TEST_F(CompactionTest, NeitherAnOpenNorAnAbortedTransactionReplacesARecord) {
    const Transactor who = init("p");
    write(who, "t", "a=committed");
    end(who, true);
    write(who, "t", "a=aborted");
    world_.run_for(50'000);
    EXPECT_EQ(topic().compacted.end, Offset{2});
    end(who, false);
    compact();
    EXPECT_EQ(committed("t"), Texts{"a=committed"});
}

TEST_F(CompactionTest, WhatWasDeletedDoesNotComeBack) {
    set("cleanup.policy", "compact,delete");
    append("t", {"a=1", "b=1", "c=1"});
    compact();
    view("t").delete_records(Offset{2}, [](const Status&) {});
    append("t", {"d=1"});
    compact();
    EXPECT_EQ(topic().log_start_offset(), Offset{2});
    EXPECT_EQ(committed("t", Offset{2}), (Texts{"c=1", "d=1"}));
}

TEST_F(CompactionTest, AnAssignmentMovesWhatIsCompactedToo) {
    append("t", {"a=1", "a=2"});
    compact();
    for (const BrokerId node : {1, 3}) {
        world_[2].assign({"t", 0}, {node}, [](const Status& status) { EXPECT_TRUE(status); });
        ASSERT_TRUE(world_.run_until([&] {
            const Assignment now = world_[2].find("t", 0)->assignment();
            return now.nodes == std::vector{node} && now.adding.empty() && now.removing.empty();
        }));
    }
    world_.kill(1);
    EXPECT_EQ(world_.leader("t"), 3U);
    EXPECT_EQ(committed("t"), Texts{"a=2"});
}

TEST_F(CompactionTest, NoKeyLosesItsValueWhicheverNodeDiesMeanwhile) {
    SeededRandom random(seed_);
    std::map<char, std::string> last;
    for (int round = 0; round < 12; ++round) {
        for (int i = 0; i < 5; ++i) {
            const char key = static_cast<char>('a' + random.next() % 12);
            append("t", {last[key] = key + ("=" + std::to_string(random.next()))});
        }
        const cluster::TopicId next = state().data().next_topic;
        ASSERT_TRUE(world_.run_until([&] { return state().data().next_topic > next; }));
        world_.run_for(random.next() % 40);
        restart(1 + random.next() % 3);
        std::map<char, std::string> found;
        for (const std::string& text : committed("t")) found[text.front()] = text;
        ASSERT_EQ(found, last) << "round " << round;
    }
    compact();
    EXPECT_EQ(committed("t").size(), last.size());
}

class ScarceMemoryCompactionTest : public CompactionTest {
protected:
    ScarceMemoryCompactionTest() : CompactionTest({.compaction_key_bytes = 1}) {}
};

TEST_F(ScarceMemoryCompactionTest, AShortenedCompactionContinuesBeforeTheNextCheck) {
    for (const char* text : {"a=1", "b=1", "a=2", "b=2"}) append("t", {text});
    ASSERT_TRUE(world_.run_until([&] { return topic().compacted.end > Offset{0}; }, 120'000));
    ASSERT_LT(topic().compacted.end, Offset{4});
    world_.run_for(5'000);
    EXPECT_EQ(committed("t"), (Texts{"a=2", "b=2"}));
}

}  // namespace
}  // namespace walrus::broker
