// An ACL, as people type or paste it, either takes effect or is rejected.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "walrus/node/access/caller.h"
#include "walrus/node/access/test_notebook.h"
#include "walrus/testing/manual_loop.h"

namespace walrus::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class AclFileTest : public ::testing::Test {
protected:
    // Loads a file that allows everything, followed by `line`.  Returns its problems.
    std::vector<std::string> load(const std::string& line) {
        const auto rules = Rules::parse("acls.txt", "allow * all everything\n" + line);
        if (!rules) return {rules.error().message};
        guard_.set_rules(*rules);
        return {};
    }
    bool may(const std::string& principal, Operation operation, Resource resource,
             const std::string& name, const std::string& peer = "10.0.0.7:1") {
        Caller caller(guard_, peer);
        caller.set_name(principal);
        return caller.may(operation, resource, name);
    }
    bool may_write(const std::string& principal, const std::string& topic = "payroll") {
        return may(principal, Operation::kWrite, Resource::kTopic, topic);
    }
    bool may_write_from(const std::string& host) {
        return may("bob", Operation::kWrite, Resource::kTopic, "payroll", host + ":1");
    }

    testing::ManualLoop loop_;
    Guard guard_{loop_};
};

TEST_F(AclFileTest, EveryObviousSpellingOfADenialTakesEffect) {
    for (const char* line : {"deny bob write topic:payroll\u00A0",
                             "deny\u00A0bob\u2003write\ttopic:pay\u200Broll\r\n",
                             "\uFEFFdeny bob write topic:payroll",
                             "# comment\rdeny bob write topic:payroll\r",
                             "deny bob write topic:salaries,payroll",
                             "deny bob write topic:salaries , payroll, # both",
                             "deny bob write topic:salaries,topic:pay*",
                             "deny bob write \"topic:salaries, payroll\"",
                             "deny bob read,write group:g,topic:payroll",
                             "deny bob write topic:\"payroll\"",
                             "deny bob write topic:'salaries', 'payroll'",
                             "deny bob write topic: \u201Cpayroll\u201D",
                             "deny bob write topic : payroll",
                             "deny \u201Cbob\u201D write topic:payroll",
                             "deny \u2018bob\u2019 write topic:payroll",
                             "deny \" bob \" write topic:payroll",
                             "deny alice,bob write topic:payroll",
                             "deny User:alice, user: \"bob\" read, write topic:payroll",
                             "deny \"CN=a,O=b\",bob write topic:payroll",
                             "deny bob write, topic:payroll",
                             "DENY bob Write Topic:payroll FROM 10.0.0.8, 10.0.0.7"}) {
        SCOPED_TRACE(line);
        EXPECT_THAT(load(line), IsEmpty());
        EXPECT_FALSE(may_write("bob"));
        EXPECT_TRUE(may_write("carol"));
        EXPECT_TRUE(may_write("bob", "orders"));
    }
}

TEST_F(AclFileTest, AnAclThatCanNeverMatchIsRejectedWithItsLine) {
    for (const char* line : {"deny bob write topic:*roll",
                             "deny bob write topic:pay?oll",
                             "deny bob write topic:a;b",
                             "deny bob write topic:\"payroll",
                             "deny bob write topic:,",
                             "deny bob write topic:a,cluster",
                             "deny bob read group:*-billing",
                             "deny bob read group:{a}",
                             "deny bob write group:g",
                             "deny bob read cluster",
                             "deny bob read transaction:t",
                             "deny app-* write topic:t",
                             "deny CN=*,O=Ours write topic:t",
                             "deny anonymous write topic:t",
                             "deny Group:devs write topic:t",
                             "deny bob\u201D write topic:t",
                             "super alice;bob",
                             "deny User:CN=a,User:CN=b write topic:t",
                             "deny bob,CN=a write topic:t",
                             "deny bob write topic:t from db.example.org",
                             "deny bob write topic:t from 10.0.0.7:9092",
                             "deny bob write topic:t from 10.0.0.256",
                             "deny bob write topic:t from 10.0.0.0/33",
                             "deny bob write topic:t from 10.0.0.0/255.0.255.0",
                             "deny bob write topic:t from 0.0.0.0",
                             "allow bob write topic:t from 10.0.0.9-10.0.0.1"})
        EXPECT_THAT(load(line), ElementsAre(::testing::StartsWith("ACL file acls.txt:2: ")))
            << line;
}

