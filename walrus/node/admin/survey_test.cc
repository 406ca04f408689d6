// Pages about very many partitions: gathered in many turns of the loop, and right.
#include "walrus/node/admin/survey.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "walrus/node/admin/admin_documents.h"

namespace walrus::node {
namespace {

constexpr int kTopics = 3'000;
constexpr int kGroups = 40;

std::string topic(int i) {
    return "t" + std::to_string(i);
}

// Two records, and nobody may ask for them.
class TwoRecords final : public broker::Partition {
public:
    broker::PartitionInfo info() const override { return {.high_watermark = Offset{2}}; }
    void append(Bytes, broker::Acks, broker::AppendCallback) override {}
    void fetch(Offset, std::uint64_t, broker::FetchCallback) override {}
    broker::WatchId watch(Offset, std::function<void()>) override { return 0; }
    void unwatch(broker::WatchId) override {}
    void offset_at(std::int64_t, broker::TimeCallback) override {}
    void delete_records(Offset, broker::StatusCallback) override {}
};

class ManyTopics final : public broker::Broker {
public:
    ManyTopics() {
        for (int i = 0; i < kTopics; ++i) names.insert(topic(i));
    }
    broker::ClusterDescription cluster() const override { return {}; }
    std::vector<std::string> topic_names() const override { return {names.begin(), names.end()}; }
    Result<broker::TopicDescription> describe(std::string_view) const override {
        return Error{Errc::kUnsupported, "too slow for many"};
    }
    broker::Partition* find(std::string_view name, std::int32_t index) const override {
        return names.contains(name) && index == 0 ? partition_.get() : nullptr;
    }
    void create_topic(broker::TopicSpec, bool, broker::StatusCallback) override {}
    void delete_topic(std::string_view, broker::StatusCallback) override {}
    void change_topic(std::string_view, broker::TopicChange, broker::StatusCallback) override {}
    broker::WaitingRoom& room() override { return room_; }
    void new_producer_id(std::function<void(Result<std::int64_t>)>) override {}

    std::set<std::string, std::less<>> names;

private:
    const std::shared_ptr<TwoRecords> partition_ = std::make_shared<TwoRecords>();
    broker::WaitingRoom room_{1};
};

// Each group has read something of a hundred topics.
class ManyOffsets final : public broker::OffsetStore {
public:
    void commit(std::string_view, std::vector<broker::OffsetCommit>,
                broker::StatusCallback) override {}
    std::optional<broker::CommittedOffset> committed(std::string_view, std::string_view,
                                                     std::int32_t) const override {
        return std::nullopt;
    }
    std::vector<broker::OffsetCommit> of_group(std::string_view) const override { return {}; }
    std::vector<std::string> groups() const override { return {}; }
    void forget_group(std::string_view, broker::StatusCallback) override {}
    void forget_topic(std::string_view, broker::StatusCallback) override {}
    bool next_offsets(std::optional<std::string>& at,
                      std::vector<broker::GroupOffset>& all) const override {
        const int group = at ? std::stoi(*at) + 1 : 0;
        if (group == kGroups) return false;
        at = std::to_string(group);
        for (int i = 100; i-- > 0;) {
            broker::OffsetCommit commit{.topic = topic(i)};
            commit.committed.offset = Offset{static_cast<std::uint64_t>(group % 3)};
            all.push_back({"g" + *at, std::move(commit)});
        }
        return true;
    }
};

class SurveyTest : public ::testing::Test {
protected:
    SurveyTest() {
        source_.broker = &broker_;
        source_.offsets = &offsets_;
    }
    nlohmann::json read(const AdminPagePtr& page) {
        turns_ = 1;
        while (page->gather()) ++turns_;
        return nlohmann::json::parse(page->write().value());
    }

    ManyTopics broker_;
    ManyOffsets offsets_;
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
    broker_.names.erase(topic(1));
    broker_.names.erase(topic(999));
    const nlohmann::json text = read(page);
    EXPECT_EQ(text["groups"][0]["offsets"].size(), 100u);
}

}  // namespace
}  // namespace walrus::node
