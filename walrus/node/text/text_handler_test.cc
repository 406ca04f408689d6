// The replies of the text protocol, byte for byte.
#include "walrus/node/text/text_handler.h"

#include <gtest/gtest.h>

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "walrus/node/testing/test_node.h"
#include "walrus/node/text/text_reply.h"
#include "walrus/records/record_batch_builder.h"

namespace walrus::node {
namespace {

// Takes replies in the order in which they are given.
class Replies final : public net::ReplySink {
public:
    void complete(std::uint64_t request, net::Reply reply, net::AfterReply after) override {
        EXPECT_EQ(after, net::AfterReply::kGoOn);
        by_request[request] = reply.head;
    }
    void reserve(std::uint64_t /*request*/, std::uint64_t /*bytes*/) override {}

    std::map<std::uint64_t, std::string> by_request;
};

class TextHandlerTest : public ::testing::Test, protected TestNode {
protected:
    // Appends the values as one batch.
    void produce(const std::string& topic, const std::vector<std::string>& values) {
        records::RecordBatchBuilder builder;
        for (const std::string& value : values) builder.add({.value = as_bytes(value)});
        append_to(topic, 0, std::move(builder).finish());
    }
    // Sends a command and returns its number.
    std::uint64_t send(std::string_view command) {
        handler_->on_frame(as_bytes(command), net::ReplySlot(replies_, requests_));
        return requests_++;
    }
    // Waits for the reply and returns its text, or "(none)" if the request was skipped.
    std::string reply_to(std::uint64_t request) {
        EXPECT_TRUE(run_until([&] { return replies_->by_request.contains(request); }));
        const std::string& frame = replies_->by_request[request];
        if (frame.size() < 4) return "(none)";
        EXPECT_EQ(load_le<std::uint32_t>(as_bytes(frame).data()), frame.size() - 4);
        return frame.substr(4);
    }
    std::string ask(std::string_view command) { return reply_to(send(command)); }

