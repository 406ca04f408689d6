#include "walrus/cluster/segments/tail_copier.h"

#include <gtest/gtest.h>

namespace walrus::cluster {
namespace {

constexpr NodeId kSource = 1;
constexpr NodeId kTarget = 2;

// Two copiers of one seal that read at the same place both take both answers, so each target gets
// its piece twice.
TEST(TailCopier, WaitsForTheDiskWhenTheLastPieceCameTwice) {
    TailCopier copier({.source = {kSource}, .target = {kTarget}, .end = {.length = 12}});
    Output out;
    copier.on(kTarget, AppendReply{.status = AppendStatus::kGap, .length = 10}, out);
    copier.on(kSource, ReadReply{.first = 10, .batches = {Batch{.records = 2}}}, out);
    ASSERT_EQ(out.messages.size(), 2U);

    copier.on(kTarget, AppendReply{.length = 12, .durable_length = 10}, out);
    EXPECT_EQ(out.messages.size(), 2U) << "it reads behind the end";

    copier.on(kTarget, AppendReply{.length = 12, .durable_length = 12}, out);
    ASSERT_EQ(out.messages.size(), 3U);
    EXPECT_EQ(std::get<AppendRequest>(out.messages.back().body).first, 12U);
    copier.on(kTarget, AppendReply{.length = 12, .durable_length = 12, .verified_length = 12}, out);
    EXPECT_TRUE(copier.done());
}

}  // namespace
}  // namespace walrus::cluster
