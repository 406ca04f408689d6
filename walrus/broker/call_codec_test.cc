#include "walrus/broker/call_codec.h"

#include <gtest/gtest.h>

#include "walrus/base/random.h"
#include "walrus/base/test_hex.h"
#include "walrus/testing/seed.h"

namespace walrus::broker {
namespace {

AppendCall append_call() {
    return {.topic = 3,
            .batch = {.records = 2,
                      .producer = {.id = 9, .epoch = 1, .first_sequence = 5},
                      .data = Payload("ab")}};
}

// The bytes go between nodes of different builds, so they are fixed.
TEST(CallCodec, ACallHasTheseBytes) {
    const std::string bytes = encode_call(append_call());
    const std::string golden(
        "\x01\x00"                          // version, append
        "\x03\x00\x00\x00\x00\x00\x00\x00"  // topic
        "\x02\x00\x00\x00"                  // records
        "\x09\x00\x00\x00\x00\x00\x00\x00"  // producer
        "\x01\x00"                          // epoch
        "\x05\x00\x00\x00"                  // sequence
        "\x02\x00\x00\x00"
        "ab",
        34);
    EXPECT_EQ(bytes, golden);
    EXPECT_EQ(decode_call(golden).value(), Call(append_call()));
}

TEST(CallCodec, TheCallsOfACheckpointHaveTheseBytes) {
    const CutCall cut{{{3, 4}}};
    EXPECT_EQ(to_hex(encode_call(cut)), "01060100000003000000000000000400000000000000");
    EXPECT_EQ(decode_call(encode_call(cut)).value(), Call(cut));
    const std::string cuts =
        "0100000003000000000000000400000000000000"  // one partition, its id and its segment
        "05000000000000000800000000000000"          // the last stable offset and the end
        "01000000090000000000000006000000000000000700000000000000";  // one aborted range
    const UploadCall upload{{{3, 4, Offset{5}, Offset{8}, {{9, Offset{6}, Offset{7}}}}}};
    EXPECT_EQ(to_hex(encode_call(upload)), "0107" + cuts);
    EXPECT_EQ(decode_call(encode_call(upload)).value(), Call(upload));
    const std::string response = encode_answer(CutAnswer{.cuts = upload.goals});
    EXPECT_EQ(to_hex(response), "010400" + cuts);
    EXPECT_EQ(decode_cut_answer(response)->cuts, upload.goals);
}

TEST(CallCodec, TheCallsOfTransactionsHaveTheseBytes) {
    const std::string partitions = "010000000900000000000000";
    const std::string producer = "01000000000000000200";  // and its epoch
    for (const auto& [call, hex] : std::vector<std::pair<Call, std::string>>{
             {DecidedMarkersCall{{9}, {1, 2, 3, true}},
              "0111" + partitions + producer + "030000000000000001"},
             {TransactionStateCall{TransactionStateCall::Action::kAdd, 1, 2, "p", {9}, true},
              "011201" + producer + "0100000070" + partitions + "01"},
             {CommitHoldCall{5, 6, true, false}, "0113050000000106000000000000000100"}}) {
        EXPECT_EQ(to_hex(encode_call(call)), hex);
        EXPECT_EQ(decode_call(encode_call(call)).value(), call);
    }
    EXPECT_EQ(to_hex(encode_answer(
                  TransactionStateAnswer{0, "p", 2, TransactionState::kOngoing, 3, {9}})),
              "010d000001000000700200010300000000000000" + partitions);
    EXPECT_EQ(to_hex(encode_answer(CommitHoldAnswer{51, 4, {{{9}, {"g"}}}})),
              "010e3300040000000000000001000000" + partitions + "010000000100000067");
}

TEST(CallCodec, ATrafficCallHasTheseBytes) {
    const Call call = TrafficCall{"q"};
    EXPECT_EQ(to_hex(encode_call(call)), "010c0100000071");
    EXPECT_EQ(decode_call(encode_call(call)).value(), call);
    const std::string response = encode_answer(TrafficAnswer{"r"});
    EXPECT_EQ(to_hex(response), "01090100000072");
    EXPECT_EQ(decode_traffic_answer(response)->report, "r");
}

TEST(CallCodec, EveryCallComesBack) {
    for (const Call& call :
         {Call(append_call()), Call(GetCall{7}), Call(ReadCall{7, Offset{8}, 9})})
        EXPECT_EQ(decode_call(encode_call(call)).value(), call);
}

TEST(CallCodec, EveryAnswerComesBack) {
    const auto appended =
        decode_append_answer(encode_answer(AppendAnswer{AppendOutcome::kDuplicate, {}, Offset{4}}));
    EXPECT_EQ(appended->outcome, AppendOutcome::kDuplicate);
    EXPECT_EQ(appended->base_offset, Offset{4});
    const auto failed = decode_append_answer(
        encode_answer(AppendAnswer{.error = Error{Errc::kNotLeader, "elsewhere"}}));
    EXPECT_EQ(failed->error->code, Errc::kNotLeader);
    EXPECT_EQ(failed->error->message, "elsewhere");

    EXPECT_EQ(decode_get_answer(encode_answer(GetAnswer{.value = "x"}))->value, "x");
    EXPECT_EQ(decode_get_answer(encode_answer(GetAnswer{}))->value, std::nullopt);

    const ReadAnswer read{.batches = {{Offset{1}, 2, 3, Payload("data")}}};
    const auto batches = decode_read_answer(encode_answer(read))->batches;
    ASSERT_EQ(batches.size(), 1u);
    EXPECT_EQ(batches[0].offset, Offset{1});
    EXPECT_EQ(batches[0].segment, 3u);
    EXPECT_EQ(batches[0].data.text(), "data");
}

TEST(CallCodec, AnotherVersionIsRefusedAsSuch) {
    std::string bytes = encode_call(GetCall{7});
    bytes[0] = 2;
    EXPECT_EQ(decode_call(bytes).error().code, Errc::kUnsupported);
    EXPECT_EQ(decode_get_answer(bytes).error().code, Errc::kUnsupported);
}

TEST(CallCodec, TheAnswerToAnotherQuestionIsNone) {
    EXPECT_EQ(decode_get_answer(encode_answer(ReadAnswer{})).error().code, Errc::kCorruption);
}

TEST(CallCodec, ABatchWithoutRecordsIsRefused) {
    AppendCall call = append_call();
    call.batch.records = 0;
    EXPECT_FALSE(decode_call(encode_call(call)));
}

// What decodes encodes to the same bytes, whatever happened to them on the way.
TEST(CallCodec, DamagedBytesAreRefusedOrAreAnotherCall) {
    SeededRandom random(testing::test_seed());
    for (int i = 0; i < 20'000; ++i) {
        std::string bytes = encode_call(append_call());
        bytes.resize(random.below(bytes.size() + 1));
        if (!bytes.empty()) bytes[random.below(bytes.size())] = static_cast<char>(random.next());
        if (const auto call = decode_call(bytes)) {
            EXPECT_EQ(encode_call(*call), bytes);
        }
    }
}

}  // namespace
}  // namespace walrus::broker
