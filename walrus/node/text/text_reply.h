// What a server tells a client of the text protocol: errors in upstream's words, and the documents
// of STATE and METRICS with upstream's fields.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "walrus/base/result.h"
#include "walrus/broker/types.h"

namespace walrus::node {

// Whole frames.  Where upstream's words name no cause, it follows them behind ": ".
std::string unknown_topic_reply(std::string_view topic);
std::string not_allowed_reply(std::string_view who);  // As the rules name him.
std::string append_error_reply(std::string_view topic, std::uint64_t segment, const Error& error);
// `error` came from another node, which leads the topic.
std::string forward_error_reply(std::string_view topic, std::uint64_t segment, const Error& error);
std::string register_error_reply(const broker::ClusterDescription& cluster, const Error& error);
std::string read_error_reply(std::string_view topic, const Error& error);

// The segment in which a topic's records are appended now; segments are counted from 1.
std::uint64_t current_segment(const broker::PartitionInfo& partition);

// JSON: of a topic, in one line; of this node, indented.
std::string state_document(const broker::TopicDescription& topic,
                           std::optional<Offset> high_watermark);
std::string metrics_document(const broker::ClusterDescription& cluster);

}  // namespace walrus::node