    TextService* const service_ = &host.server().text_service();
    std::unique_ptr<net::ConnectionHandler> handler_ = service_->make_handler("10.0.0.7:40312");
    std::shared_ptr<Replies> replies_ = std::make_shared<Replies>();
    std::uint64_t requests_ = 0;
};

// --- replies ---

TEST_F(TextHandlerTest, RegisterIsIdempotent) {
    EXPECT_EQ(ask("REGISTER logs"), "OK");
    EXPECT_EQ(ask("REGISTER logs"), "OK");
    EXPECT_TRUE(broker.describe("logs"));
}

TEST_F(TextHandlerTest, WhatIsPutIsGotByteForByte) {
    ask("REGISTER logs");
    EXPECT_EQ(ask("PUT logs hello world"), "OK");
    EXPECT_EQ(ask("PUT logs   two spaces, then an end \n "), "OK");
    EXPECT_EQ(ask("PUT logs "), "OK");
    EXPECT_EQ(ask("GET logs"), "OK hello world");
    EXPECT_EQ(ask("GET logs"), "OK   two spaces, then an end \n ");
    EXPECT_EQ(ask("GET logs"), "OK ");
    EXPECT_EQ(ask("GET logs"), "EMPTY");
}

TEST_F(TextHandlerTest, StateIsOneLineOfJson) {
    ask("REGISTER logs");
    ask("PUT logs a");
    const std::string state = ask("STATE logs");
    EXPECT_TRUE(
        state.starts_with(R"({"current_segment":1,"leader_node":1,"last_sealed_entry_offset":0,)"
                          R"("sealed_segments":{},"segment_leaders":{"1":1},)"))
        << state;
    EXPECT_TRUE(state.ends_with(R"("in_sync":[1],"high_watermark":1})")) << state;
}

TEST(TextReply, TheStateOfAClustersTopicNamesItsSegments) {
    broker::TopicDescription topic;
    broker::PartitionInfo partition{.leader = 3, .leader_epoch = 2};
    partition.in_sync = {3, 1};
    partition.segments = {{.number = 1,
                           .epoch = 20,
                           .state = "sealed",
                           .leader = 2,
                           .replicas = {1, 2, 3},
                           .records = 10},
                          {.number = 2,
                           .epoch = 31,
                           .state = "open",
                           .leader = 3,
                           .replicas = {1, 3},
                           .base_offset = Offset{10}}};
    topic.partitions = {partition};
    EXPECT_TRUE(state_document(topic, {}).ends_with(R"("high_watermark":null})"));
    EXPECT_EQ(state_document(topic, Offset{12}),
              R"({"current_segment":2,"leader_node":3,"last_sealed_entry_offset":10,)"
              R"("sealed_segments":{"1":10},"segment_leaders":{"1":2,"2":3},)"
              R"("segment_state":"open","segment_replicas":{"1":[1,2,3],"2":[1,3]},)"
              R"("segment_epochs":{"1":20,"2":31},"in_sync":[3,1],"high_watermark":12})");
}

TEST(TextReply, TheMetricsOfAClusterTellItsLeaderAndMembers) {
    broker::ClusterDescription cluster{.controller = 2, .self = 1};
    cluster.metadata = broker::MetadataLogInfo{.term = 5,
                                               .commit_index = 40,
                                               .applied_index = 39,
                                               .voters = {1, 2, 3},
                                               .addresses = {{1, "a:1"}, {2, "b:2"}, {3, "c:3"}}};
    const auto metrics = nlohmann::json::parse(metrics_document(cluster));
    EXPECT_EQ(metrics["id"], 1);
    EXPECT_EQ(metrics["state"], "Follower");
    EXPECT_EQ(metrics["current_term"], 5);
    EXPECT_EQ(metrics["current_leader"], 2);
    EXPECT_EQ(metrics["last_log_index"], 40);
    EXPECT_EQ(metrics["last_applied"]["index"], 39);
    EXPECT_EQ(metrics["membership_config"]["membership"]["configs"].dump(), "[[1,2,3]]");
    EXPECT_EQ(metrics["membership_config"]["membership"]["nodes"]["3"]["addr"], "c:3");
    EXPECT_EQ(metrics["replication"], nullptr);
    cluster.self = 2;
    cluster.metadata->replicated = {{1, 40}, {2, 41}, {3, 0}};
    const auto led = nlohmann::json::parse(metrics_document(cluster));
    ASSERT_EQ(led["replication"].size(), 3U);
    EXPECT_EQ(led["replication"]["1"]["index"], 40);
    EXPECT_EQ(led["replication"]["3"]["index"], 0);
    cluster.controller = -1;
    EXPECT_EQ(nlohmann::json::parse(metrics_document(cluster))["current_leader"], nullptr);
}

TEST_F(TextHandlerTest, MetricsAreIndentedJsonWithTheFieldsOfTheOriginalWalrus) {
    const std::string text = ask("METRICS");
    EXPECT_TRUE(text.starts_with("{\n  \"running_state\": {\n    \"Ok\": null\n  },\n")) << text;
    const auto metrics = nlohmann::ordered_json::parse(text);
    std::string keys;
    for (const auto& field : metrics.items()) keys += field.key() + " ";
    EXPECT_EQ(keys,
              "running_state id current_term vote last_log_index last_applied snapshot purged "
              "state current_leader millis_since_quorum_ack last_quorum_acked membership_config "
              "heartbeat replication ");
    EXPECT_EQ(metrics["state"], "Leader");
    EXPECT_EQ(metrics["membership_config"]["membership"].dump(),
              R"({"configs":[[1]],"nodes":{"1":{"addr":"broker1:6000"}}})");
}

TEST_F(TextHandlerTest, WhatNoRuleAllowsIsRefused) {
    EXPECT_EQ(ask("REGISTER t"), "OK");
    guard.set_rules(Rules::parse("rules.txt", "allow ANONYMOUS read topic:t").value());
    EXPECT_EQ(ask("GET t"), "EMPTY");
    EXPECT_EQ(ask("REGISTER t"), "OK") << "it is there";
    for (const char* command : {"PUT t x", "GET u", "REGISTER u", "STATE u", "METRICS"})
        EXPECT_EQ(ask(command), "ERR not allowed: no rule lets ANONYMOUS do this") << command;
    EXPECT_EQ(guard.refusals(), 5U);
    EXPECT_EQ(broker.topic_names().size(), 1U);
}

// --- ordering and the shared cursor ---

TEST_F(TextHandlerTest, ACommandWaitsForTheAnswersToOthersBeforeIt) {
    const auto may_take = [&](std::string_view command, std::size_t unanswered) {
        return handler_->may_take(as_bytes(command), unanswered);
    };
    EXPECT_TRUE(may_take("PUT logs a", 0));
    EXPECT_TRUE(may_take("PUT other b", 1)) << "the log keeps their order";
    for (const char* command : {"GET logs", "STATE logs", "REGISTER logs", "METRICS", "", "PUTS"})
        EXPECT_FALSE(may_take(command, 1)) << command;
    EXPECT_TRUE(may_take("GET logs", 0));
    EXPECT_TRUE(may_take("GET logs", 1)) << "the cursor keeps theirs";
    EXPECT_FALSE(may_take("PUT logs a", 1));
    EXPECT_TRUE(may_take("METRICS", 0));
    EXPECT_FALSE(may_take("METRICS", 1));
}

TEST_F(TextHandlerTest, WithoutRoomNoPutBegins) {
    const std::uint64_t limit = broker::ClusterBrokerOptions().max_waiting_bytes;
    broker.room().add(limit);
    EXPECT_FALSE(handler_->may_take(as_bytes("PUT logs a"), 0));
    EXPECT_TRUE(handler_->may_take(as_bytes("GET logs"), 0));
    broker.room().remove(limit);
    EXPECT_TRUE(handler_->may_take(as_bytes("PUT logs a"), 0));
}

TEST_F(TextHandlerTest, PipelinedGetsReturnEachRecordOnceAndInOrder) {
    ask("REGISTER logs");
    produce("logs", {"a", "b", "c"});
    std::vector<std::uint64_t> gets;
    for (int i = 0; i < 4; ++i) gets.push_back(send("GET logs"));
    const std::vector<std::string> expected = {"OK a", "OK b", "OK c", "EMPTY"};
    for (std::size_t i = 0; i < gets.size(); ++i) EXPECT_EQ(reply_to(gets[i]), expected[i]);
    EXPECT_EQ(offsets->committed("", "logs", 0)->offset, Offset{3});
}

TEST_F(TextHandlerTest, ANewTopicOfAnOldNameHasNothingOfTheOld) {
    ask("REGISTER logs");
    produce("logs", {"old", "older"});
    EXPECT_EQ(ask("GET logs"), "OK old");
    delete_topic("logs");
    EXPECT_EQ(ask("GET logs"), "ERR unknown topic logs");
    ask("REGISTER logs");
    EXPECT_EQ(ask("GET logs"), "EMPTY");
    produce("logs", {"new", "newer"});
    EXPECT_EQ(ask("GET logs"), "OK new");
}

TEST_F(TextHandlerTest, ManyTopicsAreReadInTurn) {
    for (int round = 0; round < 3; ++round)
        for (int i = 0; i < 40; ++i) {
            const std::string topic = "t" + std::to_string(i);
            if (round == 0) {
                ask("REGISTER " + topic);
                produce(topic, {topic + "-0", topic + "-1", topic + "-2"});
            }
            EXPECT_EQ(ask("GET " + topic), "OK " + topic + "-" + std::to_string(round));
        }
}

TEST_F(TextHandlerTest, AClientThatIsGoneTakesNoRecord) {
    ask("REGISTER logs");
    ask("PUT logs a");
    handler_->on_client_gone();
    EXPECT_EQ(reply_to(send("GET logs")), "(none)") << "an empty reply";
    EXPECT_EQ(reply_to(send("PUT logs b")), "OK") << "what lasts counts";
    handler_ = service_->make_handler();
    EXPECT_EQ(ask("GET logs"), "OK a");
    EXPECT_EQ(ask("GET logs"), "OK b");
}

// --- errors ---

TEST_F(TextHandlerTest, RequestsThatMakeNoSenseAreToldSoInUpstreamsWords) {
    EXPECT_EQ(ask(""), "ERR invalid frame length");
    EXPECT_EQ(ask(std::string_view("\xff\xfe", 2)), "ERR invalid utf-8");
    EXPECT_EQ(ask("FLY logs"), "ERR unknown command");
    EXPECT_EQ(ask("put logs x"), "ERR unknown command");
    EXPECT_EQ(ask("REGISTER"), "ERR REGISTER requires a topic");
    EXPECT_EQ(ask("PUT"), "ERR PUT requires a topic");
    EXPECT_EQ(ask("PUT logs"), "ERR PUT requires a payload");
    EXPECT_EQ(ask("GET"), "ERR GET requires a topic");
    EXPECT_EQ(ask("STATE "), "ERR STATE requires a topic");
    EXPECT_EQ(service_->counters().refused, 9U);
    EXPECT_EQ(handler_->on_bad_length(1 << 20).head,
              protocol::encode_text_error("invalid frame length"));
}

TEST_F(TextHandlerTest, AnUnknownTopicIsNamed) {
    EXPECT_EQ(ask("PUT nope x"), "ERR unknown topic nope");
    EXPECT_EQ(ask("GET nope"), "ERR unknown topic nope");
    EXPECT_EQ(ask("STATE nope"), "ERR unknown topic nope");
}

TEST_F(TextHandlerTest, AFailedPutOrGetNamesTheCause) {
    ask("REGISTER t");
    broker.record_error = Error{Errc::kNoSpace, "disk full"};
    EXPECT_EQ(ask("PUT t x"), "ERR append failed for t_t_s_1: no_space: disk full");
    EXPECT_EQ(ask("GET t"), "ERR read failed for t: no_space: disk full");
    broker.record_error = Error{Errc::kNotLeader, "ask 2"};
    EXPECT_EQ(ask("PUT t x"), "ERR NotLeaderForPartition: t_t_s_1");
    broker.record_error = Error{Errc::kNotFound, "deleted"};
    EXPECT_EQ(ask("PUT t x"), "ERR unknown topic t");
}

TEST_F(TextHandlerTest, AFailedPutSaysWhetherItWasForwarded) {
    ask("REGISTER t");
    broker.record_error = Error{Errc::kTimeout, "no response"};
    broker.probe("t", 0).leader = -1;
    EXPECT_EQ(ask("PUT t x"), "ERR append failed for t_t_s_1: timeout: no response");
    broker.probe("t", 0).leader = 2;
    EXPECT_EQ(ask("PUT t x"), "ERR forward append failed: timeout: no response");
    broker.record_error = Error{Errc::kNotLeader, "ask 3"};
    EXPECT_EQ(ask("PUT t x"), "ERR NotLeaderForPartition: t_t_s_1");
}

TEST_F(TextHandlerTest, AFailedRegisterNamesTheCause) {
    broker.create_error = Error{Errc::kTimeout, "no response"};
    EXPECT_EQ(ask("REGISTER t"), "ERR raft propose timed out");
    broker.controller = -1;
    EXPECT_EQ(ask("REGISTER t"), "ERR no raft leader known for metadata proposal after retries");
    broker.create_error = Error{Errc::kInvalidArgument, "topic 'a b': not a name"};
    EXPECT_EQ(ask("REGISTER t"), "ERR topic 'a b': not a name");
}

}  // namespace
}  // namespace walrus::node
