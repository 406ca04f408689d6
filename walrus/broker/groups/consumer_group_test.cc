#include "walrus/broker/groups/consumer_group.h"

#include <gtest/gtest.h>

#include "walrus/base/random.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

class ConsumerGroupTest : public ::testing::Test {
protected:
    struct Client {
        std::int32_t epoch = 0;
        PartitionIds owned = {};
        std::vector<std::string> topics = {"a"};
        std::optional<std::string> instance = {};
    };

    ErrorCode beat(const std::string& id, bool is_heard = true) {
        Client& client = clients_[id];
        const TopicView view{[&](const std::string& name) {
                                 return TopicShape{{static_cast<std::byte>(name[0])}, sizes_[name]};
                             },
                             {}};
        const ConsumerAnswer answer =
            group_.heartbeat({.who = {"g", client.epoch, id, client.instance},
                              .rebalance_timeout_ms = 10'000,
                              .topics = client.topics,
                              .assignor = assignor_,
                              .owned = client.owned},
                             view, now_ms_);
        if (!is_heard || answer.error != ErrorCode::kNone) return answer.error;
        client.epoch = answer.epoch;
        client.owned = answer.assigned.value_or(client.owned);
        return answer.error;
    }
    void leave(const std::string& id, std::int32_t how = ConsumerHeartbeat::kLeaves) {
        clients_[id].epoch = how;
        beat(id);
        clients_.erase(id);
    }
    void settle() {
        for (int round = 0; round < 5; ++round)
            for (const auto& [id, client] : clients_) ASSERT_EQ(beat(id), ErrorCode::kNone);
        ASSERT_EQ(group_.state(), GroupState::kStable);
    }

    ConsumerGroup group_;
    std::map<std::string, Client> clients_;
    std::map<std::string, std::uint32_t> sizes_ = {{"a", 6}, {"b", 6}};
    std::string assignor_ = "uniform";
    std::uint64_t now_ms_ = 0;
};

TEST_F(ConsumerGroupTest, ANewcomerTakesOnlyWhatEvensItOut) {
    clients_ = {{"1", {}}, {"2", {}}};
    settle();
    const auto before = clients_;
    beat("3");
    EXPECT_TRUE(clients_["3"].owned.empty()) << "the others have not let go";
    settle();
    for (const auto& [id, client] : clients_) EXPECT_EQ(client.owned.size(), 2U);
    for (const auto& [id, client] : before)
        EXPECT_TRUE(std::ranges::includes(client.owned, clients_[id].owned));
    EXPECT_EQ(group_.check_commit({"g", before.at("1").epoch, "1"}), ErrorCode::kStaleMemberEpoch);
}

TEST_F(ConsumerGroupTest, AnOlderEpochCommitsOnlyThePartitionsThatTheMemberHasOwnedSince) {
    beat("1");
    const std::int32_t old_epoch = clients_["1"].epoch;
    const auto committable = [](const ConsumerGroup& group, std::int32_t epoch) {
        PartitionIds accepted;
        for (std::int32_t i = 0; i < 6; ++i)
            if (group.check_commit({"g", epoch, "1"}, {{"a", i}}) == ErrorCode::kNone)
                accepted.emplace(TopicUuid{std::byte{'a'}}, i);
        return accepted;
    };
    beat("2");
    settle();
    const PartitionIds kept = clients_["1"].owned;
    EXPECT_EQ(committable(group_, old_epoch), kept);
    group_.take_changes();
    const std::string image = group_.image();
    leave("2");
    settle();
    EXPECT_EQ(committable(group_, old_epoch), kept) << "the others had another owner meanwhile";
    EXPECT_TRUE(committable(group_, old_epoch - 1).empty());
    EXPECT_TRUE(committable(group_, clients_["1"].epoch + 1).empty());

    const auto restored = ConsumerGroup::restore(image + group_.take_changes(), now_ms_);
    EXPECT_EQ(committable(restored.value(), old_epoch), kept);
}

TEST_F(ConsumerGroupTest, RangesGiveTheSameNumbersOfEachTopic) {
    assignor_ = "range";
    for (const char* id : {"1", "2", "3", "4"}) clients_[id].topics = {"a", "b"};
    settle();
    const TopicUuid a{std::byte{'a'}};
    const TopicUuid b{std::byte{'b'}};
    EXPECT_EQ(clients_["2"].owned, (PartitionIds{{{a, 2}, {a, 3}, {b, 2}, {b, 3}}}));
    EXPECT_EQ(clients_["4"].owned.size(), 2U);
}

TEST_F(ConsumerGroupTest, AStaticMemberComesBackWithoutARebalance) {
    clients_ = {{"1", {.instance = "i"}}, {"2", {}}};
    settle();
    const Client before = clients_["1"];
    clients_["3"].instance = "i";
    EXPECT_EQ(beat("3"), ErrorCode::kUnreleasedInstanceId);
    leave("1", ConsumerHeartbeat::kWillBeBack);
    settle();
    EXPECT_EQ(clients_["3"].owned, before.owned);
    EXPECT_EQ(clients_["3"].epoch, before.epoch);
}

