#include "walrus/cluster/member/member.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "walrus/cluster/member/test_members.h"
#include "walrus/testing/seed.h"

namespace walrus::member {
namespace {

class MemberTest : public ::testing::Test {
protected:
    void start_single() {
        ASSERT_TRUE(members_.bootstrap(1));
        const Status started = members_.start(1);
        ASSERT_TRUE(started) << started.error().to_string();
        ASSERT_TRUE(members_.wait_for_live(1));
    }

    TestMembers members_{testing::test_seed()};
};

TEST_F(MemberTest, ALoneMemberStoresAndReadsBack) {
    start_single();
    const cluster::TopicId topic = members_.create_topic(1, "t", single_config());
    EXPECT_EQ(members_.append(topic, "one"), Offset{0});
    EXPECT_EQ(members_.append(topic, "two"), Offset{1});
    EXPECT_EQ(members_.read_all(1, topic), (std::vector<std::string>{"one", "two"}));
    EXPECT_EQ(members_[1].readable_end(topic), Offset{2});
    EXPECT_TRUE(members_.node(1).watcher->topics.contains(topic));
    EXPECT_GT((members_.node(1).watcher->readable_of[{topic, 1}]), 0);
    EXPECT_EQ(members_[1].controller(), 1U);
}

TEST_F(MemberTest, ARestartKeepsEverything) {
    start_single();
    const cluster::TopicId topic = members_.create_topic(1, "t", single_config());
    std::vector<std::string> written;
    for (int life = 0; life < 3; ++life) {
        for (int i = 0; i < 20; ++i) {
            written.push_back("record " + std::to_string(written.size()));
            ASSERT_EQ(members_.append(topic, written.back()), Offset{written.size() - 1});
        }
        if (life == 1) {
            members_.cut_power(1);
        } else {
            ASSERT_TRUE(members_.stop(1));
        }
        const Status started = members_.start(1);
        ASSERT_TRUE(started) << started.error().to_string();
        ASSERT_TRUE(members_.wait_for_live(1));
    }
    ASSERT_TRUE(members_.append(topic, "last"));
    written.emplace_back("last");
    EXPECT_EQ(members_.read_all(1, topic), written);
}

// The other copies acknowledge; what the leader cannot write must not fill its memory.
TEST_F(MemberTest, ALeaderWhoseDiskIsFullTakesOnlySoMuch) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(1, "t", triple_config());
    ASSERT_TRUE(members_.append(topic, "first"));
    ClusterMember& leader = *members_.leader_of(topic);
    TestNode& node = members_.node(leader.identity().node);
    node.disk->set_capacity(node.disk->used_bytes());
    const std::string data(64 << 10, 'x');
    const std::uint64_t most = 2 * (node.options.ring_size_bytes + node.options.log_file_bytes);
    auto outcome = cluster::AppendOutcome::kCommitted;
    std::uint64_t taken = 0;
    while (outcome == cluster::AppendOutcome::kCommitted && taken * data.size() < most) {
        std::optional<cluster::AppendDone> done;
        leader.append(topic, {.records = 1, .data = Payload(data)},
                      [&](const cluster::AppendDone& answer) { done = answer; });
        ASSERT_TRUE(members_.run_until([&] { return done.has_value(); }));
        outcome = done->outcome;
        if (outcome == cluster::AppendOutcome::kCommitted) ++taken;
    }
    EXPECT_EQ(outcome, cluster::AppendOutcome::kBusy) << taken;
    EXPECT_FALSE(leader.space());

