// The bytes of a checkpoint, what of it is trusted, and how its journal is compacted.
#include "walrus/cluster/store/checkpoint.h"

#include <gtest/gtest.h>

#include "walrus/base/test_hex.h"
#include "walrus/testing/sim_env.h"

namespace walrus::replica_store {
namespace {

using testing::SimEnv;
using testing::SimOperation;

const std::string kDirectory = "node/replicas";
const std::string kPath = "node/replicas/checkpoint-journal";
constexpr Identity kIdentity{1, 2, 3};

SavedCopy copy_of_segment(std::uint64_t segment) {
    SavedCopy copy;
    copy.stream = {{7, segment}, 0xAB};
    copy.upto = Offset{12};
    copy.promised = cluster::Epoch{5};
    copy.trusted = {.length = 2, .bytes = 300, .chain = cluster::ChainHash{9}};
    copy.producers = cluster::ProducerTable().encode();
    copy.tail = {{.records = 4,
                  .producer = {.id = 1, .epoch = 2, .first_sequence = 3},
                  .end = {.length = 6, .bytes = 400, .chain = cluster::ChainHash{10}}}};
    copy.index.add({}, Offset{1}, 1'000);
    copy.index.add({.length = 2, .bytes = 300}, Offset{4}, 900);
    copy.index.add({.length = 5, .bytes = 70'000}, Offset{9}, 800);
    copy.index.cut(6, Offset{11});
    return copy;
}

// The fields of copy_of_segment(1).
constexpr std::string_view kGoldenFields =
    "0700000000000000"
    "0100000000000000"
    "ab00000000000000"
    "0c00000000000000"  // Up to.
    "0500000000000000"  // Promised.
    "0200000000000000"  // Trusted.
    "2c01000000000000"
    "0900000000000000"
    "05000000"  // Producers.
    "0100000000"
    "10000000"  // Index.
    "02"
    "000001d00f"
    "05f0a204088f03"
    "01"
    "0b06"
    "01000000"  // Tail.
    "04000000"
    "0100000000000000"
    "0200"
    "03000000"
    "0600000000000000"
    "9001000000000000"
    "0a00000000000000";
// The head of a file of version 1 with that entry, and the size and checksum of the entry.
constexpr std::string_view kVersion1Head =
    "57414c52434f5059"  // "WALRCOPY"
    "c75472f5"
    "01000000"
    "0100000000000000"
    "0200000000000000"
    "0300000000000000"
    "01000000"
    "8b000000"
    "b83fe332";

Checkpoint checkpoint_of(const std::vector<SavedCopy>& copies) {
    std::string entries;
    for (const SavedCopy& copy : copies) add_entry(entries, copy);
    return {.entries = {std::make_shared<const std::string>(std::move(entries))}};
}

SavedCopy removal_of_segment(std::uint64_t segment) {
    return {.state = SavedState::kRemoved, .stream = copy_of_segment(segment).stream};
}

// The journal of one run of a broker.
class OpenedJournal {
public:
    explicit OpenedJournal(SimEnv& env, std::uint64_t slack_bytes = 1 << 20,
                           const Identity& identity = kIdentity)
        : file(env, kDirectory, identity, slack_bytes) {
        EXPECT_TRUE(env.create_dirs(kDirectory));
        status = file.read([&](SavedCopy copy) { entries.push_back(std::move(copy)); });
    }
    Status write(std::uint64_t segment) {
        return file.write(checkpoint_of({copy_of_segment(segment)}));
    }

    CheckpointFile file;
    Status status;
    std::vector<SavedCopy> entries;
};

TEST(CheckpointTest, HasItsGoldenBytes) {
    SimEnv env;
    const std::vector<SavedCopy> copies = {copy_of_segment(1), removal_of_segment(1)};
    ASSERT_TRUE(OpenedJournal(env).file.write(checkpoint_of(copies)));
    EXPECT_EQ(to_hex(as_text(*env.read_file(kPath))),
              "2400000034a23fd4"
              "57414c52434f505902000000"  // "WALRCOPY" and the version.
              "010000000000000002000000000000000300000000000000"
              "010000004ec4e79504"  // The end of the compacted part.
              "8c00000000d2a6e001" +
                  std::string(kGoldenFields) +
                  "190000002e4845140307000000000000000100000000000000ab00000000000000");
    EXPECT_EQ(OpenedJournal(env).entries, copies);
}

TEST(CheckpointTest, TheFileOfVersion1IsRead) {
    SimEnv env;
    OpenedJournal journal(env);
    std::vector<SavedCopy> found;
    const auto read = [&] {
        found.clear();
        return journal.file.read_version1(
            [&](SavedCopy copy) { found.push_back(std::move(copy)); });
    };
    EXPECT_FALSE(read().value());
    const std::string path = kDirectory + "/checkpoint";
    const std::string bytes = from_hex(kVersion1Head) + from_hex(kGoldenFields);
    env.write_file(path, as_bytes(bytes));
    EXPECT_TRUE(read().value());
    EXPECT_EQ(found, std::vector{copy_of_segment(1)});
    for (std::size_t byte = 0; byte < bytes.size(); ++byte) {
        env.flip_bit(path, byte * 8);
        EXPECT_FALSE(read()) << byte;
        EXPECT_TRUE(found.empty()) << byte;
        env.flip_bit(path, byte * 8);
    }
    ASSERT_TRUE(journal.file.write({.drops_version1 = true}));
    EXPECT_FALSE(env.exists(path));
}

TEST(CheckpointTest, NothingAfterCorruptionIsTrusted) {
    SimEnv env;
    const Checkpoint three =
        checkpoint_of({copy_of_segment(1), copy_of_segment(2), copy_of_segment(3)});
    ASSERT_TRUE(OpenedJournal(env).file.write(three));
    const std::uint64_t size = env.read_file(kPath)->size();
    const std::uint64_t entry = three.entries[0]->size() / 3;
    const std::uint64_t head = size - 3 * entry;
    for (std::uint64_t byte = 0; byte < size; ++byte) {
        env.flip_bit(kPath, byte * 8 + byte % 8);
        EXPECT_EQ(OpenedJournal(env).entries.size(), byte < head ? 0 : (byte - head) / entry);
        env.flip_bit(kPath, byte * 8 + byte % 8);
    }
    env.flip_bit(kPath, (head + entry + 20) * 8);
    ASSERT_TRUE(OpenedJournal(env).write(4));
    EXPECT_EQ(OpenedJournal(env).entries, (std::vector{copy_of_segment(1), copy_of_segment(4)}));
}

TEST(CheckpointTest, TheJournalOfAnotherDiskIsNotTrusted) {
    SimEnv env;
    ASSERT_TRUE(OpenedJournal(env).write(1));
    for (const Identity& other : {Identity{9, 2, 3}, Identity{1, 9, 3}, Identity{1, 2, 9}}) {
        const OpenedJournal journal(env, 0, other);
        EXPECT_FALSE(journal.status);
        EXPECT_TRUE(journal.entries.empty());
    }
}

TEST(CheckpointTest, CompactionKeepsTheLatestEntryOfEachExistingReplica) {
    SimEnv env;
    SavedCopy changing = copy_of_segment(2);
    SavedCopy next_life = copy_of_segment(4);
    ++next_life.stream.life;
    ASSERT_TRUE(OpenedJournal(env).file.write(
        checkpoint_of({copy_of_segment(1), copy_of_segment(3), removal_of_segment(3), next_life,
                       removal_of_segment(4)})));
    for (int i = 0; i < 50; ++i) {
        changing.upto = changing.upto + 1;
        ASSERT_TRUE(OpenedJournal(env, 0).file.write(checkpoint_of({changing})));
    }
    const std::vector<SavedCopy> entries = OpenedJournal(env).entries;
    EXPECT_LT(entries.size(), 10U);
    EXPECT_EQ(entries.at(0), copy_of_segment(1));
    EXPECT_EQ(entries.at(1), next_life);
    EXPECT_EQ(entries.back(), changing);
}

TEST(CheckpointTest, ACrashDuringACompactionOrAnAppendLosesNoEarlierEntry) {
    for (const auto unsynced :
         {testing::Unsynced::kKeep, testing::Unsynced::kDrop, testing::Unsynced::kTorn512}) {
        bool written = false;
        for (std::uint64_t cut = 0; !written; ++cut) {
            SimEnv env;
            OpenedJournal journal(env, 0);
            ASSERT_TRUE(journal.write(1));
            env.cut_after(env.operation_count() + cut);
            written = journal.write(2).has_value();
            const auto after = env.after_crash({testing::CrashKind::kPower, unsynced, cut});
            const OpenedJournal found(*after);
            EXPECT_TRUE(found.status) << cut;
            EXPECT_GE(found.entries.size(), written ? 2U : 1U) << cut;
        }
    }
}

TEST(CheckpointTest, AFailedWriteCanBeRepeated) {
    using Kind = SimOperation::Kind;
    for (const Errc code : {Errc::kIo, Errc::kNoSpace}) {
        for (const Kind kind : {Kind::kWrite, Kind::kSync}) {
            SimEnv env;
            OpenedJournal journal(env, 0);
            ASSERT_TRUE(journal.write(1));
            env.fail_when(testing::fault_on(kind, "checkpoint"), code);
            EXPECT_EQ(journal.write(2).error().code, code);
            env.clear_faults();
            EXPECT_FALSE(env.exists(kPath + ".tmp"));
            ASSERT_TRUE(journal.write(2));
            const OpenedJournal found(env);
            EXPECT_EQ(found.entries.front(), copy_of_segment(1));
            EXPECT_EQ(found.entries.back(), copy_of_segment(2));
        }
    }
}

TEST(StreamName, NamesOneStreamEach) {
    EXPECT_EQ(topic_name({.key = {7, 12}}), "7.12");
    EXPECT_EQ(topic_name({{7, 12}, 0xAB}), "7.12.00000000000000ab");
    for (const StreamName& stream : {StreamName{{7, 12}, 0}, StreamName{{7, 12}, ~0ULL}})
        EXPECT_EQ(parse_topic_name(topic_name(stream)), stream);
    for (const char* wrong : {"", "7", "7.", "7.1.", "07.1", "7.1x", "7.1.ab", "7.1 ", "x.1",
                              "7.1.0000000000000000", "7.1.00000000000000ab.1"})
        EXPECT_FALSE(parse_topic_name(wrong)) << wrong;
}

}  // namespace
}  // namespace walrus::replica_store
