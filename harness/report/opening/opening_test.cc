#include "harness/report/opening.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cctype>

#include "harness/report/html.h"
#include "harness/report/sample_result.h"
#include "harness/report/tables.h"

namespace walrus::harness {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

std::size_t mentions_of(const std::string& phrase, std::string text) {
    std::ranges::transform(text, text.begin(), [](unsigned char c) { return std::tolower(c); });
    std::size_t count = 0;
    for (std::size_t at = 0; (at = text.find(phrase, at)) != std::string::npos; ++at) ++count;
    return count;
}

TEST(Opening, ASmallRunSaysOnceWhyItHasNoVerdictAndShowsOneChart) {
    RunResult result = sample_result(1);
    result.rows.push_back(result.rows[0]);
    result.rows[1].row.name = "more";
    const std::vector<Line> lines = summarise(result);
    const std::string page = render_html(result, lines);
    for (const std::string& report :
         {render_tables(result, lines), render_markdown(result, lines), page}) {
        EXPECT_EQ(mentions_of("no verdict", report), 1U);
        EXPECT_THAT(report, HasSubstr("No verdict: only 1 of the 5 required rounds"));
    }
    EXPECT_EQ(mentions_of("<figure", page.substr(0, page.find("<summary>Charts"))), 1U);
}

TEST(Opening, DifferentReasonsStayBelowTheTables) {
    RunResult result = sample_result(1);
    result.rows.push_back(result.rows[0]);
    result.rows[1].row.name = "more";
    result.rows[1].systems[0].no_verdict = "the host was busy";
    const std::string text = render_tables(result, summarise(result));
    EXPECT_THAT(text, HasSubstr("No verdict: the notes below the tables give the reasons"));
    EXPECT_THAT(text, HasSubstr("more / fast: no verdict: the host was busy"));
}

TEST(Opening, NamesTheRowThatLacksAVerdictIfOthersHaveOne) {
    RunResult result = sample_result(5);
    result.rows.push_back(result.rows[0]);
    result.rows[1].row.name = "more";
    result.rows[1].systems[0].no_verdict = "the host was busy";
    EXPECT_THAT(opening_of(result, summarise(result)).results,
                Contains("No verdict for more / fast: the host was busy"));
}

TEST(Opening, ASweepOverRatesGivesTheLimitOfTheRowThatHadOne) {
    const RunResult result = sample_stream_result(1, false);
    EXPECT_THAT(opening_of(result, summarise(result)).limits,
                ::testing::ElementsAre(::testing::StartsWith("maximum rate / ours, limit")));
}

}  // namespace
}  // namespace walrus::harness
