#include "walrus/protocol/jaas_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace walrus::protocol {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using Options = std::map<std::string, std::string>;

Options options_of(const std::string& text) {
    return parse_jaas_entry("a.Module Required " + text).value().options;
}

TEST(JaasText, AQuotedNameOrValueMayHaveAnyCharacter) {
    EXPECT_EQ(options_of(R"("user_CN=a b"="c=d;" 'user_e==' = '//"' f-1.$=g_2;)"),
              (Options{{"user_CN=a b", "c=d;"}, {"user_e==", "//\""}, {"f-1.$", "g_2"}}));
}

TEST(JaasText, EscapesAreThoseOfJavasTokenizer) {
    EXPECT_EQ(options_of(R"(a="\"\\\t\v\101\477\351\u0041";)"),
              (Options{{"a", "\"\\\t\vA'7\xC3\xA9u0041"}}));
}

TEST(JaasText, CommentsDefineNoOptionsAndTheLastValueCounts) {
    EXPECT_EQ(options_of("a=x /* b=x */ // c=x\n / d=x\r a=y;"), (Options{{"a", "y"}}));
}

TEST(JaasText, AnEntryThatKafkaRejectsIsRejectedWithoutItsText) {
    for (const char* const text :
         {"", "M a=secret;", "M required a=secret", "M required a=\"secret;", "M required secret;",
          "M required a=1secret;", "M required user_a@b=secret;", "M required a=secret, b=c;",
          "M required a=secret; b=c;", "M required; M required a=secret;", "M required a=\"\\",
          "M required a=secret /* ;"}) {
        const auto login = parse_jaas_entry(text);
        ASSERT_FALSE(login) << text;
        EXPECT_THAT(login.error().message, Not(HasSubstr("secret")));
    }
}

TEST(JaasText, AFileHasSectionsOfLoginModules) {
    const JaasSections sections =
        parse_jaas_file("a.One { M required x=*; N optional; };\n\"Two\" {};").value();
    ASSERT_EQ(sections.at("a.One").size(), 2U);
    EXPECT_EQ(sections.at("a.One")[0].options, (Options{{"x", "*"}}));
    EXPECT_TRUE(sections.at("Two").empty());
}

TEST(JaasText, AFileThatJavaRejectsIsRejectedWithItsLine) {
    for (const std::string text : {"B { M required; }", "B { M required };", "B { M required;",
                                   "B { M required a='b'; };", "# B {};", "A {};"}) {
        const auto sections = parse_jaas_file("A {};\n" + text);
        ASSERT_FALSE(sections) << text;
        EXPECT_THAT(sections.error().message, HasSubstr("line 2"));
    }
}

}  // namespace
}  // namespace walrus::protocol
