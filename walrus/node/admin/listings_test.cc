// Every broker's listings and metrics have the right value or none, in parts of a bounded size.
#include "walrus/node/admin/listings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "walrus/node/admin/partition_metrics.h"
#include "walrus/node/testing/test_node.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::node {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class ListingsTest : public ::testing::Test, protected TestNode {
protected:
    using Make = std::function<AdminPagePtr(const AdminSource&)>;

    explicit ListingsTest(const TestNodeOptions& options = {}) : TestNode(options) {
        records::RecordBatchBuilder builder;
        builder.add({});
        builder.add({});
        batch_ = std::move(builder).finish();
    }

    Result<std::string> read(broker_sim::BrokerHost& at, const Make& make) {
        AdminSource source;
        source.loop = &at.loop();
        source.broker = &at.broker();
        source.offsets = &at.broker().offsets();
        const std::shared_ptr<AdminPage> page = make(source);
        std::string text;
        largest_part_bytes_ = 0;
        do {
            bool is_gathered = false;
            at.loop().post([&] {
                gather_part(
                    at.loop(), page, [] { return true; }, [&] { is_gathered = true; });
            });
            EXPECT_TRUE(run_until([&] { return is_gathered; }));
            const Result<std::string> part = page->write();
            if (!part) return part.error();
            largest_part_bytes_ = std::max(largest_part_bytes_, part->size());
            text += *part;
        } while (page->has_next_part());
        return text;
    }
    nlohmann::json topics(broker_sim::BrokerHost& at, const ListingQuery& query = {}) {
        return nlohmann::json::parse(
            read(at, [&](const auto& source) { return topics_page(source, query); }).value());
    }
    nlohmann::json groups(broker_sim::BrokerHost& at, const ListingQuery& query = {}) {
        return nlohmann::json::parse(
            read(at, [&](const auto& source) { return groups_page(source, query); }).value());
    }
    std::string metrics(broker_sim::BrokerHost& at) {
        return read(at, partition_metrics_page).value();
    }
    void commit(const std::string& group, const std::string& topic, int partitions, Offset offset) {
        broker_sim::BrokerHost* coordinator = nullptr;
        ASSERT_TRUE(run_until([&] {
            if (host.broker().group_router().coordinator_of(group) < 0) return false;
            coordinator = brokers.coordinator(group);
            return coordinator != nullptr &&
                   coordinator->broker().group_router().is_settled(group) &&
                   coordinator->broker().find(topic, partitions - 1) != nullptr;
        }));
        std::vector<broker::OffsetCommit> commits;
        commits.reserve(static_cast<std::size_t>(partitions));
        for (int i = 0; i < partitions; ++i) commits.push_back({topic, i, {offset}});
        await([&](const auto& done) {
            coordinator->broker().offsets().commit(group, commits, done);
        });
    }

    std::string batch_;  // It has two records.
    std::size_t largest_part_bytes_ = 0;
};

