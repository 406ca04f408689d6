#include "harness/resilience/clients/writer_records.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"

namespace walrus::harness {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class WriterRecordsTest : public ::testing::Test {
protected:
    WriterRecords source(std::uint32_t writer = 0) const {
        return {load_, payloads_, {.writer = writer, .run_id = 9}, 1};
    }

    ResilienceLoad load_;
    std::vector<std::string> payloads_;
};

TEST_F(WriterRecordsTest, RecordsWithoutKeysVisitEveryPartitionInTurn) {
    load_.topics = 2;
    load_.partitions = 3;
    WriterRecords records = source();
    std::vector<std::uint32_t> partitions(6);
    for (std::uint32_t& partition : partitions) partition = records.next(0).partition;
    EXPECT_THAT(partitions, ElementsAre(0u, 3u, 1u, 4u, 2u, 5u));
    EXPECT_TRUE(records.next(0).key.empty());
}

TEST_F(WriterRecordsTest, AKeyHasOnePartitionForAllWriters) {
    load_.partitions = 16;
    load_.keys = 200;
    std::map<std::string, std::set<std::uint32_t>> partitions_of_key;
    std::set<std::uint32_t> used;
    for (const std::uint32_t writer : {0U, 1U}) {
        WriterRecords records = source(writer);
        for (int i = 0; i < 2'000; ++i) {
            const WriterRecord record = records.next(0);
            partitions_of_key[std::string(as_text(record.key))].insert(record.partition);
            used.insert(record.partition);
        }
    }
    EXPECT_EQ(partitions_of_key.size(), 200u);
    EXPECT_EQ(used.size(), 16u);
    for (const auto& [key, partitions] : partitions_of_key) EXPECT_EQ(partitions.size(), 1u) << key;
}

TEST_F(WriterRecordsTest, ZipfKeysAreSkewed) {
    load_.keys = 1'000;
    load_.key_distribution = KeyDistribution::kZipf;
    WriterRecords records = source();
    int first_key = 0;
    for (int i = 0; i < 10'000; ++i) first_key += as_text(records.next(0).key) == "bench-0" ? 1 : 0;
    EXPECT_NEAR(first_key, 1'000, 150);
}

TEST_F(WriterRecordsTest, AValueIdentifiesItsRecordAndHasTheStatedShareOfZeros) {
    load_.payload_bytes = 1'000;
    load_.compressible_percent = 60;
    WriterRecords records = source(3);
    records.next(0);
    const Bytes value = records.next(77).value;
    RecordIdentity identity;
    ASSERT_EQ(inspect_payload(value, identity), PayloadState::kIntact);
    EXPECT_EQ(identity.writer, 3u);
    EXPECT_EQ(identity.sequence, 1u);
    EXPECT_EQ(identity.run_id, 9u);
    EXPECT_EQ(std::ranges::count(value.last(600), std::byte{0}), 600);
    EXPECT_LT(std::ranges::count(value.subspan(kPayloadHeaderBytes, 360), std::byte{0}), 10);
}

TEST_F(WriterRecordsTest, TheLinesOfAFileFollowTheHeader) {
    const ScratchDirectory directory;
    load_.payload_file = directory.path() + "/events";
    ASSERT_TRUE(write_whole_file(load_.payload_file, "\n"));
    EXPECT_THAT(read_load_payloads(load_).error().message, HasSubstr("is empty"));
    ASSERT_TRUE(write_whole_file(load_.payload_file, "first\r\n\nb"));
    payloads_ = *read_load_payloads(load_);
    WriterRecords records = source();
    std::set<std::string> bodies;
    for (int i = 0; i < 3; ++i) {
        const Bytes value = records.next(0).value;
        RecordIdentity identity;
        EXPECT_EQ(inspect_payload(value, identity), PayloadState::kIntact);
        bodies.emplace(as_text(value.subspan(kPayloadHeaderBytes)));
    }
    EXPECT_THAT(bodies, ElementsAre("b", "first"));
    load_.payload_format = PayloadFormat::kWhole;
    EXPECT_THAT(*read_load_payloads(load_), ElementsAre("first\r\n\nb"));
}

}  // namespace
}  // namespace walrus::harness
