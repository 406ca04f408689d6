#include "harness/streams/record_source.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>

namespace walrus::harness {
namespace {

std::map<std::string, int> draw_keys(KeyDistribution distribution, std::uint64_t keys, int draws) {
    Workload workload;
    workload.stream.keys = keys;
    workload.stream.key_distribution = distribution;
    const ValuePool none;
    RecordSource source(workload, none, 1);
    std::map<std::string, int> counts;
    for (int i = 0; i < draws; ++i) ++counts[std::string(as_text(source.next_key()))];
    return counts;
}

TEST(RecordSource, UniformKeysAreAllAboutEquallyFrequent) {
    const auto counts = draw_keys(KeyDistribution::kUniform, 10, 10'000);
    ASSERT_EQ(counts.size(), 10u);
    for (const auto& [key, count] : counts) EXPECT_NEAR(count, 1'000, 150) << key;
}

TEST(RecordSource, ZipfKeysFallWithTheirRank) {
    auto counts = draw_keys(KeyDistribution::kZipf, 1'000, 100'000);
    EXPECT_NEAR(counts["bench-0"], 10'030, 500);  // ln(2) / ln(1001) of all draws.
    EXPECT_NEAR(counts["bench-9"], 1'380, 200);
    EXPECT_FALSE(counts.contains("bench-1000"));
}

TEST(RecordSource, ValuesHaveTheStatedSizesAndShareOfZerosAndNeverRepeat) {
    Workload workload;
    workload.payload_bytes = 200;
    workload.payload_bytes_max = 8'000;
    workload.stream.compressible_percent = 30;
    const ValuePool none;
    RecordSource source(workload, none, 1);
    std::set<std::string> beginnings;
    double bytes = 0;
    double zeros = 0;
    for (int i = 0; i < 2'000; ++i) {
        const std::string_view value = as_text(source.next_value());
        ASSERT_TRUE(value.size() >= 200 && value.size() <= 8'000) << value.size();
        beginnings.emplace(value.substr(0, 8));
        bytes += static_cast<double>(value.size());
        zeros += static_cast<double>(std::ranges::count(value, '\0'));
    }
    EXPECT_EQ(beginnings.size(), 2'000u);
    EXPECT_NEAR(bytes / 2'000, 4'100, 200);
    EXPECT_NEAR(zeros / bytes, 0.3, 0.01);
}

TEST(RecordSource, APayloadFileMayHaveAByteOrderMarkBlankLinesAndWindowsLineEnds) {
    Workload workload;
    workload.stream.payload_file = "events.jsonl";
    EXPECT_THAT(*make_value_pool(workload, "\xef\xbb\xbf{1}\r\n\r\n{2}\n{3}", 1),
                testing::ElementsAre("{1}", "{2}", "{3}"));
    EXPECT_FALSE(make_value_pool(workload, "\n\n", 1));
    workload.stream.payload_format = PayloadFormat::kWhole;
    EXPECT_THAT(*make_value_pool(workload, "a\nb\n", 1), testing::ElementsAre("a\nb\n"));
}

}  // namespace
}  // namespace walrus::harness