    node.disk->set_capacity(~std::uint64_t{0});
    EXPECT_TRUE(members_.run_until([&] { return leader.space().has_value(); }));
    EXPECT_TRUE(members_.append(topic, "last"));
    EXPECT_EQ(members_.read_all(leader.identity().node, topic).size(), taken + 2);
}

TEST_F(MemberTest, AReadBeginsInsideABatch) {
    start_single();
    const cluster::TopicId topic = members_.create_topic(1, "t", single_config());
    std::optional<cluster::AppendDone> done;
    members_[1].append(topic, {.records = 10, .data = Payload("ten")},
                       [&](const cluster::AppendDone& answer) { done = answer; });
    ASSERT_TRUE(members_.run_until([&] { return done.has_value(); }));
    const auto batches = members_.read(1, topic, Offset{7});
    ASSERT_TRUE(batches) << batches.error().to_string();
    ASSERT_EQ(batches->size(), 1U);
    EXPECT_EQ(batches->front().offset, Offset{0});
    EXPECT_EQ(batches->front().records, 10U);
    EXPECT_EQ(members_.read(1, topic, Offset{10}).error().code, Errc::kOutOfRange);
}

TEST_F(MemberTest, ThreeMembersAcknowledgeByQuorum) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(2, "t", triple_config());
    ASSERT_TRUE(members_.append(topic, "one"));
    ASSERT_TRUE(members_.append(topic, "two"));
    for (const cluster::NodeId id : {1, 2, 3}) {
        ASSERT_TRUE(
            members_.run_until([&] { return members_[id].readable_end(topic) == Offset{2}; }));
        EXPECT_EQ(members_.read_all(id, topic), (std::vector<std::string>{"one", "two"}));
    }
    EXPECT_TRUE(members_.states_agree());
}

TEST_F(MemberTest, WhatRotsOnOneDiskIsReplacedFromTheOthers) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(1, "t", triple_config());
    const std::string data = "what shall rot";
    ASSERT_TRUE(members_.append(topic, data));
    const cluster::NodeId id = members_.leader_of(topic)->identity().node % 3 + 1;
    // A start reads the last file of a log, and refuses one that is damaged.
    Offset end{1};
    while (end.value * (64 << 10) < 2 * members_.defaults().log_file_bytes) {
        ASSERT_TRUE(members_.append(topic, std::string(64 << 10, 'x')));
        end = end + 1;
    }
    const auto has_all = [&] { return members_[id].readable_end(topic) == end; };
    ASSERT_TRUE(members_.run_until(has_all));
    ASSERT_TRUE(members_.stop(id));
    testing::SimEnv& disk = *members_.node(id).disk;
    int flips = 0;
    for (const std::string& path : disk.files()) {
        const auto bytes = disk.read_file(path);
        const std::size_t at = bytes ? as_text(*bytes).find(data) : std::string_view::npos;
        if (at == std::string_view::npos) continue;
        disk.flip_bit(path, at * 8);
        ++flips;
    }
    ASSERT_EQ(flips, 1);
    ASSERT_TRUE(members_.start(id));
    ASSERT_TRUE(members_.run_until(has_all));
    EXPECT_EQ(members_.read(id, topic, Offset{0}).error().code, Errc::kCorruption);
    EXPECT_TRUE(members_.run_until([&] {
        const auto batches = members_.read(id, topic, Offset{0});
        return batches && batches->front().data.text() == data;
    }));
}

TEST_F(MemberTest, ALoweredReplicationFactorReachesTheOpenSegmentOfAnIdlePartition) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId id = members_.create_topic(1, "t", triple_config());
    ASSERT_TRUE(members_.append(id, "record"));
    const auto partition = [&] { return members_[1].state().topic(id); };
    ASSERT_TRUE(
        members_.propose(1, cluster::UpdateTopic{id, partition()->version, single_config()}));
    EXPECT_TRUE(members_.run_until([&] {
        return partition()->last().replicas.size() == 1 && partition()->last().ack_quorum == 1;
    }));
}

TEST_F(MemberTest, NothingIsAcknowledgedWithoutAQuorum) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(1, "t", triple_config());
    ASSERT_TRUE(members_.append(topic, "one"));
    const cluster::NodeId leader = members_.leader_of(topic)->identity().node;
    members_.network().isolate(leader);
    bool acknowledged = false;
    members_[leader].append(topic, {.records = 1, .data = Payload("lost?")},
                            [&](const cluster::AppendDone& done) {
                                acknowledged = done.outcome == cluster::AppendOutcome::kCommitted;
                            });
    members_.run_for(10'000);
    EXPECT_FALSE(acknowledged);
}

