// A transaction and a share group, from the first request to the stored result.
#include <gtest/gtest.h>

#include "walrus/node/kafka/test_kafka.h"

namespace walrus::node::kafka {
namespace {

using namespace wire;

class CoordinatorRequestsTest : public ::testing::Test, protected KafkaFixture {
protected:
    CoordinatorRequestsTest() { create("t"); }
};

TEST_F(CoordinatorRequestsTest, ReadCommittedReturnsARecordOnceItsTransactionHasCommitted) {
    const auto producer = call<InitProducerIdResponse>(4, InitProducerIdRequest{"id", 60'000});
    ASSERT_EQ(producer.error, ErrorCode::kNone);
    records::RecordBatchBuilder builder({producer.producer_id, producer.producer_epoch, 0, true});
    builder.add({.timestamp_ms = 1000, .value = as_bytes("payment")});
    const std::string batch = std::move(builder).finish();
    ProduceRequest write = produce_request("t", 0, batch);
    write.transactional_id = "id";
    ASSERT_EQ(call<ProduceResponse>(12, write).topics.at(0).partitions.at(0).error,
              ErrorCode::kNone);

    FetchRequest read = fetch_request("t", 0);
    read.isolation_level = 1;
    read.max_wait_ms = 500;
    const auto before = call<FetchResponse>(12, read).topics.at(0).partitions.at(0);
    EXPECT_EQ(before.high_watermark, 1);
    EXPECT_EQ(before.last_stable_offset, 0);
    EXPECT_TRUE(before.records.value().empty());

    const EndTxnRequest commit{"id", producer.producer_id, producer.producer_epoch, true};
    ASSERT_EQ(call<EndTxnResponse>(5, commit).error, ErrorCode::kNone);
    const auto after = call<FetchResponse>(12, read).topics.at(0).partitions.at(0);
    EXPECT_EQ(after.last_stable_offset, 2) << "the record and the commit marker";
    EXPECT_TRUE(after.aborted_transactions.value().empty());
    EXPECT_NE(as_text(after.records.value()).find("payment"), std::string_view::npos);
}

TEST_F(CoordinatorRequestsTest, AShareGroupRedeliversAReleasedRecordButNotAnAcceptedOne) {
    ShareGroupHeartbeatRequest join{"g", "m"};
    join.topics = std::vector<std::string>{"t"};
    ASSERT_EQ(call<ShareGroupHeartbeatResponse>(1, join).error, ErrorCode::kNone);
    const Uuid topic = broker.topic_uuid("t");
    ShareFetchRequest fetch{.group_id = "g",
                            .member_id = "m",
                            .max_wait_ms = 500,
                            .min_bytes = 1,
                            .max_bytes = 1 << 20,
                            .max_records = 10,
                            .batch_size = 10,
                            .topics = {{topic, {{.index = 0}}}}};
    // A new share group starts at the end of the partition.
    ASSERT_EQ(call<ShareFetchResponse>(1, fetch).error, ErrorCode::kNone);
    produce("t", {"a", "b"});
    const auto acquire = [&] {
        ++fetch.session_epoch;
        return call<ShareFetchResponse>(1, fetch).topics.at(0).partitions.at(0).acquired.at(0);
    };
    const AcquiredRecords first = acquire();
    EXPECT_EQ(first.first_offset, 0);
    EXPECT_EQ(first.last_offset, 1);

    ShareAcknowledgeRequest acknowledge{"g", "m", ++fetch.session_epoch};
    const AcknowledgementBatch both{0, 1, {AcknowledgeType::kAccept, AcknowledgeType::kRelease}};
    acknowledge.topics = {{topic, {{0, {both}}}}};
    ASSERT_EQ(call<ShareAcknowledgeResponse>(1, acknowledge).topics.at(0).partitions.at(0).error,
              ErrorCode::kNone);
    const AcquiredRecords second = acquire();
    EXPECT_EQ(second.first_offset, 1);
    EXPECT_EQ(second.delivery_count, 2);
    const DescribeShareGroupOffsetsRequest describe{{{"g"}}};
    const auto group = call<DescribeShareGroupOffsetsResponse>(1, describe).groups.at(0);
    EXPECT_EQ(group.topics.at(0).partitions.at(0).start_offset, 1);
}

}  // namespace
}  // namespace walrus::node::kafka
