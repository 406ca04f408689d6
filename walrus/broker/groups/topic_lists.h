// TopicLists: lets the members of a classic group share the topic list in their metadata.
//
// A consumer's metadata begins with a version and the topics that it subscribes to.  That part is
// usually the same for all members, and is nearly all of a large group's size.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/groups/group_types.h"

namespace walrus::broker {

// Returns the topics in a consumer's metadata, or nothing if it is malformed.  The result points
// into `metadata`.
std::optional<std::vector<std::string_view>> subscribed_topics(std::string_view metadata);

// Used by one thread at a time.
class TopicLists {
public:
    // Moves a long topic list from the protocol's `metadata` to its `metadata_prefix`.  Equal lists
    // get the same pointer.
    void share(GroupProtocol& protocol);

private:
    std::multimap<std::size_t, SharedBytes> by_hash_;
};

}  // namespace walrus::broker
