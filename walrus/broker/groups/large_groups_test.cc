// Groups with many members and topics: their cost, their assignment and their persistence.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "walrus/base/test_hex.h"
#include "walrus/broker/groups/group_image.h"
#include "walrus/broker/testing/test_groups.h"
#include "walrus/broker/testing/test_world.h"
#include "walrus/protocol/kafka/wire.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

constexpr std::size_t kManyMembers = 200;
constexpr std::size_t kManyTopics = 200;
constexpr std::size_t kTopicNameBytes = 40;

std::vector<std::string> many_topics(std::size_t count = kManyTopics) {
    std::vector<std::string> names;
    names.reserve(count);
    for (std::size_t i = 0; i < count; ++i)
        names.push_back(fmt::format("{:0{}}", i, kTopicNameBytes));
    return names;
}

TopicShape numbered_shape(const std::string& name, std::uint32_t partitions) {
    TopicShape shape{.partitions = partitions};
    std::ranges::copy(as_bytes(name).last(shape.id.size()), shape.id.begin());
    return shape;
}

// The parameter is true if the members subscribe by pattern.
class LargeConsumerGroupTest : public ::testing::TestWithParam<bool>, public GroupsFixture {
protected:
    struct Client {
        std::int32_t epoch = 0;
        PartitionIds owned = {};
    };

    void beat(const std::string& id) {
        Client& client = clients_[id];
        ConsumerHeartbeat request{.who = {"g", client.epoch, id}, .owned = client.owned};
        if (client.epoch == 0) request.rebalance_timeout_ms = kRebalanceMs;
        if (client.epoch == 0 && GetParam()) request.pattern = ".*";
        if (client.epoch == 0 && !GetParam()) request.topics = topics_;
        const auto shape = [&](const std::string& name) {
            ++lookups_;
            return numbered_shape(name, 3);
        };
        const auto matching = [&](const std::string&) {
            lookups_ += topics_.size();
            return topics_;
        };
        groups->heartbeat(request, {shape, matching}, [&](const ConsumerAnswer& answer) {
            ASSERT_EQ(answer.error, ErrorCode::kNone);
            client = {answer.epoch, answer.assigned.value_or(client.owned)};
        });
        loop.run();
    }
    void beat_all() {
        for (const auto& [id, client] : clients_) beat(id);
    }
    void fill() {
        for (std::size_t i = 0; i < kManyMembers; ++i) beat(std::to_string(i));
        for (int round = 0; round < 3; ++round) beat_all();
        ASSERT_EQ(state(), GroupState::kStable);
    }

    std::vector<std::string> topics_ = many_topics();
    std::map<std::string, Client> clients_;
    std::size_t lookups_ = 0;
};

TEST_P(LargeConsumerGroupTest, WhatIsWrittenDoesNotGrowWithMembersTimesTopics) {
    fill();
    EXPECT_LT(store->written_bytes, kManyMembers * kManyTopics * kTopicNameBytes / 4);
    const std::uint64_t work = groups->consumer_group("g")->assignment().work();
    beat("one more");
    EXPECT_LT(groups->consumer_group("g")->assignment().work() - work, 100 * kManyTopics);
}