TEST_F(MemberTest, AReadThatCannotBeConfirmedIsAnsweredInTime) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(1, "t", triple_config());
    ASSERT_TRUE(members_.append(topic, "one"));
    const cluster::NodeId leader = members_.leader_of(topic)->identity().node;
    members_.network().isolate(leader);
    std::optional<cluster::ReadDone> read;
    members_[leader].confirm_read(topic, [&](const cluster::ReadDone& done) { read = done; });
    ASSERT_TRUE(members_.run_until([&] { return read.has_value(); }, 3'000));
    EXPECT_FALSE(read->confirmed);
}

TEST_F(MemberTest, ATopicIsWritableAgainAfterItsLeaderDied) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(1, "t", triple_config());
    std::vector<std::string> written;
    for (int round = 0; round < 3; ++round) {
        for (int i = 0; i < 5; ++i) {
            written.push_back("record " + std::to_string(written.size()));
            ASSERT_TRUE(members_.append(topic, written.back()));
        }
        ClusterMember* leader = members_.leader_of(topic);
        ASSERT_NE(leader, nullptr);
        const cluster::NodeId killed = leader->identity().node;
        members_.kill(killed);
        written.push_back("after kill " + std::to_string(round));
        ASSERT_TRUE(members_.append(topic, written.back())) << "round " << round;
        const std::vector<std::string> found = members_.read_anywhere(topic);
        // Appends are not idempotent here, but none was repeated: each was acknowledged at once.
        EXPECT_EQ(found, written);
        const Status started = members_.start(killed);
        ASSERT_TRUE(started) << started.error().to_string();
        ASSERT_TRUE(members_.wait_for_live(3));
    }
    EXPECT_TRUE(members_.states_agree());
}

TEST_F(MemberTest, ALeaderWhoseProcessEndedIsReplacedBeforeAnyTimeout) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(1, "t", triple_config());
    for (int round = 0; round < 6; ++round) {
        ASSERT_TRUE(members_.append(topic, "before"));
        members_.run_for(200);
        const cluster::NodeId killed = members_.leader_of(topic)->identity().node;
        members_.kill(killed);
        members_.network().tell_lost(killed);
        EXPECT_TRUE(members_.append(topic, "after", 450)) << "node " << killed;
        const Status started = members_.start(killed);
        ASSERT_TRUE(started) << started.error().to_string();
        ASSERT_TRUE(members_.wait_for_live(3));
    }
    EXPECT_TRUE(members_.states_agree());
}

TEST_F(MemberTest, RestartsOfEverybodyKeepTheMetadata) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(3, "t", triple_config());
    ASSERT_TRUE(members_.append(topic, "first"));
    for (int round = 0; round < 3; ++round) {
        for (const cluster::NodeId id : {1, 2, 3}) {
            if (round == 1) {
                members_.cut_power(id);
            } else {
                members_.kill(id);
            }
        }
        for (const cluster::NodeId id : {1, 2, 3}) {
            const Status started = members_.start(id);
            ASSERT_TRUE(started) << started.error().to_string();
        }
        ASSERT_TRUE(members_.wait_for_live(3)) << "round " << round;
        ASSERT_TRUE(members_.append(topic, "round " + std::to_string(round)));
        EXPECT_TRUE(members_.states_agree());
        EXPECT_NE(members_[1].state().find_topic("t"), nullptr);
    }
    EXPECT_EQ(members_.read_anywhere(topic),
              (std::vector<std::string>{"first", "round 0", "round 1", "round 2"}));
}

TEST_F(MemberTest, ABarrierSeesWhatWasCommittedElsewhere) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(1, "t", triple_config());
    for (const cluster::NodeId id : {1, 2, 3}) {
        std::optional<Status> passed;
        members_[id].read_barrier([&](Status status) { passed = std::move(status); });
        ASSERT_TRUE(members_.run_until([&] { return passed.has_value(); }));
        EXPECT_TRUE(*passed);
        EXPECT_NE(members_[id].state().topic(topic), nullptr);
    }
}

// The leader knows how far everybody is.
TEST_F(MemberTest, TheLeaderTellsWhoHasTheLog) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::NodeId leader = members_[1].controller();
    EXPECT_TRUE(members_.run_until([&] {
        const auto facts = members_[leader].metadata_facts();
        return facts.replicated.size() == 3 &&
               facts.replicated.at(leader % 3 + 1) >= facts.commit_index;
    }));
    EXPECT_TRUE(members_[leader % 3 + 1].metadata_facts().replicated.empty());
}

