#include "harness/resilience/losses/loss_table.h"

#include <gmock/gmock.h>

#include <nlohmann/json.hpp>

namespace walrus::harness {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

std::vector<LossCell> sample_loss_cells() {
    const LossCell safe{.system = "<a>",
                        .durability = "disk",
                        .fault = "kill",
                        .outcome = "passed",
                        .acknowledged = 2000,
                        .is_counted = true,
                        .is_expected = true};
    LossCell lossy = safe;
    lossy.fault = "power cut";
    lossy.outcome = "safety violation";
    lossy.lost = 1500;
    lossy.is_expected = false;
    return {
        safe, lossy, {.system = "b", .durability = "disk", .fault = "kill", .outcome = "skipped"}};
}

TEST(LossTable, EachFaultListsItsSystemsAndSurprisesAreMarked) {
    const std::string text = loss_table_text(sample_loss_cells());
    EXPECT_THAT(text, ContainsRegex("<a> +disk +lost 1,500 of 2,000 \\(!\\)"));
    EXPECT_THAT(text, ContainsRegex("lost 0 of 2,000\n *b +disk +skipped\n\npower cut:"));
    EXPECT_THAT(text, HasSubstr("! <a>, power cut: safety violation"));
    EXPECT_THAT(text, HasSubstr("1 of 3 outcomes are as expected."));
}

TEST(LossTable, ASystemThatWasNotCheckedHasNoCountOfLosses) {
    EXPECT_TRUE(loss_table_json(sample_loss_cells())["cells"][2]["lost"].is_null());
}

TEST(LossTable, ThePictureHasOnlyRealCellsAndWrapsLongLabels) {
    std::vector<LossCell> cells = sample_loss_cells();
    cells[0].system = "a system with a title that is much wider than its column";
    const std::string svg = loss_table_svg(cells);
    EXPECT_EQ(svg.find(">b<"), svg.rfind(">b<"));
    EXPECT_THAT(svg, Not(HasSubstr(cells[0].system)));
    EXPECT_THAT(svg, HasSubstr("its column<"));
    EXPECT_THAT(svg, HasSubstr("one short run"));
    EXPECT_THAT(svg, HasSubstr("no write-back"));
}

TEST(LossTable, NamesStayTextInThePicture) {
    const std::string svg = loss_table_svg(sample_loss_cells());
    EXPECT_THAT(svg, HasSubstr("&lt;a&gt;"));
    EXPECT_THAT(svg, Not(HasSubstr("<a>")));
}

}  // namespace
}  // namespace walrus::harness
