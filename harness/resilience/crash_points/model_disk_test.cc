#include "harness/resilience/crash_points/model_disk.h"

#include <gmock/gmock.h>
#include <sys/stat.h>

#include <cerrno>

#include "harness/resilience/crash_points/state_queue.h"
#include "walrus/base/random.h"
#include "walrus/testing/seed.h"

namespace walrus::harness {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::Not;

constexpr std::uint64_t kLogId = 2;
constexpr std::uint64_t kTmpId = 3;

DiskCall create_call(const char* name, std::uint64_t id) {
    return {.kind = CallKind::kCreate,
            .path = name,
            .file = id,
            .directory = kRootFileId,
            .permissions = {S_IFREG | 0644}};
}
DiskCall write_call(std::uint64_t id, std::uint64_t offset, const std::string& data) {
    return {.path = "log", .file = id, .offset = offset, .size = data.size(), .data = data};
}
DiskCall sync_call(std::uint64_t id, int error = 0) {
    return {.kind = id == kRootFileId ? CallKind::kSyncDirectory : CallKind::kFsync,
            .file = id,
            .error = error};
}

std::string bytes_of(const FileContent& content) {
    std::string bytes;
    while (bytes.size() < content.size())
        bytes += content.page(bytes.size() / FileContent::kPageBytes);
    return bytes.substr(0, content.size());
}

DiskImage image_with_log(const std::string& bytes) {
    DiskImage image = {{"log", {.id = kLogId, .permissions = {S_IFREG | 0644}}}};
    image["log"].content.write(0, bytes);
    return image;
}

// Returns every content of "log" that a power cut after the calls can leave.
std::set<std::string> logs_after(DiskModel model, const DiskImage& start,
                                 const std::vector<DiskCall>& calls) {
    ModelDisk disk(model, start);
    for (const DiskCall& call : calls) disk.apply(call);
    std::set<std::string> logs;
    for (const Crash& crash : disk.power_cuts(calls.back())) {
        const DiskImage image = disk.image(crash);
        logs.insert(image.contains("log") ? bytes_of(image.at("log").content) : "(absent)");
    }
    return logs;
}

TEST(FileContent, BehavesLikeAStringAndLeavesItsCopiesAlone) {
    SeededRandom random(testing::test_seed());
    FileContent content;
    std::string expected;
    for (int step = 0; step < 200; ++step) {
        const std::pair before(content, expected);
        const std::uint64_t offset = random.below(200'000);
        const std::string data(1 + random.below(9'000), static_cast<char>(random.below(3)));
        expected.resize(step % 9 == 0 ? offset : std::max(expected.size(), offset + data.size()));
        if (step % 9 == 0) {
            content.resize(offset);
        } else {
            expected.replace(offset, data.size(), data);
            content.write(offset, data);
        }
        ASSERT_TRUE(bytes_of(content) == expected);
        ASSERT_TRUE(bytes_of(before.first) == before.second);
        ASSERT_EQ(content.digest(), image_with_log(expected)["log"].content.digest());
    }
}

TEST(ModelDisk, ATerabyteOfZerosHasNoPages) {
    constexpr std::uint64_t kSize = std::uint64_t{1} << 40;
    ModelDisk disk(DiskModel::kExt4, image_with_log("old"));
    disk.apply({.file = kLogId, .size = kSize});
    disk.apply(sync_call(kLogId));
    const FileContent content = disk.image({Crash::Kind::kLoseAll}).at("log").content;
    EXPECT_EQ(content.size(), kSize);
    EXPECT_TRUE(content.pages(0, kSize).empty());
}

TEST(ModelDisk, OnlyPosixLosesTheNameOfASyncedFile) {
    const std::vector calls = {create_call("log", kLogId), write_call(kLogId, 0, "new"),
                               sync_call(kLogId)};
    EXPECT_THAT(logs_after(DiskModel::kExt4, {}, calls), ElementsAre("new"));
    EXPECT_THAT(logs_after(DiskModel::kPosix, {}, calls), ElementsAre("(absent)", "new"));
}

TEST(ModelDisk, AReplacedFileCanBeZerosOnExt4AndAlsoEmptyOnPosix) {
    const std::vector<DiskCall> calls = {create_call("tmp", kTmpId),
                                         write_call(kTmpId, 0, "new"),
                                         {.kind = CallKind::kRename,
                                          .path = "tmp",
                                          .new_path = "log",
                                          .directory = kRootFileId,
                                          .new_directory = kRootFileId}};
    EXPECT_THAT(logs_after(DiskModel::kExt4, image_with_log("old"), calls),
                ElementsAre(std::string(3, 0), "new", "old"));
    EXPECT_THAT(logs_after(DiskModel::kPosix, image_with_log("old"), calls),
                ElementsAre("", std::string(3, 0), "new", "old"));
    std::vector synced = calls;
    synced.push_back(sync_call(kRootFileId));
    EXPECT_THAT(logs_after(DiskModel::kExt4, image_with_log("old"), synced),
                ElementsAre(std::string(3, 0), "new"));
    synced.push_back(sync_call(kTmpId));
    EXPECT_THAT(logs_after(DiskModel::kExt4, image_with_log("old"), synced), ElementsAre("new"));
}

TEST(ModelDisk, AnAppendLeavesAPrefixOrZerosByBlocksOnExt4AndBySectorsOnPosix) {
    const std::string whole = "old" + std::string(9'000, 'n');
    const std::vector calls = {write_call(kLogId, 3, whole.substr(3))};
    const auto zeros_from = [&](std::size_t offset) {
        return whole.substr(0, offset) + std::string(whole.size() - offset, 0);
    };
    const auto logs = logs_after(DiskModel::kExt4, image_with_log("old"), calls);
    EXPECT_THAT(logs, ::testing::IsSupersetOf({whole.substr(0, 3), whole.substr(0, 4096), whole,
                                               zeros_from(3), zeros_from(4096), zeros_from(8192)}));
    EXPECT_THAT(logs, Not(Contains(zeros_from(8704))));
    EXPECT_THAT(logs_after(DiskModel::kPosix, image_with_log("old"), calls),
                Contains(zeros_from(8704)));
}

TEST(ModelDisk, OverwritesAreReorderedUnlessASyncSeparatesThem) {
    const std::string old(512, 'o');
    const std::string next(512, 'n');
    std::vector calls = {write_call(kLogId, 0, next), write_call(kLogId, 512, next)};
    EXPECT_THAT(logs_after(DiskModel::kExt4, image_with_log(old + old), calls),
                Contains(old + next));
    calls.insert(calls.begin() + 1, sync_call(kLogId));
    EXPECT_THAT(logs_after(DiskModel::kPosix, image_with_log(old + old), calls),
                Not(Contains(old + next)));
}

TEST(ModelDisk, ARepeatedSyncDoesNotSaveWhatAFailedSyncDropped) {
    std::vector calls = {write_call(kLogId, 0, "new"), sync_call(kLogId, EIO), sync_call(kLogId)};
    EXPECT_THAT(logs_after(DiskModel::kExt4, image_with_log("old"), calls), ElementsAre("old"));
    calls.insert(calls.end() - 1, write_call(kLogId, 0, "new"));
    EXPECT_THAT(logs_after(DiskModel::kExt4, image_with_log("old"), calls), ElementsAre("new"));
}

TEST(StateQueue, ARareCallComesBeforeAnyRepeatAndEqualStatesComeOnce) {
    Recording recording{.plan = {.disks = {{DiskModel::kExt4, image_with_log("")}}},
                        .steps = {{0, SystemActivity::kAppending}}};
    for (std::uint64_t i = 0; i < 100; ++i) {
        recording.calls.insert(recording.calls.end(),
                               {write_call(kLogId, i, "x"), sync_call(kLogId)});
    }
    recording.calls.push_back(create_call("checkpoint", kTmpId));
    StateQueue queue({.power_cuts = false, .eio = false, .enospc = false}, true, 1);
    queue.add(std::make_shared<const Recording>(recording));
    EXPECT_EQ(queue.states().total, 102U);
    std::set<std::size_t> points;
    while (queue.rounds() == 0) points.insert(queue.next()->state.point);
    EXPECT_THAT(points, ElementsAre(0, 1, 201));
}

TEST(StateQueue, TheFirstRoundLeavesAGapInARecordOfFullLength) {
    Recording recording;
    recording.plan.disks.emplace_back(DiskModel::kPosix, image_with_log(""));
    recording.steps.push_back({0, SystemActivity::kAppending});
    const std::string page(4096, 'x');
    recording.calls = {write_call(kLogId, 0, page), write_call(kLogId, 4096, page)};
    StateQueue queue({.eio = false, .enospc = false}, true, 1);
    queue.add(std::make_shared<const Recording>(recording));
    std::set<std::string> logs;
    while (queue.rounds() == 0) {
        const CrashState state = queue.next()->state;
        logs.insert(bytes_of(state.disk().image(state.crash).at("log").content));
    }
    EXPECT_TRUE(logs.contains(std::string(7680, 'x') + std::string(512, 0)));
}

TEST(CrashState, AStoreIsNewUntilItsFirstAcknowledgement) {
    const auto recording = std::make_shared<Recording>();
    recording->plan.creates_topic = true;
    recording->steps = {{0, SystemActivity::kInitializing}, {1, SystemActivity::kAppending}};
    recording->acknowledgements.push_back({3, 0, 3});
    CrashState state;
    state.recording = recording;
    state.crash.kind = Crash::Kind::kLoseAll;
    for (; state.point < 4; ++state.point) EXPECT_EQ(state.hits_new_store(), state.point < 3);
}

TEST(NumberedRecords, OnlyBrokenPromisesAreSymptoms) {
    const auto symptom = [](const RecordNumbers& read, const std::vector<std::string>& allowed) {
        return check_records({0, 1, 9, 10}, read, allowed).value_or(Symptom()).name;
    };
    EXPECT_EQ(symptom({0, 1, 10, 9, 2}, {}), "");  // 9 and 10 were in flight together.
    EXPECT_EQ(symptom({0, 9, 10}, {}), "lost-write");
    EXPECT_EQ(symptom({1, 0, 9, 10}, {}), "nonmonotonic-poll");
    EXPECT_EQ(symptom({0, 1, 9, 10, kCorruptRecord}, {}), "corrupt");
    EXPECT_EQ(symptom({0, 1, 1, 9, 10}, {}), "duplicate");
    EXPECT_EQ(symptom({0, 1, 1, 9, 10}, {"duplicate"}), "");
}

}  // namespace

}  // namespace walrus::harness