TEST_F(ConsumerGroupTest, RangesBeginWithTheStaticMembers) {
    assignor_ = "range";
    clients_ = {{"1", {}}, {"2", {.instance = "y"}}, {"3", {.instance = "x"}}};
    settle();
    EXPECT_EQ(clients_["3"].owned.begin()->second, 0);
    EXPECT_EQ(clients_["2"].owned.begin()->second, 2);
    EXPECT_EQ(clients_["1"].owned.begin()->second, 4);
}

TEST_F(ConsumerGroupTest, AStaticMemberKeepsItsPartitionsWhileItIsAway) {
    clients_ = {{"1", {.instance = "i"}}};
    settle();
    leave("1", ConsumerHeartbeat::kWillBeBack);
    EXPECT_EQ(group_.state(), GroupState::kReconciling);
    group_ = ConsumerGroup::restore(group_.image(), now_ms_).value();
    beat("2");
    EXPECT_TRUE(clients_["2"].owned.empty());
    clients_["3"].instance = "i";
    beat("3");
    beat("2");
    EXPECT_EQ(clients_["2"].owned.size(), 3U);
    EXPECT_EQ(clients_["3"].owned.size(), 3U);
}

TEST_F(ConsumerGroupTest, EveryEpochSinceTheLastOneThatTheMemberUsedIsAccepted) {
    clients_ = {{"1", {}}, {"2", {.topics = {"b"}}}};
    settle();
    const std::int32_t used = clients_["1"].epoch;
    for (const char* id : {"3", "4"}) {
        clients_[id].topics = {"b"};
        beat(id);
        beat("1", false);
    }
    for (const std::int32_t ahead : {-1, 0, 1, 2, 3}) {
        clients_["1"].epoch = used + ahead;
        EXPECT_EQ(beat("1"),
                  ahead < 0 || ahead > 2 ? ErrorCode::kFencedMemberEpoch : ErrorCode::kNone);
    }
}

TEST_F(ConsumerGroupTest, ATopicThatIsDroppedDuringARevocationIsRevokedImmediately) {
    beat("1");
    beat("2");
    beat("1", false);
    clients_["1"].topics = {"b"};
    beat("1");
    EXPECT_TRUE(clients_["1"].owned.empty());
    beat("2");
    EXPECT_TRUE(clients_["2"].owned.empty()) << "the revocation is not acknowledged yet";
    settle();
    EXPECT_EQ(clients_["2"].owned.size(), 6U);
}

TEST_F(ConsumerGroupTest, WhoDoesNotLetGoOrIsSilentIsTakenOut) {
    beat("1");
    beat("2");
    beat("1", false);
    group_.expire(now_ms_ += 10'001);
    EXPECT_EQ(beat("1"), ErrorCode::kUnknownMemberId);
    beat("2");
    EXPECT_EQ(clients_["2"].owned.size(), 6U);
    group_.expire(now_ms_ + ConsumerGroup::kSessionMs + 1);
    EXPECT_EQ(group_.state(), GroupState::kEmpty);
}

TEST_F(ConsumerGroupTest, NoPartitionHasTwoReadersThroughLostAnswersAndRestarts) {
    SeededRandom random(testing::test_seed());
    for (int step = 0; step < 5'000; ++step) {
        const std::string id = std::to_string(random.next() % 5);
        switch (random.next() % 30) {
            case 0: leave(id); break;
            case 1: clients_[id].topics = {"a", "b"}; break;
            case 2: clients_[id].topics = {"b"}; break;
            case 3: sizes_["b"] = static_cast<std::uint32_t>(random.next() % 20); break;
            case 4: group_ = ConsumerGroup::restore(group_.image(), now_ms_).value(); break;
            default: ASSERT_EQ(beat(id, random.next() % 4 != 0), ErrorCode::kNone);
        }
        PartitionIds all;
        for (const auto& [name, client] : clients_)
            for (const PartitionId& part : client.owned) ASSERT_TRUE(all.insert(part).second);
    }
    clients_["0"].topics = {"a", "b"};
    settle();
    std::size_t read = 0;
    for (const auto& [name, client] : clients_) read += client.owned.size();
    EXPECT_EQ(read, sizes_["a"] + sizes_["b"]);
}

TEST_F(ConsumerGroupTest, AShorterSessionAppliesToEachMemberFromItsNextHeartbeat) {
    beat("1");
    beat("2");
    const TopicView view{[](const std::string&) { return TopicShape(); }, {}};
    group_.heartbeat({.who = {"g", clients_["1"].epoch, "1"}, .session_ms = 3'000}, view, 5'000);
    group_.expire(ConsumerGroup::kSessionMs);
    EXPECT_TRUE(group_.members().contains("2"));
    group_.expire(ConsumerGroup::kSessionMs + 1);
    EXPECT_TRUE(group_.members().empty());
}

TEST_F(ConsumerGroupTest, AGroupsOwnSessionCounts) {
    beat("1");
    const TopicView view{[](const std::string&) { return TopicShape(); }, {}};
    group_.heartbeat({.who = {"g", clients_["1"].epoch, "1"}, .session_ms = 3'000}, view, 0);
    group_.expire(3'000);
    EXPECT_EQ(group_.members().size(), 1U);
    group_.expire(3'001);
    EXPECT_TRUE(group_.members().empty());
}

}  // namespace
}  // namespace walrus::broker
