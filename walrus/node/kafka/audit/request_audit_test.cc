#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "walrus/base/log_fields.h"
#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using namespace wire;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class RequestAuditTest : public ::testing::Test, protected KafkaFixture {
protected:
    RequestAuditTest() {
        create("t");
        guard.set_rules(Rules::parse("acls", "allow * all everything\n").value());
        set_log_sink([this](LogLevel, std::string_view) {
            std::string line;
            for (const LogField& field : current_log_fields())
                if (field.name != "listener" && field.name != "principal" &&
                    field.name != "address" && field.name != "client_id")
                    line.append(line.empty() ? "" : "|").append(field.value);
            if (!line.empty()) lines_.push_back(std::move(line));
        });
    }
    ~RequestAuditTest() override { set_log_sink({}); }

    // Returns the audit lines of a request, without the fields that describe the client.
    template <class Request>
    std::vector<std::string> audited(std::int16_t version, const Request& request) {
        lines_.clear();
        const std::uint64_t number = ask(version, request);
        run_until([&] { return answered(number); });
        return lines_;
    }

    static OffsetCommitRequest commit_of(std::int64_t offset) {
        return {.group_id = "g", .topics = {{"t", {{.committed_offset = offset}}}}};
    }

    std::vector<std::string> lines_;
};

TEST_F(RequestAuditTest, TheLifeOfATopicIsRecordedWithOldAndNewValues) {
    EXPECT_THAT(
        audited(5, CreateTopicsRequest{{{.name = "u", .configs = {{"retention.ms", "60000"}}}}}),
        ElementsAre(
            "change|CreateTopics|topic u|retention.ms=60000 partitions=1 replication_factor=1|ok"));
    EXPECT_THAT(audited(1, IncrementalAlterConfigsRequest{{{2, "u", {{"retention.ms", 0, "7"}}}}}),
                ElementsAre("change|IncrementalAlterConfigs|topic u|retention.ms=60000|"
                            "retention.ms=7|ok"));
    EXPECT_THAT(
        audited(2, AlterConfigsRequest{{{2, "u"}}}),
        ElementsAre("change|AlterConfigs|topic u|retention.ms=7|retention.ms=[default]|ok"));
    EXPECT_THAT(audited(3, CreatePartitionsRequest{{{.name = "u", .count = 2}}}),
                ElementsAre("change|CreatePartitions|topic u|partitions=1|partitions=2|ok"));
    EXPECT_THAT(audited(6, DeleteTopicsRequest{.topics = {{.id = broker.topic_uuid("u")}}}),
                ElementsAre("change|DeleteTopics|topic u|partitions=2 replication_factor=1|ok"));
    EXPECT_THAT(audited(9, MetadataRequest{.topics = {{{.name = "v"}}}}),
                ElementsAre("change|Metadata|topic v|ok"));
}

TEST_F(RequestAuditTest, ChangesOfPartitionsAreListedByIndex) {
    produce("t", {"a", "b"});
    EXPECT_THAT(audited(2, DeleteRecordsRequest{{{"t", {{0, -1}, {5, 0}}}}, 5000}),
                ElementsAre("change|DeleteRecords|topic t|0=0|0=2|ok",
                            HasSubstr("|topic t|5=?|UNKNOWN_TOPIC_OR_PARTITION")));
    EXPECT_THAT(audited(0,
                        AlterPartitionReassignmentsRequest{
                            .topics = {{"t", {{0, std::vector<std::int32_t>{1}}}}}}),
                ElementsAre("change|AlterPartitionReassignments|topic t|0=1|0=1|ok"));
    EXPECT_THAT(audited(2, ElectLeadersRequest{}), IsEmpty());
}

