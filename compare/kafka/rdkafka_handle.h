// librdkafka's handles with exactly the properties of a scenario.
#pragma once

#include "harness/driver/driver.h"
#include "walrus/client/rdkafka.h"

namespace walrus::compare {

using client::rd_error, client::RdHandle, client::RdQueue, client::RdTopic;

// What a delivery report says: stored; certainly not stored (kTooLarge, kClosed); or may be
// (kTimeout).
Status delivery_status(const rd_kafka_message_t& message);

// kInvalidArgument: librdkafka refuses a property.
Result<RdHandle> make_rd_handle(rd_kafka_type_t type, const harness::Settings& properties);

// Requests the metadata of all topics, or only of those that the client uses, for its cache.
rd_kafka_resp_err_t request_metadata(rd_kafka_t& client, bool all_topics, int timeout_ms);

// Sends one ListOffsets request to each leader, stores the offsets in `partitions`, and returns the
// first error.  `which` is RD_KAFKA_OFFSET_BEGINNING or RD_KAFKA_OFFSET_END, which are also the
// timestamps that ask ListOffsets for these offsets.  In librdkafka 2.0,
// rd_kafka_query_watermark_offsets() ignores its timeout while the leader is unreachable.
rd_kafka_resp_err_t look_up_offsets(rd_kafka_t& client, rd_kafka_topic_partition_list_t& partitions,
                                    std::int64_t which, int timeout_ms);

// The live values of the properties named in `asked`.
harness::Settings live_properties(rd_kafka_t& handle, const harness::Settings& asked);

}  // namespace walrus::compare
