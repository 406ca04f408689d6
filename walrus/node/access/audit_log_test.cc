#include "walrus/node/access/audit_log.h"

#include <gtest/gtest.h>

#include <vector>

#include "walrus/base/log_fields.h"

namespace walrus::node {
namespace {

class AuditLogTest : public ::testing::Test {
protected:
    using Kind = AuditEvent::Kind;

    AuditLogTest() {
        set_log_sink([this](LogLevel, std::string_view message) {
            lines_.push_back(format_logfmt(message, current_log_fields()));
        });
        audit_.tick(0);
    }
    ~AuditLogTest() override { set_log_sink({}); }

    // Records events about `count` different objects.
    void record_many(Kind kind, const std::string& address, std::size_t count) {
        for (std::size_t i = 0; i < count; ++i)
            audit_.record({.address = address}, {.kind = kind, .object = std::to_string(i)});
    }

    AuditLog audit_;
    std::vector<std::string> lines_;
};

TEST_F(AuditLogTest, TheTextOfAClientStaysInItsField) {
    audit_.record({"kafka", "eve\" result=\"ok", "10.0.0.7", "a\nb\\"},
                  {.operation = "DeleteTopics", .object = "topic t", .old_value = "partitions=1"});
    EXPECT_EQ(lines_,
              std::vector<std::string>{
                  R"(msg="audit: administrative change" audit="change" listener="kafka" )"
                  R"(principal="eve\" result=\"ok" address="10.0.0.7" client_id="a\nb\\" )"
                  R"(operation="DeleteTopics" object="topic t" old="partitions=1" result="ok")"});
}

TEST_F(AuditLogTest, LongTextIsCutOff) {
    audit_.record({.client_id = std::string(30'000, 'x')}, {});
    EXPECT_LT(lines_.at(0).size(), 2'000U);
}

TEST_F(AuditLogTest, ChangesAreNeverOmitted) {
    record_many(Kind::kChange, "10.0.0.7", 2'000);
    record_many(Kind::kChange, "10.0.0.7", 2'000);
    EXPECT_EQ(lines_.size(), 4'000U);
}

TEST_F(AuditLogTest, ARepeatedDenialIsLoggedOnceInEachPeriodAndCounted) {
    for (int i = 0; i < 5; ++i) record_many(Kind::kDenied, "10.0.0.7", 1);
    audit_.tick(AuditLog::kPeriodMs - 1);
    ASSERT_EQ(lines_.size(), 1U);
    audit_.tick(AuditLog::kPeriodMs);
    EXPECT_TRUE(lines_.back().ends_with(R"(audit="omitted" kind="denied" count="4")"));
    record_many(Kind::kDenied, "10.0.0.7", 1);
    EXPECT_EQ(lines_.size(), 3U);
}

TEST_F(AuditLogTest, OneAddressCannotHideAnother) {
    record_many(Kind::kDenied, "10.0.0.7", 5'000);
    record_many(Kind::kDenied, "10.0.0.8", 1);
    EXPECT_EQ(lines_.size(), AuditLog::kMaxAuditLinesPerAddress + 1);
}

TEST_F(AuditLogTest, DenialsOfManyAddressesAreLimitedAndDoNotHideFailedLogins) {
    for (int i = 0; i < 5'000; ++i) record_many(Kind::kDenied, std::to_string(i), 1);
    record_many(Kind::kAuthenticationFailed, "10.0.0.8", 1);
    EXPECT_EQ(lines_.size(), AuditLog::kMaxAuditLines + 1);
}

}  // namespace
}  // namespace walrus::node
