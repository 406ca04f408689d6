// The clients of a Kafka workload, built on librdkafka.  Each one has its own connections.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "harness/driver/streams.h"

namespace walrus::compare {

// Creates a consumer that subscribes to `range`.  `properties` include group.id.  With
// enable.auto.commit=false it commits asynchronously after each poll, one commit at a time.
Result<std::unique_ptr<harness::GroupConsumer>> make_group_consumer(
    const harness::Settings& properties, const harness::TopicSet& topics, harness::TopicRange range,
    harness::ConsumerListener& listener);

// Returns the end offset of each partition.
Result<std::vector<std::int64_t>> query_end_offsets(const harness::Settings& properties,
                                                    const harness::TopicSet& topics);

// Implements harness::Streams::committed_offsets().
Result<std::vector<std::int64_t>> query_committed_offsets(harness::Settings properties,
                                                          const harness::TopicSet& topics,
                                                          const std::string& group,
                                                          std::uint64_t timeout_ns);

// Commits the start offsets for the empty group `group`.
Status commit_start_offsets(harness::Settings properties, const harness::TopicSet& topics,
                            const std::string& group);

// Implements harness::Streams::scan().
Result<harness::ScanOutcome> scan_partitions(
    harness::Settings properties, const harness::TopicSet& topics,
    const std::function<void(const harness::IncomingRecord&)>& visit,
    const std::string& isolation_level = "read_uncommitted");

}  // namespace walrus::compare
