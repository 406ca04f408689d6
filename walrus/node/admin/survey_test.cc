// Pages about very many partitions: gathered in many turns of the loop, and right.
#include "walrus/node/admin/survey.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "walrus/node/admin/admin_documents.h"
#include "walrus/node/testing/test_node.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::node {
namespace {

constexpr int kTopics = 3'000;
constexpr int kGroups = 40;

std::string topic(int i) {
    return "t" + std::to_string(i);
}

// Every topic has two records, and every group has committed offsets for 100 topics.
class SurveyTest : public ::testing::Test, protected TestNode {
protected:
    SurveyTest() {
        records::RecordBatchBuilder builder;
        builder.add({});
        builder.add({});
        const std::string batch = std::move(builder).finish();
        for (int i = 0; i < kTopics; ++i) {
            create(topic(i));
            append_to(topic(i), 0, batch);
        }
        for (std::uint64_t group = 0; group < kGroups; ++group) {
            std::vector<broker::OffsetCommit> commits;
            for (int i = 0; i < 100; ++i) commits.push_back({topic(i), 0, {Offset{group % 3}}});
            await([&](const auto& done) {
                offsets->commit("g" + std::to_string(group), commits, done);
            });
        }
        source_.broker = &broker;
        source_.offsets = offsets;
    }
    nlohmann::json read(const AdminPagePtr& page) {
        turns_ = 1;
        while (page->gather()) ++turns_;
        EXPECT_EQ(broker.describe_calls, 0U) << "describe() is too slow for many topics";
        return nlohmann::json::parse(page->write().value());
    }

    AdminSource source_;
    int turns_ = 0;
};

TEST_F(SurveyTest, TopicsAreGatheredSomeAtATime) {
    const nlohmann::json page = read(topics_page(source_));
    EXPECT_GE(turns_, kTopics / 500);
    ASSERT_EQ(page["topics"].size(), std::size_t{kTopics});
    for (const auto& each : page["topics"]) {
        ASSERT_EQ(each["records"], 2);
        ASSERT_EQ(each["partitions"].size(), 1u);
    }
}

TEST_F(SurveyTest, GroupsHaveTheLagOfTheirPartitionsInOrder) {
    const nlohmann::json page = read(groups_page(source_));
    EXPECT_GE(turns_, kTopics / 500 + kGroups * 100 / 500);
    ASSERT_EQ(page["groups"].size(), std::size_t{kGroups});
    const auto& group = page["groups"][1];
    EXPECT_EQ(group["group"], "g1");
    EXPECT_EQ(group["lag"], 100);
    ASSERT_EQ(group["offsets"].size(), 100u);
    EXPECT_EQ(group["offsets"][0]["topic"], "t0");
    EXPECT_EQ(group["offsets"][1]["topic"], "t1");
    EXPECT_EQ(group["offsets"][2]["topic"], "t10");
    EXPECT_EQ(group["offsets"][0]["lag"], 1);
    EXPECT_EQ(group["offsets"][0]["high_watermark"], 2);
}

TEST_F(SurveyTest, ATopicThatGoesMeanwhileIsLeftOut) {
    const AdminPagePtr page = groups_page(source_);
    for (int i = 0; i < 12; ++i) ASSERT_TRUE(page->gather());
    for (const int i : {1, 999}) delete_topic(topic(i));
    const nlohmann::json text = read(page);
    EXPECT_EQ(text["groups"][0]["offsets"].size(), 100u);
}

}  // namespace
}  // namespace walrus::node
