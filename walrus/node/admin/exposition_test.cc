#include "walrus/node/admin/exposition.h"

#include <gtest/gtest.h>

#include <set>

#include "walrus/protocol/utf8.h"

namespace walrus::node {
namespace {

std::string sample_line(const std::string& group) {
    Exposition out;
    out.sample({{"g", group}}, 1);
    return out.take();
}

TEST(Exposition, ValidTextKeepsItsValueInALabel) {
    EXPECT_EQ(sample_line("gr\u00fc\u00dfe \U0001F9AD"), "{g=\"gr\u00fc\u00dfe \U0001F9AD\"} 1\n");
    EXPECT_EQ(sample_line("a\"b\\c\n"), "{g=\"a\\\"b\\\\c\\n\"} 1\n");
}

TEST(Exposition, InvalidUtf8AndControlCharactersAreWrittenInHex) {
    EXPECT_EQ(sample_line("\xff\r"), "{g=\"\\\\xff\\\\x0d\"} 1\n");
    EXPECT_EQ(sample_line("\\xff"), "{g=\"\\\\x5cxff\"} 1\n");
}

TEST(Exposition, DifferentNamesYieldDifferentValidLines) {
    const std::vector<std::string> pieces = {"\\",   "x",    "ff",   "5c",
                                             "\xff", "\xc3", "\xbc", "\xed\xa0\x80",
                                             "\n",   "n",    "\"",   std::string(1, '\0')};
    std::set<std::string> names = {""};
    for (int length = 0; length < 3; ++length)
        for (const std::string& name : std::set(names))
            for (const std::string& piece : pieces) names.insert(name + piece);
    std::set<std::string> lines;
    for (const std::string& name : names) {
        const std::string line = sample_line(name);
        EXPECT_TRUE(protocol::is_utf8(line)) << line;
        EXPECT_EQ(line.find_first_of(std::string("\n\0", 2)), line.size() - 1) << line;
        EXPECT_TRUE(lines.insert(line).second) << line;
    }
}

TEST(Exposition, AnAliasRepeatsAllSamplesOfTheLastFamily) {
    Exposition out;
    out.one("first", kGauge, "First.", 1);
    out.family("standard", kCounter, "Help.");
    out.sample({{"log", "a"}}, 2);
    out.sample({{"log", "b"}}, 3);
    out.alias("released");
    EXPECT_TRUE(
        out.take().ends_with("standard{log=\"b\"} 3\n"
                             "# HELP released Help. Same as standard.\n"
                             "# TYPE released counter\n"
                             "released{log=\"a\"} 2\nreleased{log=\"b\"} 3\n"));
}

}  // namespace
}  // namespace walrus::node
