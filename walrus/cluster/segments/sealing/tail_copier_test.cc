#include "walrus/cluster/segments/sealing/tail_copier.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "walrus/cluster/segments/message_codec.h"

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

std::ptrdiff_t sent_to(const Output& out, NodeId node) {
    return std::ranges::count(out.messages, node, &Message::to);
}

TEST(TailCopier, RequestsAPieceAgainOnlyIfALaterResponseArrivesWithoutIt) {
    TailCopier copier({.source = {kSource}, .target = {kTarget}, .end = {.length = 12}});
    Output out;
    copier.on(kTarget, AppendReply{.status = AppendStatus::kGap}, out);
    Output probes;
    for (int tick = 0; tick < 200; ++tick) copier.tick(1, probes);
    ASSERT_GT(probes.messages.size(), 1U);
    for (const Message& probe : probes.messages) {
        const std::uint64_t first = std::get<ReadRequest>(probe.body).first;
        EXPECT_GT(first, 12U);
        const Message reply{kSource, kTarget,
                            ReadReply{.status = ReadStatus::kOutOfRange, .first = first}};
        EXPECT_TRUE(decode_message(as_bytes(encode(reply))));
        copier.on(kSource, ReadReply{.status = ReadStatus::kOutOfRange, .first = first}, out);
        copier.on(kTarget, AppendReply{.status = AppendStatus::kGap}, out);
    }
    EXPECT_EQ(sent_to(out, kSource), 2);
}

TEST(TailCopier, AsksTheSourceAgainOnlyAfterATimeoutThatDoubles) {
    TailCopier copier(
        {.source = {kSource}, .target = {kTarget}, .end = {.length = 12}, .timeout_ticks = 10});
    Output out;
    std::vector<int> requested_at;
    for (int tick = 0; tick <= 230; ++tick) {
        out = {};
        copier.tick(1, out);
        if (sent_to(out, kTarget) > 0)
            copier.on(kTarget, AppendReply{.status = AppendStatus::kGap}, out);
        if (sent_to(out, kSource) > 0) requested_at.push_back(tick);
    }
    EXPECT_EQ(requested_at, (std::vector{0, 10, 30, 70, 150, 230}));
}

TEST(TailCopier, ForwardsADuplicatedPieceOnce) {
    TailCopier copier({.source = {kSource}, .target = {kTarget}, .end = {.length = 12}});
    Output out;
    copier.on(kTarget, AppendReply{.status = AppendStatus::kGap}, out);
    for (int i = 0; i < 2; ++i)
        copier.on(kSource, ReadReply{.batches = {Batch{.records = 2}}}, out);
    EXPECT_EQ(sent_to(out, kTarget), 1);
}

}  // namespace
}  // namespace walrus::cluster