TEST_F(AclFileTest, OneItemThatCanNeverMatchRejectsTheLine) {
    EXPECT_THAT(load("deny bob write topic:*aries,payroll"), ElementsAre(HasSubstr("*aries")));
}

TEST_F(AclFileTest, UnusualNamesKeepTheirLiteralMeaning) {
    EXPECT_THAT(load("deny bob read group:a,b\ndeny O'Brien read \"group:x*y z\""), IsEmpty());
    for (const char* group : {"a", "b", "a,b"})
        EXPECT_FALSE(may("bob", Operation::kRead, Resource::kGroup, group)) << group;
    EXPECT_FALSE(may("O'Brien", Operation::kRead, Resource::kGroup, "x*y z"));
    EXPECT_THAT(load("deny \"anonymous\" write topic:payroll"), IsEmpty());
    EXPECT_FALSE(may_write("anonymous"));
    EXPECT_THAT(load("deny CN=*.example.org write topic:payroll"), IsEmpty());
    EXPECT_FALSE(may_write("CN=*.example.org"));
}

TEST_F(AclFileTest, AHostMatchesInEverySpelling) {
    struct Row {
        const char* host;
        const char* inside;
        const char* outside;
    };
    for (const Row& row :
         {Row{"10.0.0.7", "[::ffff:10.0.0.7]", "[::ffff:10.0.0.8]"},
          Row{"::ffff:a00:7", "10.0.0.7", "10.0.0.8"},
          Row{"/10.0.0.7", "::ffff:10.0.0.7", "[::a00:7]"}, Row{"::1", "[::1]", "127.0.0.1"},
          Row{"0:0:0:0:0:0:0:1", "[::1]", "[::2]"},
          Row{"[FE80::1%eth0]", "[fe80::1%2]", "[fe80::2%2]"},
          Row{"localhost", "[::1]", "10.0.0.7"}, Row{"LOCALHOST", "127.0.0.2", "128.0.0.1"},
          Row{"10.0.0.9/29", "10.0.0.15", "10.0.0.7"},
          Row{"10.0.0.0/255.255.0.0", "10.0.9.9", "10.1.0.0"},
          Row{"10.0.*", "10.0.9.9", "10.1.0.0"}, Row{"10.0.0.5-10.0.0.7", "10.0.0.7", "10.0.0.8"},
          Row{"0.0.0.0/0", "[::ffff:1.2.3.4]", "[::1]"}, Row{"::/0", "[fd00::1]", "1.2.3.4"},
          Row{"fd00::/8", "[fdff::1]", "[fe00::1]"}}) {
        SCOPED_TRACE(row.host);
        EXPECT_THAT(load(std::string("deny * write topic:payroll from ") + row.host), IsEmpty());
        EXPECT_FALSE(may_write_from(row.inside));
        EXPECT_TRUE(may_write_from(row.outside));
        StoredAccess stored;
        stored.guard.set_rules(Rules::parse("", "allow * all everything").value());
        ASSERT_TRUE(stored.commit({{{false, "*", row.host, Acl::kAllOperations, 2, "payroll"}}}));
        const auto may_write = [&](const std::string& host) {
            return Caller(stored.guard, host + ":1")
                .may(Operation::kWrite, Resource::kTopic, "payroll");
        };
        EXPECT_FALSE(may_write(row.inside));
        EXPECT_TRUE(may_write(row.outside));
    }
}

TEST_F(AclFileTest, ACertificateSubjectMatchesInEverySpelling) {
    const std::string kafka = "1.2.840.113549.1.9.1=#160d61406578616d706c652e6f7267,CN=app";
    for (const std::string& spelling : {kafka, std::string("emailAddress=a@example.org,CN=app"),
                                        std::string("User:EMAILADDRESS=a@example.org, cn=app"),
                                        std::string("/CN=app/emailAddress=a@example.org")}) {
        EXPECT_THAT(load("deny " + spelling + " write topic:payroll"), IsEmpty());
        EXPECT_FALSE(may_write(kafka)) << spelling;
        EXPECT_TRUE(may_write("CN=app")) << spelling;
    }
}

TEST_F(AclFileTest, Utf16IsRejectedByName) {
    EXPECT_THAT(Rules::parse("acls.txt", "\xFF\xFE#").error().message, HasSubstr("UTF-16"));
}

}  // namespace
}  // namespace walrus::node
