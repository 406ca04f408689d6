#include "harness/driver/command_template.h"

#include <gtest/gtest.h>

namespace walrus::harness {
namespace {

using Words = std::vector<std::string>;

TEST(CommandTemplate, QuotesAndBackslashesWorkAsInAShell) {
    EXPECT_EQ(*split_command(" a 'b c'\t\"d \\\" e\" f\\ g '' h\\\n i'|'"),
              (Words{"a", "b c", "d \" e", "f g", "", "h", "i|"}));
}

TEST(CommandTemplate, ShellOperatorsAndUnclosedQuotesAreRejected) {
    for (const char* command : {"a | b", "a >out", "a && b", "a; b", "a `b`", "a 'b", "a \"b"}) {
        EXPECT_FALSE(split_command(command)) << command;
    }
}

TEST(CommandTemplate, AValueStaysInItsArgumentAndIsNotExpandedAgain) {
    const std::string value = "a b; $(c) 'd' {data}";
    EXPECT_EQ(*expand_command("run --dir={data} x", {{"data", value}}),
              (Words{"run", "--dir=" + value, "x"}));
}

TEST(CommandTemplate, AnUnknownPlaceholderNamesTheNearestOne) {
    const auto words = expand_command("run {dta}", {{"data", "d"}});
    ASSERT_FALSE(words);
    EXPECT_NE(words.error().message.find("did you mean \"data\""), std::string::npos);
}

TEST(CommandTemplate, OtherBracesAreText) {
    const auto lookup = [](std::string_view name, std::string_view argument) {
        return Result<std::string>("<" + std::string(name) + "|" + std::string(argument) + ">");
    };
    const std::string text = R"(a { b } {"c":{"d":1}} ${e} {f: 1} {} {g)";
    EXPECT_EQ(*expand_placeholders(text, lookup), text);
    EXPECT_EQ(*expand_placeholders("{{a}} {b.c} {d:x{e}y}", lookup), "{a} <b.c|> <d|x{e}y>");
}

}  // namespace
}  // namespace walrus::harness
