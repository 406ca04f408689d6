// The names under which the metadata stores the partitions of a topic.
//
//   partition 0    "<topic>"
//   partition k    "<topic>/<k>"       No topic name contains '/'.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace walrus::cluster {

struct PartitionName {
    std::string_view topic;
    std::int32_t partition = 0;

    bool operator==(const PartitionName&) const = default;
};

std::string cluster_topic_name(std::string_view topic, std::int32_t partition);
// Returns nothing if no partition can have this name.  The result refers to `name`.
std::optional<PartitionName> parse_cluster_topic(std::string_view name);

}  // namespace walrus::cluster