TEST_F(RequestAuditTest, AclsAndQuotasAreRecorded) {
    const std::string acl =
        "Acls|topic t|permission=deny operation=read pattern=literal host=* principal=User:bob|ok";
    const AclCreation creation{
        2, "t", PatternType::kLiteral, {"User:bob", "*", 3, Permission::kDeny}};
    EXPECT_THAT(audited(3, CreateAclsRequest{{creation}}), ElementsAre("change|Create" + acl));
    EXPECT_THAT(audited(3, DeleteAclsRequest{{{.principal = "User:bob"}}}),
                ElementsAre("change|Delete" + acl));
    const auto quota_of = [](double value) {
        return AlterClientQuotasRequest{{{{{"user", "bob"}}, {{"request_rate", value}}}}};
    };
    audited(1, quota_of(5));
    EXPECT_THAT(audited(1, quota_of(9)),
                ElementsAre("change|AlterClientQuotas|user bob|request_rate=5|request_rate=9|ok"));
}

TEST_F(RequestAuditTest, SecretsAreHidden) {
    const std::string secret(32, 's');
    EXPECT_THAT(audited(0,
                        AlterUserScramCredentialsRequest{
                            .upsertions = {{"bob", 1, 4096, as_bytes(secret), as_bytes(secret)}}}),
                ElementsAre("change|AlterUserScramCredentials|user bob|SCRAM-SHA-256=[hidden]|ok"));
    EXPECT_THAT(
        audited(1, IncrementalAlterConfigsRequest{{{4, "1", {{"ssl.key.password", 0, secret}}}}}),
        ElementsAre("change_rejected|IncrementalAlterConfigs|broker 1|ssl.key.password=[hidden]|"
                    "INVALID_REQUEST"));
}

TEST_F(RequestAuditTest, AnOffsetResetIsRecordedButNotASteadySeriesOfCommits) {
    EXPECT_THAT(audited(7, commit_of(5)),
                ElementsAre("change|OffsetCommit|group g, topic t|0=5|ok"));
    EXPECT_THAT(audited(7, commit_of(6)), IsEmpty());
    handler = service->make_handler("10.0.0.8:1");
    EXPECT_THAT(audited(7, commit_of(0)),
                ElementsAre("change|OffsetCommit|group g, topic t|0=6|0=0|ok"));
    EXPECT_THAT(audited(2, DeleteGroupsRequest{{"g"}}),
                ElementsAre("change|DeleteGroups|group g|ok"));
}

TEST_F(RequestAuditTest, ADeniedChangeIsOneRateLimitedLine) {
    guard.set_rules(Rules::parse("acls", "allow * describe topic:t\n").value());
    const DeleteTopicsRequest request{.topics = {{.name = "t"}}};
    EXPECT_THAT(audited(6, request), ElementsAre("denied|delete|topic t|denied by the ACLs"));
    EXPECT_THAT(audited(6, request), IsEmpty());
    advance_ms(AuditLog::kPeriodMs + 1'000);
    EXPECT_THAT(lines_, ElementsAre("omitted|denied|1"));
}

TEST_F(RequestAuditTest, RecordsAndValidationsLeaveNoLine) {
    const std::string batch = batch_of({"a"});
    EXPECT_THAT(audited(7, produce_request("t", 0, batch)), IsEmpty());
    EXPECT_THAT(audited(12, fetch_request("t", 0)), IsEmpty());
    EXPECT_THAT(audited(5, CreateTopicsRequest{.topics = {{.name = "u"}}, .validate_only = true}),
                IsEmpty());
}

TEST_F(RequestAuditTest, ALargeChangeIsWrittenInSlicesAndInFull) {
    CreateAclsRequest request;
    for (int i = 0; i < 1'000; ++i)
        request.creations.push_back(
            {2, "t" + std::to_string(i), PatternType::kLiteral, {"User:bob", "*", 3}});
    EXPECT_LT(audited(3, request).size(), 1'000U);
    advance_ms(100);
    EXPECT_EQ(lines_.size(), 1'000U);
}

}  // namespace
}  // namespace walrus::node::kafka
