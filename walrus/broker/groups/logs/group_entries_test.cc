#include "walrus/broker/groups/logs/group_entries.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "walrus/base/random.h"
#include "walrus/base/test_hex.h"
#include "walrus/broker/call_codec.h"
#include "walrus/cluster/metadata/group_logs.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

using namespace std::string_literals;

class GroupEntries : public ::testing::Test {
protected:
    void end_round() {
        if (!log_.take_records({}).empty()) log_.commit();
    }
    void commit(const std::string& group, cluster::TopicId partition, std::uint64_t offset) {
        commit_offsets(log_, group, std::vector<PartitionOffset>{{partition, {Offset{offset}}}});
    }
    // Returns the entries in hexadecimal, one per line.
    std::string dump() {
        end_round();
        std::string text;
        for (const auto& [key, value] : log_.entries())
            text += to_hex(key) + " " + to_hex(value) + "\n";
        return text;
    }

    CoordinatorState log_;
};

TEST_F(GroupEntries, HaveTheBytesOfTheSpecification) {
    const CommittedOffset offset{Offset{7}, 3, "m", 5, 6};
    commit_offsets(log_, "g\0"s, std::vector<PartitionOffset>{{2, offset}});
    add_pending_offsets(log_, "g", {4, 9}, std::vector<PartitionOffset>{{2, offset}});
    replace_image(log_, "g", "a");
    append_to_image(log_, "g", "b");
    const std::string value = "070000000000000003000000050000000000000006000000000000006d\n";
    EXPECT_EQ(dump(),
              "6767000000000000000000 61\n"
              "6767000000000000000001 62\n"
              "6f670101000000000000000002 " +
                  value +
                  "706700000000000000000200000000000000040000000000000009 0100000000000000" +
                  value + "74670000000000000000040000000000000009 0200000000000000\n");
    EXPECT_EQ(to_hex(cluster::encode(cluster::ReadFloor{1, Offset{2}, Offset{3}})),
              "01010000000000000002000000000000000300000000000000");
    EXPECT_EQ(to_hex(encode_call(JoinTransactionCall{"t", 4, 2, "g", true})),
              "010d010000007404000000000000000200010000006701");
    EXPECT_EQ(to_hex(encode_call(GroupMarkerCall{"g", 4, 9, true})),
              "010e01000000670400000000000000090000000000000001");
}

TEST_F(GroupEntries, KeysSortLikeTheirGroupsWhateverBytesTheIdsHave) {
    const std::vector<std::string> groups = {"\0"s,  "\0\0"s, "\1",  "\2",   "a",
                                             "a\0"s, "a\1",   "a\2", "a\377"};
    for (const std::string& group : groups) commit(group, UINT64_MAX, 1);
    end_round();
    std::vector<std::string> found;
    for (const auto& [key, value] : log_.entries()) found.push_back(group_of(group_prefix_of(key)));
    EXPECT_EQ(found, groups);
    delete_group(log_, "a");
    end_round();
    EXPECT_EQ(log_.entries().size(), groups.size() - 1);
}

TEST_F(GroupEntries, ALateMarkerDoesNotEndTheNextTransactionOfItsProducer) {
    add_pending_offsets(log_, "g", {4, 20}, std::vector<PartitionOffset>{{1, {Offset{8}}}});
    EXPECT_TRUE(end_pending_offsets(log_, "g", {4, 10}, true).empty());
    EXPECT_TRUE(end_pending_offsets(log_, "g", {4, 10}, false).empty());
    EXPECT_EQ(end_pending_offsets(log_, "g", {4, 20}, true).size(), 1U);
    commit("g", 1, 9);
    EXPECT_TRUE(end_pending_offsets(log_, "g", {4, 20}, true).empty());
}

TEST_F(GroupEntries, AnImageConsistsOfItsPartsInOrder) {
    append_to_image(log_, "g", "nothing to append to");
    std::string expected = "first";
    replace_image(log_, "g", expected);
    for (int i = 0; i < 300; ++i) {
        append_to_image(log_, "g", std::to_string(i));
        expected += std::to_string(i);
        if (i % 7 == 0) end_round();
    }
    end_round();
    EXPECT_EQ(read_image(log_, "g"), expected);
    replace_image(log_, "g", "second");
    append_to_image(log_, "g", "!");
    end_round();
    EXPECT_EQ(read_image(log_, "g"), "second!");
}

TEST_F(GroupEntries, TheSlowestOffsetsAreThoseOfAFullSearch) {
    const std::uint64_t seed = testing::test_seed();
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    std::vector<cluster::TopicId> wanted;
    std::map<cluster::TopicId, Offset> expected;
    for (cluster::TopicId partition = 1; partition < 60; ++partition) {
        const bool is_wanted = random.chance(1, 3);
        if (is_wanted) wanted.push_back(partition);
        for (int group = 0; group < 10; ++group) {
            if (!random.chance(1, 4)) continue;
            const bool is_negative = random.chance(1, 20);
            const Offset position{is_negative ? 0 : random.below(1'000)};
            commit(std::to_string(group), partition, is_negative ? UINT64_MAX : position.value);
            if (!is_wanted) continue;
            Offset& lowest = expected.try_emplace(partition, position).first->second;
            lowest = std::min(lowest, position);
        }
    }
    end_round();
    EXPECT_EQ(slowest_offsets(log_, wanted), expected);
}

}  // namespace
}  // namespace walrus::broker
