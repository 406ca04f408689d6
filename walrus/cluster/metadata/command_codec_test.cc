#include "walrus/cluster/metadata/command_codec.h"

#include <gtest/gtest.h>

#include "walrus/cluster/metadata/snapshot_codec.h"
#include "walrus/cluster/metadata/test_cluster_state.h"

namespace walrus::cluster {
namespace {

std::string hex(std::string_view bytes) {
    constexpr char kDigits[] = "0123456789abcdef";
    std::string text;
    for (const char c : bytes) {
        const auto byte = static_cast<unsigned char>(c);
        text += kDigits[byte >> 4];
        text += kDigits[byte & 15];
    }
    return text;
}

std::vector<CommandBody> one_of_each() {
    const SegmentKey key{3, 4};
    const NextSegment next = TestState::next_on(2);
    const SealedContent content{7, 8, ChainHash{9}};
    return {
        upsert(1, 5, 4),
        SetNodeState{1, NodeState::kDraining, 6},
        CreateTopic{
            "orders", {.retention = {.reclaim_read = true}, .settings = {{"a", "b"}}}, next},
        UpdateTopic{3, 2, {}},
        DeleteTopic{3, 2},
        SealAndOpen{key, Epoch{5}, content, {copy_on(2)}, next},
        BeginSeal{key, Epoch{5}},
        Seal{key, Epoch{5}, content, {copy_on(1)}, next, 11},
        UncleanSeal{key, Epoch{5}, content, {copy_on(1)}, "why", 11},
        OpenSegment{3, 4, next},
        ChangeReplicas{key, 6, {copy_on(1)}, {copy_on(2)}, {1, 101}},
        DropSegments{3, 4},
        AcquireCursor{3, "g", {1, 2}, 5, Offset{6}},
        CommitCursors{{{3, "g", 5, Offset{6}, true, {9, 10, "mine"}}, {3, "", 7, Offset{8}}}},
        DeleteCursor{3, "g", 5},
        InitProducer{"p"},
        ExpireProducers{9},
        TrimTopics{{{3, Offset{6}}}},
        SetNotes{{{"group/a", "image", 3}, {"group/b", ""}}},
        Settle{"guard", 4, {{"a", "b"}}, {{3, "g", 0, Offset{6}}}},
        SetCompacted{3, 4, {5, Offset{6}, Offset{7}, {{Offset{7}, 8}}}},
        ChangeOffsets{{{"g", 2, {{3, Offset{4}, {5, 6, "m"}, 7}}, {8}, "group/g"}}},
        ReserveObject{2},
        CommitObject{3, 4, {{5, 6, 7, {Extent{Offset{8}, Offset{9}, 3}}}}, {{5, Extent{}, 10}}},
        ForgetObjects{{3, 4}},
        OffloadSegments{3, 4},
        ForgetExtents{{{3, Offset{4}}}, true},
        AddTopic{"t", {}, {2, 3, 4, {{1, 2, 3}}, {5}}, {{0, next}}, 6},
        AlterTopic{3,
                   4,
                   5,
                   ConfigChange{{}, ReplicationChange::kFactor, {"c"}},
                   TopicGrowth{6},
                   {{5, next}}},
        RemoveTopic{3},
        ContinueTopic{3, {{4, next}}},
        ConvertTopic{3, 4, {}},
        RestoreHistory{3,
                       4,
                       {{3, Offset{1}, {{.origin = 2}}, Offset{5}, {{6}}}},
                       {{7, 8}},
                       {{3, "g"}},
                       {{"n", "t"}},
                       true},
    };
}

TEST(CommandCodec, EveryCommandSurvivesTheRoundTrip) {
    const std::vector<CommandBody> bodies = one_of_each();
    ASSERT_EQ(bodies.size(), std::variant_size_v<CommandBody>);
    for (std::size_t i = 0; i < bodies.size(); ++i) {
        ASSERT_EQ(bodies[i].index(), i);
        const Command command{{9, i}, bodies[i]};
        const std::string bytes = encode(command);
        const auto decoded = decode_command(as_bytes(bytes));
        ASSERT_TRUE(decoded) << decoded.error().to_string();
        EXPECT_EQ(*decoded, command);
        // Every proper prefix, and anything after the end, is refused.
        for (std::size_t size = 0; size < bytes.size(); ++size) {
            EXPECT_FALSE(decode_command(as_bytes(bytes).first(size)));
        }
        EXPECT_FALSE(decode_command(as_bytes(bytes + "x")));
    }
}

// The bytes are a promise to every other version: the log keeps them.
TEST(CommandCodec, TheBytesAreThoseOfTheFormat) {
    EXPECT_EQ(hex(encode(Command{{1, 2}, BeginSeal{{3, 4}, Epoch{5}}})),
              "04"                  // version
              "0100000000000000"    // client
              "0200000000000000"    // sequence
              "06"                  // BeginSeal
              "0300000000000000"    // topic
              "0400000000000000"    // segment
              "0500000000000000");  // expected epoch
    const CursorCommit commit{3, "g", 5, Offset{6}, true, {7, 8, "m"}};
    EXPECT_EQ(hex(encode(Command{{1, 2}, CommitCursors{{commit}}})),
              "04"
              "0100000000000000"
              "0200000000000000"
              "0d"                // CommitCursors
              "01000000"          // one
              "0300000000000000"  // topic
              "0100000067"        // consumer
              "0500000000000000"  // generation
              "0600000000000000"  // offset
              "01"                // anywhere
              "07000000"          // leader epoch
              "0800000000000000"  // commit time
              "010000006d");      // metadata
    EXPECT_EQ(hex(encode(Command{{0, 0}, TrimTopics{{{3, Offset{4}}}}})),
              "04"
              "0000000000000000"
              "0000000000000000"
              "11"
              "01000000"
              "0300000000000000"
              "0400000000000000");
    EXPECT_EQ(hex(encode(Command{{0, 0}, SetNotes{{{"a", "bc", 4}}}})),
              "04"
              "0000000000000000"
              "0000000000000000"
              "12"
              "01000000"
              "0100000061"
              "020000006263"
              "010400000000000000");
}

TEST(CommandCodec, SoAreThoseOfProducersCompactionAndResults) {
    EXPECT_EQ(hex(encode(Command{{0, 0}, Settle{"g", 2}})).substr(34),
              "13"
              "0100000067"        // guard
              "0200000000000000"  // its version
              "00000000"          // notes
              "00000000");        // cursors
    const Compacted compacted{5, Offset{6}, Offset{7}, {{Offset{7}, 8}}};
    EXPECT_EQ(hex(encode(Command{{0, 0}, SetCompacted{3, 4, compacted}})).substr(34),
              "14"
              "03000000000000000400000000000000"                  // topic, companion before
              "050000000000000006000000000000000700000000000000"  // companion, base, end
              "0100000007000000000000000800000000000000");        // tombstones
    EXPECT_EQ(hex(encode(Command{{0, 0}, InitProducer{"ab"}})),
              "04"
              "0000000000000000"
              "0000000000000000"
              "0f"
              "02000000"
              "6162");
    EXPECT_EQ(hex(encode(CommandResult{.outcome = Outcome::kStaleEpoch, .index = 1, .items = {}})),
              "01"
              "06"
              "0100000000000000"
              "0000000000000000"
              "0000000000000000"
              "0000000000000000"
              "0000000000000000"
              "0000"
              "00000000");
}

TEST(CommandCodec, ASnapshotOfTheEmptyStateIsItsVersionAndCounters) {
    EXPECT_EQ(hex(encode(ClusterData{})),
              "04"
              "0000000000000000"  // applied index
              "0000000000000000"  // history hash
              "0100000000000000"  // next topic
              "0100000000000000"  // next producer
              "00000000"          // nodes
              "00000000"          // topics
              "00000000"          // producers
              "00000000"          // remembered results
              "00000000");        // notes
}

std::string unhex(std::string_view text) {
    std::string bytes;
    for (std::size_t i = 0; i + 1 < text.size(); i += 2) {
        bytes += static_cast<char>(std::stoi(std::string(text.substr(i, 2)), nullptr, 16));
    }
    return bytes;
}

// What builds that knew no other version wrote.
TEST(CommandCodec, CommandsOfVersionOneAreReadForEver) {
    const std::string head = "0101000000000000000200000000000000";
    const auto body_of = [&](const std::string& text) {
        return decode_command(as_bytes(unhex(head + text))).value().body;
    };
    EXPECT_EQ(body_of("0d01000000"
                      "0300000000000000"
                      "0100000067"
                      "0500000000000000"
                      "0600000000000000"),
              CommandBody(CommitCursors{{{3, "g", 5, Offset{6}}}}));
    EXPECT_EQ(body_of("0c0300000000000000"
                      "0100000067"
                      "01000000000000000200000000000000"
                      "0500000000000000"
                      "010600000000000000"),
              CommandBody(AcquireCursor{3, "g", {1, 2}, 5, Offset{6}}));
    EXPECT_EQ(body_of("0303000000000000000200000000000000"
                      "03000000020000000200000002"
                      "40420f0000000000"
                      "00000040000000000000000000000000"
                      "00000000000000000000000000000000000000000000000000"),
              CommandBody(UpdateTopic{3, 2, {}}));
    // To those builds it was no command, so it must be none here.
    EXPECT_FALSE(decode_command(as_bytes(unhex(head + "1100000000"))));
}

TEST(CommandCodec, CommandsOfVersionTwoAreReadForEver) {
    const std::string head = "0201000000000000000200000000000000";
    const auto opened = decode_command(as_bytes(unhex(head + "0903000000000000000400000000000000"
                                                             "02000000000000000500000000000000"
                                                             "01000000"
                                                             "02000000000000000600000000000000"
                                                             "0700000000000000")));
    ASSERT_TRUE(opened);
    EXPECT_EQ(opened->body, CommandBody(OpenSegment{
                                3, 4, {.leader = {2, 5}, .replicas = {{2, 6}}, .wall_ms = 7}}));
    EXPECT_FALSE(decode_command(as_bytes(unhex(head + "1200000000"))));
}

TEST(CommandCodec, ASnapshotOfVersionOneIsReadForEver) {
    const std::string bytes = unhex(
        "010300000000000000f13eb228470e8f0c02000000000000000100000000000000010000000100000000"
        "000000010000000000000000000000000000000000000002000000000000000300000000000000000100"
        "000000000000010000000100000000000000010000000000000001000000740100000001000000010000"
        "000240420f00000000000000004000000000000000000000000000000000000000000000000000000000"
        "000000000000000000020000000000000001000000010000000000000001000000000000000200000000"
        "000000000100000000000000020000000000000001000000010000000000000003000000000000000100"
        "00000240420f000000000000000000000000000000000000000000000000000000000000000000000000"
        "000000000000000000050000000000000000000000000000000200000000000000010000000100000067"
        "06000000000000000300000000000000010000000000000002000000000000000000000000000000");
    const auto data = decode_snapshot(as_bytes(bytes));
    ASSERT_TRUE(data) << data.error().to_string();
    const Topic& topic = data->topics.at(1);
    EXPECT_EQ(topic.name, "t");
    EXPECT_EQ(topic.config, (TopicConfig{.replication_factor = 1, .ack_quorum = 1, .min_ack = 1}));
    EXPECT_EQ(topic.log_start_offset(), Offset{0});
    EXPECT_EQ(topic.cursors.at("g"), (Cursor{Offset{6}, 3, {1, 2}}));
    EXPECT_EQ(topic.last().leader_epoch, topic.last().number) << "as that build told it";
}

TEST(CommandCodec, OnlyACommandWithAConfigVersionHasVersionFive) {
    std::string expected = encode(Command{{1, 2}, DropSegments{3, 4}});
    EXPECT_EQ(expected[0], 4);
    expected[0] = 5;
    expected += std::string("\7\0\0\0\0\0\0\0", 8);
    EXPECT_EQ(encode(Command{{1, 2}, DropSegments{3, 4, 7}}), expected);
    for (const Command& command : {Command{{1, 2}, TrimTopics{{{3, Offset{4}}, {5, Offset{6}, 7}}}},
                                   Command{{1, 2}, SetCompacted{3, 4, {}, 7}}})
        EXPECT_EQ(decode_command(as_bytes(encode(command))).value(), command);
}

TEST(CommandCodec, OnlyACommandWithAFieldOfClusterVersion9HasVersionNine) {
    const auto expect_bytes = [](const CommandBody& body, const std::string& expected) {
        const Command command{{0, 0}, body};
        EXPECT_EQ(hex(encode(command)), "09" + std::string(32, '0') + expected);
        EXPECT_EQ(decode_command(as_bytes(encode(command))).value(), command);
    };
    expect_bytes(DropSegments{3, 4, 5, Offset{6}},
                 "0b"
                 "03000000000000000400000000000000"  // partition, first kept segment
                 "0500000000000000"                  // config version
                 "0600000000000000");                // read end

    const Extent extent{.base = Offset{1}, .end = Offset{2}, .object = 3, .checksum = 0x0a0b0c0d};
    CommitObject commit{3, 4, {{5, 6, 7, {extent}, records::TransactionLedger{{{8, Offset{1}}}}}}};
    expect_bytes(commit,
                 "17"
                 "030000000000000004000000"                          // object, size
                 "01000000"                                          // one append
                 "050000000000000006000000000000000700000000000000"  // partition, segment, output
                 "01000000"                                          // one extent
                 "010000000000000002000000000000000300000000000000"  // base, end, object
                 "00000000000000000000000000000000"                  // position, sizes, epoch
                 "00000000000000000000000000000000"                  // times
                 "010000000000000000"                                // stable, origin
                 "0d0c0b0a"                                          // checksum
                 "01"                                                // transactions are known
                 "0100000008000000000000000100000000000000"          // open
                 "000000000000000000000000"                          // aborted, known from
                 "00000000");                                        // moves

    const auto version_of = [](const CommandBody& body) { return encode(Command{{}, body})[0]; };
    commit.appends[0].extents[0].checksum = 0;
    EXPECT_EQ(version_of(commit), 9);
    commit.appends[0].unstable_transactions.reset();
    EXPECT_EQ(version_of(commit), 4);
    commit.appends[0].extents[0] = extent;
    EXPECT_EQ(version_of(commit), 9);
    EXPECT_EQ(version_of(CommitObject{.moves = {{5, extent}}}), 9);
    EXPECT_EQ(version_of(CommitObject{.moves = {{5, {}, 0, extent}}}), 9);
    EXPECT_EQ(version_of(RestoreHistory{.slices = {{5, {}, {extent}}}}), 9);
    EXPECT_EQ(version_of(ChangeReplicas{.add = {{1, kNoDisk}}}), 4);
}

TEST(CommandCodec, ASnapshotOfVersionNineAddsFailedReplicasChecksumsAndTransactions) {
    ClusterData data;
    data.topics[1].segments[2] = {
        .number = 2, .version = 0x0f, .leader_epoch = 0x0e, .failed_replicas = 0x0105};
    data.remote_logs[1].extents[0] = {.origin = 0x09, .checksum = 0x0a0b0c0d};
    data.remote_logs[1].unstable_transactions =
        records::TransactionLedger{{{3, Offset{4}}}, {{5, Offset{6}, Offset{7}}}, Offset{8}};
    data.notes["cluster/version"] = {"current=8"};
    std::string expected = hex(encode(data));
    ASSERT_EQ(expected.substr(0, 2), "08");
    const auto insert_after = [&](const std::string& anchor, const std::string& added) {
        ASSERT_NE(expected.find(anchor), std::string::npos) << anchor;
        expected.insert(expected.find(anchor) + anchor.size(), added);
    };
    expected[1] = '9';
    expected.replace(expected.find(hex("current=8")), 18, hex("current=9"));
    // The segment's version and leader epoch precede its failed replicas.
    insert_after("0f000000000000000e000000", "0501");
    // The extent's stability and origin precede its checksum.
    insert_after("010900000000000000", "0d0c0b0a");
    // The compaction output, the compacted end and the aborted ranges precede the transactions.
    insert_after("0d0c0b0a" + std::string(40, '0'),
                 "01"
                 "0100000003000000000000000400000000000000"                  // open
                 "01000000050000000000000006000000000000000700000000000000"  // aborted
                 "0800000000000000");                                        // known from
    data.notes["cluster/version"] = {"current=9"};
    EXPECT_EQ(hex(encode(data)), expected);
}

TEST(CommandCodec, OtherVersionsFlagsAndEnumeratorsAreRefused) {
    std::string bytes = encode(Command{{1, 2}, SetNodeState{1, NodeState::kRemoved, 6}});
    std::string other = bytes;
    for (const char version : {'\0', '\6', '\12'}) {
        other[0] = version;
        EXPECT_FALSE(decode_command(as_bytes(other)));
    }
    other = bytes;
    other[17] = static_cast<char>(std::variant_size_v<CommandBody>);
    EXPECT_FALSE(decode_command(as_bytes(other)));
    other = bytes;
    other[26] = 4;  // The state after the last one.
    EXPECT_FALSE(decode_command(as_bytes(other)));
}

}  // namespace
}  // namespace walrus::cluster