TEST_F(ListingsTest, LargeListingsComeInSmallPartsWithTheRightSums) {
    constexpr int kPartitions = 1'100;
    create("large", kPartitions);
    create("small");
    for (const int partition : {0, 600, kPartitions - 1}) append_to("large", partition, batch_);
    for (const char* group : {"a", "b", "c"}) commit(group, "large", kPartitions, Offset{1});

    const nlohmann::json listed = topics(host)["topics"];
    EXPECT_LT(largest_part_bytes_, 200'000U);
    ASSERT_EQ(listed.size(), 2U);
    EXPECT_EQ(listed[0]["partitions"].size(), std::size_t{kPartitions});
    EXPECT_EQ(listed[0]["records"], 6);
    EXPECT_EQ(listed[1]["records"], 0);

    const nlohmann::json lags = groups(host)["groups"];
    EXPECT_LT(largest_part_bytes_, 300'000U);
    ASSERT_EQ(lags.size(), 3U);
    for (const auto& group : lags) {
        EXPECT_EQ(group["offsets"].size(), std::size_t{kPartitions});
        EXPECT_EQ(group["lag"], 3);
    }

    const std::string scrape = metrics(host);
    EXPECT_LT(largest_part_bytes_, 100'000U);
    EXPECT_THAT(scrape, HasSubstr("walrus_consumer_lag_sum{group=\"c\"} 3\n"));
    EXPECT_EQ(scrape.find("# TYPE walrus_consumer_lag_records"),
              scrape.rfind("# TYPE walrus_consumer_lag_records"));
}

TEST_F(ListingsTest, ALimitTruncatesAListingAndLeavesAPartialSumUnknown) {
    create("t", 2);
    for (const char* group : {"a", "b"}) commit(group, "t", 2, Offset{0});
    const nlohmann::json cut = groups(host, {.limit = 3});
    EXPECT_EQ(cut["truncated"], true);
    EXPECT_EQ(cut["groups"][0]["lag"], 0);
    EXPECT_EQ(cut["groups"][1]["offsets"].size(), 1U);
    EXPECT_TRUE(cut["groups"][1]["lag"].is_null());
    EXPECT_FALSE(groups(host, {.limit = 4}).contains("truncated"));

    const nlohmann::json one = groups(host, {.group = "a"})["groups"];
    ASSERT_EQ(one.size(), 1U);
    EXPECT_EQ(one[0]["group"], "a");
    EXPECT_TRUE(groups(host, {.group = ""})["groups"].empty());
}

// The parameter is the number of event loops.  Broker 1 leads partition 0 of "t", and broker 2
// follows it.  Broker 4 has the only replica of "far".  Broker 3 has no replica.
class FourBrokersTest : public ListingsTest, public ::testing::WithParamInterface<std::uint32_t> {
protected:
    FourBrokersTest()
        : ListingsTest({.config = [](Config& config) { config.loops = GetParam(); }}) {
        for (int i = 0; i < 3; ++i) add_broker();
        await([&](const auto& done) {
            broker.create_topic({.name = "t", .assignments = {{1, 2}}}, false, done);
        });
        await([&](const auto& done) {
            broker.create_topic({.name = "far", .assignments = {{4}}}, false, done);
        });
        for (int i = 0; i < 5; ++i) append_to("t", 0, batch_);
        commit("g", "t", 1, Offset{3});
    }
};

INSTANTIATE_TEST_SUITE_P(Loops, FourBrokersTest, ::testing::Values(1, 4));

TEST_P(FourBrokersTest, EveryBrokerReportsTheLeadersEndLagAndSize) {
    for (broker_sim::BrokerHost* const at : brokers.members()) {
        SCOPED_TRACE(at->id());
        const nlohmann::json listed = topics(*at)["topics"][1];
        EXPECT_EQ(listed["records"], 10);
        EXPECT_GE(listed["size_bytes"], 5 * batch_.size());
        const auto one = read(*at, [](const auto& source) { return topic_page(source, "t"); });
        EXPECT_EQ(nlohmann::json::parse(one.value())["partitions"], listed["partitions"]);
        EXPECT_EQ(groups(*at)["groups"][0]["lag"], 7);
        const std::string scrape = metrics(*at);
        EXPECT_THAT(scrape, HasSubstr("walrus_consumer_lag_sum{group=\"g\"} 7\n"));
        EXPECT_THAT(scrape, HasSubstr("walrus_topic_end_offset{topic=\"t\",partition=\"0\"} 10\n"));
    }
}

TEST_P(FourBrokersTest, TheEndIsUnknownWhileTheLeaderIsSilent) {
    commit("g", "far", 1, Offset{0});
    brokers.host(4).set_paused(true);
    const nlohmann::json group = groups(brokers.host(3))["groups"][0];
    EXPECT_TRUE(group["lag"].is_null());
    EXPECT_TRUE(group["offsets"][0]["high_watermark"].is_null());
    EXPECT_EQ(group["offsets"][1]["lag"], 7);
    EXPECT_TRUE(topics(brokers.host(3))["topics"][0]["size_bytes"].is_null());
    const std::string scrape = metrics(brokers.host(3));
    EXPECT_THAT(scrape, Not(HasSubstr("walrus_consumer_lag_sum{")));
    EXPECT_THAT(scrape, Not(HasSubstr("walrus_topic_end_offset{topic=\"far\"")));
    EXPECT_THAT(scrape, HasSubstr("walrus_topic_end_offset{topic=\"t\""));
}

TEST_P(FourBrokersTest, ALeaderThatMayBeDeposedReportsNothing) {
    for (const cluster::NodeId id : {2U, 3U, 4U}) brokers.host(id).set_paused(true);
    EXPECT_TRUE(topics(host)["topics"][1]["records"].is_null());
    EXPECT_FALSE(read(host, [](const auto& source) { return groups_page(source); }));
    EXPECT_THAT(metrics(host), Not(HasSubstr("{topic=")));
}

}  // namespace
}  // namespace walrus::node