TEST_P(LargeConsumerGroupTest, HeartbeatsOfAStableGroupShareTheirLookupsAndWriteNothing) {
    fill();
    loop.advance_ms(5'000);
    const std::size_t written = store->written_bytes;
    lookups_ = 0;
    beat_all();
    EXPECT_LE(lookups_, 2 * kManyTopics);
    EXPECT_EQ(store->written_bytes, written);
}

TEST_P(LargeConsumerGroupTest, TheNextCoordinatorMovesNothing) {
    fill();
    const std::map<std::string, Client> before = clients_;
    restart();
    beat_all();
    for (const auto& [id, client] : clients_) {
        EXPECT_EQ(client.owned.size(), 3U);
        EXPECT_EQ(client.owned, before.at(id).owned);
        EXPECT_EQ(client.epoch, before.at(id).epoch);
    }
}

TEST_P(LargeConsumerGroupTest, SilentMembersAreRemovedWithoutAnyRequest) {
    beat("1");
    EXPECT_EQ(groups->stats().active_groups, 1U);
    loop.advance_ms(ConsumerGroup::kSessionMs + 1);
    EXPECT_EQ(groups->stats().active_groups, 0U);
    restart();
    EXPECT_EQ(groups->consumer_group("g")->empty_since_ms(), loop.wall_ms());
}

INSTANTIATE_TEST_SUITE_P(Subscriptions, LargeConsumerGroupTest, ::testing::Bool());

TEST(TargetAssignment, ManyPartitionsAreAssignedInSlices) {
    TargetAssignment assignment;
    Consumer member;
    assignment.subscribe("1", member, assignment.share({many_topics(50)}).first);
    for (const std::string& name : many_topics(50))
        assignment.set_shape(name, numbered_shape(name, 1'000));
    assignment.restart(false);
    assignment.advance();
    EXPECT_LT(member.target.size(), 20'000U);
    while (!assignment.is_complete()) assignment.advance();
    EXPECT_EQ(member.target.size(), 50'000U);
}

// Checks that each partition has one subscriber, and with `is_uniform` that no move would help.
void expect_complete(const TargetAssignment& assignment, const Consumers& members,
                     bool is_uniform) {
    std::size_t unowned = 0;
    for (const auto& [id, member] : members) unowned -= member.target.size();
    for (const auto& [name, shape] : assignment.shapes()) {
        std::size_t min_load = SIZE_MAX;
        std::size_t max_owner_load = 0;
        std::set<std::int32_t> owned;
        for (const auto& [id, member] : members) {
            if (!std::ranges::binary_search(member.subscription->names, name)) continue;
            min_load = std::min(min_load, member.target.size());
            for (const auto& [topic, index] : member.target) {
                if (topic != shape.id) continue;
                owned.insert(index);
                max_owner_load = std::max(max_owner_load, member.target.size());
            }
        }
        ASSERT_EQ(owned.size(), shape.partitions);
        ASSERT_TRUE(!is_uniform || max_owner_load <= min_load + 1);
        unowned += shape.partitions;
    }
    ASSERT_EQ(unowned, 0U);
}

TEST(TargetAssignment, RandomSubscriptionsEndCompleteAndBalanced) {
    SeededRandom random(testing::test_seed());
    const std::vector<std::string> topics = many_topics(6);
    Consumers members;
    TargetAssignment assignment;
    for (int step = 0; step < 2'000 && !HasFailure(); ++step) {
        const std::string id = std::to_string(random.next() % 8);
        if (random.next() % 4 == 0) {
            assignment.remove(members[id]);
            members.erase(id);
        } else {
            Subscription subscription;
            for (const std::string& name : topics)
                if (random.next() % 3 != 0) subscription.topics.push_back(name);
            assignment.subscribe(id, members[id], assignment.share(subscription).first);
        }
        const std::string& changed = topics[random.next() % topics.size()];
        assignment.set_shape(
            changed, numbered_shape(changed, static_cast<std::uint32_t>(random.next() % 20)));
        const bool uses_ranges = random.next() % 5 == 0;
        assignment.restart(uses_ranges);
        while (!assignment.is_complete()) assignment.advance();
        expect_complete(assignment, members, !uses_ranges);
    }
}

TEST(ConsumerGroupImage, TheBytesAreThoseOfTheFormat) {
    ConsumerGroup group;
    const TopicView view{[](const std::string&) { return TopicShape{{std::byte{7}}, 1}; }, {}};
    group.heartbeat({.who = {"g", 0, "m"}, .rebalance_timeout_ms = 9, .topics = {{"t"}}}, view, 0);
    const std::string topic_id = "1000000007000000000000000000000000000000";
    const std::string member =
        "00000000000000000000"  // No instance id, rack, client id or host.
        "0200000000000000"      // Epoch and previous epoch.
        "000900000000000000";   // Not away, and the rebalance timeout.
    const std::string subscription = "0100000001000000740000000000000000";
    const std::string partitions = "01000000" + topic_id + "0100000000000000";
    EXPECT_EQ(to_hex(group.image()),
              "41"
              "00020000000000000000000000c8af000000000000"  // The group.
              "010100000000000000" +
                  subscription + "020100000074" + topic_id + "01000000" + "03010000006d4f000000" +
                  member + "0100000000000000" + "0000000000000000" + partitions + "00000000");
    const std::string earlier_format =
        from_hex("4002000000010000000100000074" + topic_id + "0100000001000000010000006d" + member +
                 subscription + "00000000" + partitions + partitions + "00000000");
    EXPECT_EQ(ConsumerGroup::restore(earlier_format, 0).value().members().at("m").assigned,
              group.members().at("m").assigned);
    group.heartbeat({.who = {"g", 2, "m"}, .assignor = "range"}, view, 0);
    EXPECT_TRUE(to_hex(group.image()).ends_with("04010000006d0200000000000000"));
}

// --- classic groups ---

std::string classic_metadata(const std::string& user_data) {
    std::string bytes;
    protocol::kafka::Writer(bytes, 0, false)(std::int16_t{0}, many_topics(), as_bytes(user_data));
    return bytes;
}

TEST(LargeClassicGroup, MembersShareTheirTopicListAndSurviveARestart) {
    GroupsFixture fixture;
    std::vector<Answered<JoinAnswer>> joined;
    const auto request_of = [](std::size_t i, const std::string& member_id) {
        JoinRequest request = join_request(member_id);
        request.client_id = std::to_string(i);
        request.protocols = {{"range", classic_metadata(request.client_id)}};
        return request;
    };
    joined.reserve(kManyMembers);
    for (std::size_t i = 0; i < kManyMembers; ++i)
        joined.push_back(fixture.join(request_of(i, "")));
    fixture.loop.advance_ms(1'000);
    fixture.sync(*joined[0], {{joined[7]->member_id, "part"}});
    EXPECT_LT(fixture.store->written_bytes, kManyMembers * kManyTopics * kTopicNameBytes / 20);

    fixture.restart();
    const GroupDescription group = fixture.groups->describe("g").value();
    ASSERT_EQ(group.members.size(), kManyMembers);
    for (const MemberDescription& member : group.members)
        EXPECT_EQ(*member.metadata_prefix + member.metadata, classic_metadata(member.client_id));
    EXPECT_TRUE(fixture.join(request_of(7, joined[7]->member_id))) << "unchanged, so no rebalance";
    EXPECT_EQ(fixture.sync(*joined[7])->assignment, "part");
}

TEST(LargeClassicGroup, APrefixIsStoredOnce) {
    const auto prefix = std::make_shared<const std::string>("P");
    const GroupImage image{1, "c", "r", "m", {{"m", {}, "", "", 2, 3, {{"r", "x", prefix}}}}, 4};
    EXPECT_EQ(to_hex(encode(image)),
              "020000000100016300017200016d"  // Version, generation, type, protocol and leader.
              "0000000100016dffff000000000000000200000003"  // One member.
              "00000001000172000000017800000000"  // Its protocol, with metadata and prefix 0.
              "00000000"                          // Its assignment.
              "000000010000000150"                // The prefixes.
              "0000000000000004");                // Empty since.
}

TEST(ManyGroups, AControllerChangeFreesThemInSlicesAndNoneWritesAfterwards) {
    GroupsFixture fixture;
    std::vector<Answered<JoinAnswer>> joined;
    for (int i = 0; i < 1'000; ++i) {
        JoinRequest request = join_request();
        request.group = std::to_string(i);
        joined.push_back(fixture.join(request));
    }
    const auto answered = [&] {
        return std::ranges::count_if(joined, [](const auto& answer) { return bool(answer); });
    };
    fixture.groups->forget_members();
    EXPECT_LT(answered(), 500);
    EXPECT_EQ(fixture.groups->stats().active_groups, 0U);
    fixture.loop.advance_ms(50);
    EXPECT_EQ(answered(), 1'000);
    EXPECT_EQ(fixture.loop.timers(), 0U);
    EXPECT_EQ(fixture.store->written_bytes, 0U);
}

// --- the store ---

class GroupStoreTest : public ::testing::Test {
protected:
    GroupStoreTest() {
        world_.broker_options = with_groups_in_metadata();
        world_.make(3);
    }

    OffsetStore& store() { return world_[world_.controller()].offsets(); }
    const cluster::ClusterState& state() { return world_.member(world_.controller()).state(); }
    Status wait_for(const std::function<void(StatusCallback)>& request) {
        std::optional<Status> result;
        request([&](const Status& status) { result = status; });
        WALRUS_ASSERT(world_.run_until([&] { return result.has_value(); }));
        return *result;
    }
    Status keep(const std::string& image) {
        return wait_for([&](const auto& done) { store().keep_group("g", image, done); });
    }
    std::ptrdiff_t entries() {
        return std::ranges::count_if(
            state().data().notes, [](const auto& note) { return note.first.starts_with("group"); });
    }

    World world_{testing::test_seed()};
};

TEST_F(GroupStoreTest, LargeMetadataIsStoredInChunksThatAreDeletedWithIt) {
    std::string expected(600 << 10, 'a');
    ASSERT_TRUE(keep(expected));
    EXPECT_EQ(to_hex(state().note("group/g").text), "8000000000000000000a00000000000000");
    EXPECT_EQ(state().note("group-chunk/1/g/0000000000000000").text.size(), 64U << 10);
    ASSERT_TRUE(wait_for([&](const auto& done) {
        for (const char* bytes : {"b", "c"}) store().append_group("g", bytes, [](const Status&) {});
        store().append_group("g", "d", done);
    }));
    world_.kill(world_.controller());
    EXPECT_TRUE(store().kept_group("g") == expected + "bcd");
    ASSERT_TRUE(keep("small"));
    EXPECT_EQ(entries(), 1);
    ASSERT_TRUE(keep(expected));
    ASSERT_TRUE(keep(""));
    EXPECT_EQ(entries(), 0);
}

TEST_F(GroupStoreTest, AnInterruptedWriteLeavesThePreviousMetadata) {
    const std::string before(100 << 10, 'a');
    ASSERT_TRUE(keep(before));
    world_.network().set_delay_ms(4);
    store().keep_group("g", std::string(600 << 10, 'b'), [](const Status&) {});
    ASSERT_TRUE(world_.run_until([&] { return entries() >= 6; }));
    world_.kill(world_.controller());
    EXPECT_TRUE(store().kept_group("g") == before);
    ASSERT_TRUE(keep(std::string(10 << 10, 'c')));
    EXPECT_EQ(entries(), 2);
}

TEST_F(GroupStoreTest, ACommitAndADeletionAreOneEntryEachAlsoAfterAFailover) {
    ASSERT_TRUE(world_.create(world_.controller(), {.name = "t", .partitions = 20}));
    std::vector<OffsetCommit> offsets;
    offsets.reserve(20);
    for (std::int32_t i = 0; i < 20; ++i) offsets.push_back({"t", i, {Offset{5}}});
    const auto entries_of = [&](const std::function<void(StatusCallback)>& request) {
        world_.run_for(3'000);
        const cluster::Index before = state().applied_index();
        EXPECT_TRUE(wait_for(request));
        return state().applied_index() - before;
    };
    const auto commit = [&](const auto& done) { store().commit("g", offsets, done); };
    EXPECT_EQ(entries_of(commit), 1U);
    world_.kill(world_.controller());
    EXPECT_EQ(entries_of(commit), 1U);
    EXPECT_EQ(store().of_group("g").size(), 20U);
    EXPECT_EQ(entries_of([&](const auto& done) { store().forget_group("g", done); }), 1U);
    EXPECT_EQ(store().offset_count(), 0U);
}

}  // namespace
}  // namespace walrus::broker
