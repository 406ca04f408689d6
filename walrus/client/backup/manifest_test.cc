#include "walrus/client/backup/manifest.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "walrus/base/crc32c.h"

namespace walrus::client::backup {
namespace {

Manifest small_manifest() {
    return {.number = 2,
            .taken_ms = 1'700'000'000'000,
            .cluster_id = "c",
            .topics = {{.name = "orders",
                        .replication_factor = 3,
                        .configs = {{"retention.ms", "-1"}},
                        .partitions = {{.start_offset = 5,
                                        .end_offset = 9,
                                        .last_base_offset = 8,
                                        .last_crc = 77,
                                        .pieces = {{.file = "records-000001-0001",
                                                    .position = 17,
                                                    .size_bytes = 300,
                                                    .base_offset = 4,
                                                    .end_offset = 9,
                                                    .crc = 4'000'000'000}}}}}},
            .groups = {{.name = "billing",
                        .offsets = {{.topic = "orders",
                                     .partition = 0,
                                     .offset = 7,
                                     .leader_epoch = 1,
                                     .metadata = "\xff"}}}},
            .cursors = {{.topic = "orders", .offset = 6}},
            .has_cursors = true};
}

constexpr std::string_view kGolden =
    "walrus-backup 1 d2a645f6 539\n"
    R"({"number":2,"taken_ms":1700000000000,"cluster_id":"c","topics":[{"name":"orders",)"
    R"("replication_factor":3,"configs":{"retention.ms":"-1"},"partitions":[{"start_offset":5,)"
    R"("end_offset":9,"last_base_offset":8,"last_crc32c":77,"pieces":[{"file":)"
    R"("records-000001-0001","position":17,"size_bytes":300,"base_offset":4,"end_offset":9,)"
    R"("crc32c":4000000000}]}]}],"groups":[{"name":"billing","offsets":[{"topic":"orders",)"
    R"("partition":0,"offset":7,"leader_epoch":1,"metadata_base64":"/w=="}]}],"has_cursors":true,)"
    R"("cursors":[{"topic":"orders","offset":6}]})"
    "\n";

TEST(BackupManifest, IsWrittenAsTheFormatSays) {
    EXPECT_EQ(encode(small_manifest()), kGolden);
    const auto read = decode(kGolden);
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_EQ(*read, small_manifest());
}

TEST(BackupManifest, ShareGroupsAndGroupConfigsNeedVersionTwo) {
    const Manifest manifest{.number = 1,
                            .share_groups = {{"workers", {{.topic = "jobs", .offset = 7}}}},
                            .group_configs = {{"later", {{"share.delivery.count.limit", "3"}}}}};
    const std::string body =
        R"({"number":1,"taken_ms":0,"cluster_id":"","topics":[],"groups":[],"has_cursors":false,)"
        R"("cursors":[],"share_groups":[{"name":"workers","offsets":[{"topic":"jobs",)"
        R"("partition":0,"offset":7}]}],"group_configs":[{"name":"later","configs":)"
        R"({"share.delivery.count.limit":"3"}}]})"
        "\n";
    const std::string golden =
        fmt::format("walrus-backup 2 {:08x} {}\n{}", crc32c(as_bytes(body)), body.size(), body);
    EXPECT_EQ(encode(manifest), golden);
    const auto read = decode(golden);
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_EQ(*read, manifest);
}

TEST(BackupManifest, EveryTruncationIsFound) {
    const std::string whole = encode(small_manifest());
    for (std::size_t size = 0; size < whole.size(); ++size)
        EXPECT_FALSE(decode(std::string_view(whole).substr(0, size))) << size;
}

TEST(BackupManifest, AFlippedBitIsFoundWhereverItIs) {
    const std::string whole = encode(small_manifest());
    for (std::size_t bit = 0; bit < whole.size() * 8; ++bit) {
        std::string damaged = whole;
        damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << bit % 8));
        EXPECT_FALSE(decode(damaged)) << "bit " << bit;
    }
}

TEST(BackupManifest, ANewerVersionIsRefusedByName) {
    std::string newer = encode(small_manifest());
    newer.replace(newer.find(' ') + 1, 1, "3");
    EXPECT_EQ(decode(newer).error().code, Errc::kUnsupported);
}

TEST(BackupManifest, InconsistentValuesAreRejectedDespiteAValidChecksum) {
    const std::vector<void (*)(Manifest&)> faults = {
        [](Manifest& m) { m.topics.push_back({.name = "earlier"}); },
        [](Manifest& m) { m.topics.push_back({.name = "orders"}); },
        [](Manifest& m) { m.topics[0].replication_factor = 0; },
        [](Manifest& m) {
            m.share_groups.push_back({"workers", {{"orders", 0, -1}}});
        },
        [](Manifest& m) { m.topics[0].partitions[0].start_offset = -1; },
        [](Manifest& m) { m.topics[0].partitions[0].start_offset = 10; },
        [](Manifest& m) { m.topics[0].partitions[0].pieces[0].end_offset = INT64_MAX; },
        [](Manifest& m) { m.topics[0].partitions[0].pieces[0].position = UINT64_MAX; }};
    for (std::size_t i = 0; i < faults.size(); ++i) {
        Manifest manifest = small_manifest();
        faults[i](manifest);
        EXPECT_FALSE(decode(encode(manifest))) << i;
    }
}

TEST(BackupManifest, DeepNestingIsRejectedButBracketsInNamesAreNot) {
    const std::string body =
        "{\"a\":" + std::string(200'000, '[') + std::string(200'000, ']') + ",\"b\":1}";
    EXPECT_FALSE(decode(
        fmt::format("walrus-backup 1 {:08x} {}\n{}", crc32c(as_bytes(body)), body.size(), body)));
    Manifest manifest = small_manifest();
    manifest.groups[0].name = "\"" + std::string(100, '[');
    EXPECT_TRUE(decode(encode(manifest)));
}

TEST(BackupManifest, NamesOfFilesAreTakenAsTheyAreWrittenAndNoOtherWay) {
    EXPECT_EQ(manifest_name(12), "manifest-000012");
    EXPECT_EQ(manifest_number("manifest-000012"), 12U);
    EXPECT_EQ(records_name(12, 3), "records-000012-0003");
    EXPECT_EQ(records_number("records-000012-0003"), 12U);
    for (const char* name : {"manifest-12", "manifest-0000012", "manifest-", "manifest-00001x"})
        EXPECT_EQ(manifest_number(name), 0U) << name;
    for (const char* name : {"records-000012", "records-000012-3", "../records-000012-0003", ""})
        EXPECT_EQ(records_number(name), 0U) << name;
}

}  // namespace
}  // namespace walrus::client::backup
