// StreamName: whose stream a topic of the engine is.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/cluster/metadata/types.h"

namespace walrus::replica_store {

// A copy that was removed and made anew has another life, so what is known of the old one says
// nothing about it.
struct StreamName {
    cluster::SegmentKey key = {};
    std::uint64_t life = 0;  // 0: its name has none, as older stores made them.

    auto operator<=>(const StreamName&) const = default;
};

// "topic.segment" or "topic.segment.life": decimal, decimal, 16 hexadecimal digits.
std::string topic_name(const StreamName& stream);
// Nothing: no stream has that name.
std::optional<StreamName> parse_topic_name(std::string_view name);

}  // namespace walrus::replica_store
