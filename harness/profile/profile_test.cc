#include "harness/profile/profile.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/scratch_directory.h"
#include "harness/profile/flame_graph.h"
#include "harness/profile/growth.h"
#include "harness/profile/perf_script.h"
#include "harness/profile/profile_report.h"

namespace walrus::harness {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

Profile profile_of(FoldedStacks stacks, double work) {
    return {.row = "row",
            .system = "system",
            .work = work,
            .window_ns = 1'000'000'000,
            .period_ns = 1'000'000,
            .stacks = std::move(stacks)};
}

TEST(PerfScriptTest, CountsOnlyStartedProgramsInsideAWindow) {
    std::istringstream output(
        "    0/0         0.000000000: PERF_RECORD_COMM: walrus-harness:10/10\n"
        "   10/10        1.000000000: PERF_RECORD_FORK(11:11):(10:10)\n"
        "   11/11        1.100000000: PERF_RECORD_COMM exec: my: log:11/11\n"
        "   11/11        1.200000000: PERF_RECORD_FORK(11:12):(11:11)\n"
        "   11/12        1.300000000: PERF_RECORD_COMM: worker:11/12\n"
        "   11/12        1.999999999: \n\t    1222 warm_up (/bin/log)\n\n"
        "   10/10        2.100000000: \n\t    1222 harness (/bin/walrus-harness)\n\n"
        "   11/12        2.000000001: \n"
        "\tffffffff823dd7a4 vfs_write ([kernel.kallsyms])\n"
        "\t           d4c37 [unknown] (/lib/libc.so.6)\n"
        "\t           d4c38 [unknown] (/lib/libc.so.6)\n"
        "\t            1222 f<void (int)> (/a (b)/log)\n"
        "\tffffffffffffffff [unknown] ([unknown])\n\n"
        "   11/12        2.500000000: PERF_RECORD_LOST lost 7\n"
        "   11/12        3.000000000: \n\t    1222 between (/bin/log)\n\n"
        "   11/12        4.500000000: \n\t    1222 second (/bin/log)\n");
    const FoldedRecording folded =
        fold_perf_script(output,
                         {{.begin_ns = 2'000'000'000, .end_ns = 3'000'000'000, .brokers = {11}},
                          {.begin_ns = 4'000'000'000, .end_ns = 5'000'000'000, .profile = 1}},
                         2, {});
    EXPECT_EQ(folded_text(folded.profiles[0]),
              "my: log (broker);f<void (int)>;[libc.so.6];vfs_write_[k] 1\n");
    EXPECT_EQ(folded_text(folded.profiles[1]), "my: log;second 1\n");
    EXPECT_EQ(folded.lost_samples, 7U);
}

TEST(PerfScriptTest, NamesDoNotDependOnTheBuild) {
    const auto java = [](const char* symbol) { return frame_name(symbol, "/tmp/perf-7.map", ""); };
    EXPECT_EQ(java("long a.B.run(int, java.lang.String)"), "a.B.run_[j]");
    EXPECT_EQ(java("void a.B$$Lambda$712/0x00007f00c0.accept(int)"), "a.B$$Lambda.accept_[j]");
    EXPECT_EQ(java("StubRoutines (1)"), "StubRoutines (1)_[j]");
    const auto native = [](const char* symbol) { return frame_name(symbol, "/x/old", "old"); };
    EXPECT_EQ(native("copy.constprop.0.isra.0"), "copy");
    EXPECT_EQ(native("main.part.coldStart"), "main.part.coldStart");
    EXPECT_EQ(native("log::append::h0123456789abcdef"), "log::append");
    EXPECT_EQ(native("[unknown]"), "[program without symbols]");
    EXPECT_EQ(native("f<[u8; 4]>\x1b"), "f<[u8: 4]>\\x1b");
}

TEST(PerfScriptTest, EachProcessGetsTheUnwindingThatWorksForIt) {
    EXPECT_EQ(folded_text(deeper_stacks({{"java;c_[j]", 5}, {"log;main;a;b", 9}},
                                        {{"java;a_[j];b_[j];c_[j]", 6}, {"log;b", 8}})),
              "java;a_[j];b_[j];c_[j] 6\nlog;main;a;b 9\n");
}

TEST(GrowthTest, ComparesCpuTimeForTheSameWorkAndNotShares) {
    // The head did half the work in the same time.  Only `hash` became more expensive.
    const Profile base = profile_of({{"old;main;copy", 900}, {"old;put;hash", 100}}, 1000);
    const Profile head =
        profile_of({{"new;main;copy", 450}, {"new;put;hash", 50}, {"new;get;hash", 500}}, 500);
    const std::vector<GrownFunction> grown = grown_functions(base, head);
    ASSERT_EQ(grown.size(), 1U);
    EXPECT_EQ(grown[0].frame, "hash");
    EXPECT_EQ(grown[0].caller, "get");
    EXPECT_DOUBLE_EQ(grown[0].base_ns, 100'000);
    EXPECT_DOUBLE_EQ(grown[0].head_ns, 1'100'000);
    // When `hash` is repaired, the share of `copy` doubles, but `copy` has not grown.
    const Profile& repaired = base;
    EXPECT_TRUE(grown_functions(head, repaired).empty());
}

TEST(GrowthTest, IgnoresSamplingNoise) {
    EXPECT_TRUE(
        grown_functions(profile_of({{"p;a", 100}}, 1), profile_of({{"p;a", 130}, {"p;b", 9}}, 1))
            .empty());
}

TEST(FlameGraphTest, MergesTheStacksOfOneCaller) {
    const std::string svg = flame_graph({{"p;a", 1}, {"p;a.b", 1}, {"p;a;c", 2}}, "title", 100);
    EXPECT_THAT(svg, HasSubstr("<title>a: 75.0 %, 3 samples</title><rect x=\"0.0\" y=\"15\""));
    EXPECT_THAT(svg, HasSubstr("<title>c: 50.0 %, 2 samples</title><rect x=\"275.0\" y=\"30\""));
}

TEST(FlameGraphTest, SizeIsBoundedForAnyProfile) {
    FoldedStacks stacks;
    for (int i = 0; i < 200; ++i) {
        std::string stack = "p";
        for (int depth = 0; depth < 150; ++depth) stack += fmt::format(";f{}", i);
        stacks[stack] = 1;
    }
    EXPECT_LT(flame_graph(stacks, "title", frames_per_graph(1)).size(), 300'000U);
}

TEST(ProfileReportTest, NamesStayText) {
    Profile head = profile_of({{"<i>p;<script>|x", 500}}, 1);
    head.row = "<i>row";
    for (const ReportAppendix& report :
         {profile_appendix({head}), growth_report({{profile_of({{"p;a", 1}}, 1), head, true}})}) {
        EXPECT_THAT(report.html, HasSubstr("&lt;script&gt;"));
        EXPECT_THAT(report.html, Not(HasSubstr("<script")));
        EXPECT_THAT(report.html, Not(HasSubstr("<i>")));
        EXPECT_THAT(report.markdown, Not(HasSubstr("<script>|")));
        EXPECT_THAT(report.text, HasSubstr("Only user space was sampled"));
    }
}

TEST(ProfileFilesTest, SavedProfilesGiveTheSameReportAndCorruptionIsNamed) {
    const ScratchDirectory bundle;
    EXPECT_EQ(read_profile_appendix(bundle.path())->html, "");
    Profile profile = profile_of({{"p;a b;c", 3}}, 7);
    profile.row = "../row";
    ASSERT_TRUE(save_profiles(bundle.path(), {profile}));
    const std::string path = bundle.path() + "/profile/1-row-system.folded";
    EXPECT_EQ(read_whole_file(path).value_or(""), "p;a b;c 3\n");
    ASSERT_TRUE(write_whole_file(path, "\xEF\xBB\xBFp;a b;c 3\r\n"));
    EXPECT_EQ(read_profile_appendix(bundle.path())->html, profile_appendix({profile}).html);
    ASSERT_TRUE(write_whole_file(path, "p;a 3\np;b\n"));
    EXPECT_THAT(load_profiles(bundle.path()).error().message, HasSubstr("system.folded: line 2"));
}

}  // namespace
}  // namespace walrus::harness
