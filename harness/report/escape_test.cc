#include "harness/report/escape.h"

#include <gtest/gtest.h>

#include <string>

namespace walrus::harness {
namespace {

TEST(Escape, InlineMarkdownStaysText) {
    EXPECT_EQ(markdown_text("![a](b) <i> &amp;"), R"(!\[a\](b) \<i\> \&amp;)");
    EXPECT_EQ(markdown_text(R"(*a* _b_ `c` ~d~ $e$ | \)"),
              R"(\*a\* \_b\_ \`c\` \~d\~ \$e\$ \| \\)");
    EXPECT_EQ(markdown_text("http://a www.b"), R"(http\://a www\.b)");
}

TEST(Escape, MarkdownCannotStartABlock) {
    EXPECT_EQ(markdown_text("a\r\n# b"), R"(a  \# b)");
    EXPECT_EQ(markdown_text("    - a"), R"(\- a)");
    EXPECT_EQ(markdown_text("12. a"), R"(12\. a)");
    EXPECT_EQ(markdown_text("---"), R"(\---)");
}

TEST(Escape, NumbersNeedNoMarkdownEscapes) {
    for (const char* text : {"", "-", "-3/+4 %", "1.25 ms", "1,000", "12"})
        EXPECT_EQ(markdown_text(text), text);
}

TEST(Escape, TextCannotCloseItsCodeBlock) {
    EXPECT_EQ(markdown_code_block("a"), "```\na\n```\n");
    EXPECT_EQ(markdown_code_block("```\n<b>\n"), "````\n```\n<b>\n````\n");
}

TEST(Escape, CsvFieldsAreNeverFormulas) {
    for (const std::string text : {"=1+1", "+10%", "-1", "@SUM(1)", " =1"})
        EXPECT_EQ(csv_text(text), "'" + text);
    EXPECT_EQ(csv_text("=A(\"x\",1)"), R"csv("'=A(""x"",1)")csv");
    EXPECT_EQ(csv_text("a;=1"), "\"a;=1\"");
    EXPECT_EQ(csv_text("\ta"), "\"'\ta\"");
    EXPECT_EQ(csv_text("a-b"), "a-b");
}

TEST(MarkdownTable, EscapesAndAlignsItsCells) {
    EXPECT_EQ(markdown_table({{"name", "count"}, {"a|b", "1"}, {"short"}}, "l"),
              "| name | count |\n|:--|--:|\n| a\\|b | 1 |\n| short |  |\n");
}

}  // namespace
}  // namespace walrus::harness