TEST_F(MemberTest, CallsAreAnsweredOnceOrTimeOut) {
    ASSERT_TRUE(members_.make_cluster({1, 2}));
    members_[2].set_call_handler([](cluster::NodeId from, std::string_view request,
                                    const std::function<void(std::string)>& answer) {
        if (request == "silence") return;
        answer(std::string(request) + " from " + std::to_string(from));
        answer("again");
    });
    std::vector<Result<std::string>> answers;
    const auto note = [&](Result<std::string> answer) { answers.push_back(std::move(answer)); };
    members_[1].call(2, "hello", 1'000, note);
    members_[2].call(2, "self", 1'000, note);
    members_[1].call(2, "silence", 1'000, note);
    members_[2].call(1, "nobody home", 1'000, note);
    members_[1].call(9, "stranger", 1'000, note);
    ASSERT_TRUE(members_.run_until([&] { return answers.size() == 5; }));
    EXPECT_EQ(answers[0].value(), "self from 2");
    EXPECT_EQ(answers[1].value(), "hello from 1");
    EXPECT_EQ(answers[2].error().code, Errc::kUnsupported);
    EXPECT_EQ(answers[3].error().code, Errc::kTimeout);
    EXPECT_EQ(answers[4].error().code, Errc::kTimeout);
}

TEST_F(MemberTest, ACallDoesNotWaitForANodeThatIsTakenForDead) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    members_.kill(3);
    std::optional<Result<std::string>> answer;
    members_[1].call(3, "hello", 3'600'000, [&](Result<std::string> told) { answer = told; });
    ASSERT_TRUE(members_.run_until([&] { return answer.has_value(); }));
    EXPECT_EQ(answer->error().code, Errc::kTimeout);
    EXPECT_FALSE(members_[1].state().node(3)->serves());
}

// --- error paths ---

TEST_F(MemberTest, BadFramesAreDropped) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    const cluster::TopicId topic = members_.create_topic(1, "t", triple_config());
    for (std::uint8_t channel = 0; channel < 5; ++channel) {
        for (const std::string& frame :
             {std::string(), std::string("\x01"), std::string(100, 'x'), std::string(100, '\0')}) {
            members_.network().inject(2, TestMembers::address_of(1), channel, frame);
        }
    }
    EXPECT_TRUE(members_.append(topic, "still alive"));
    EXPECT_FALSE(members_.node(1).watcher->failure);
}

TEST_F(MemberTest, ABatchThatIsTooLargeIsRefused) {
    start_single();
    const cluster::TopicId topic = members_.create_topic(1, "t", single_config());
    std::optional<cluster::AppendDone> done;
    members_[1].append(topic, {.records = 1, .data = Payload(std::string(1 << 20, 'x'))},
                       [&](const cluster::AppendDone& answer) { done = answer; });
    ASSERT_TRUE(members_.run_until([&] { return done.has_value(); }));
    EXPECT_EQ(done->outcome, cluster::AppendOutcome::kTooLarge);
    EXPECT_TRUE(members_.append(topic, "small"));
}

TEST_F(MemberTest, AProposalWithoutALeaderTimesOut) {
    ASSERT_TRUE(members_.make_cluster({1, 2, 3}));
    members_.kill(2);
    members_.kill(3);
    members_.run_for(5'000);
    const auto result = members_.propose(1, cluster::InitProducer{.name = "p"});
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().code, Errc::kTimeout);
}

TEST_F(MemberTest, AFailedDiskEndsTheMember) {
    start_single();
    const cluster::TopicId topic = members_.create_topic(1, "t", single_config());
    members_.node(1).disk->fail_when(
        testing::fault_on(testing::SimOperation::Kind::kDurableWrite, "replicas"), Errc::kIo);
    members_.node(1).disk->fail_when(
        testing::fault_on(testing::SimOperation::Kind::kSync, "replicas"), Errc::kIo);
    bool answered = false;
    members_[1].append(topic, {.records = 1, .data = Payload("lost")},
                       [&](const cluster::AppendDone&) { answered = true; });
    EXPECT_TRUE(members_.run_until([&] { return members_.node(1).watcher->failure.has_value(); }));
    EXPECT_FALSE(answered);
}

}  // namespace
}  // namespace walrus::member
