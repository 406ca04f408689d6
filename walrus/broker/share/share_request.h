// A ShareFetch or ShareAcknowledge request, and its result.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "walrus/broker/types.h"
#include "walrus/protocol/kafka/share_fetch_messages.h"

namespace walrus::broker {

using SharePartitionId = std::pair<TopicUuid, std::int32_t>;

struct ShareRequest {
    // A ShareAcknowledge request is given as a fetch of no records.
    protocol::kafka::ShareFetchRequest fetch = {};
    bool is_fetch = true;
    std::uint64_t connection = 0;
    // Returns true if the client may read the topic.  Without a function, it may read all.
    std::function<bool(const std::string&)> may_read = {};
};

struct SharePartitionResult {
    protocol::kafka::ErrorCode error = protocol::kafka::ErrorCode::kNone;
    protocol::kafka::ErrorCode acknowledge_error = protocol::kafka::ErrorCode::kNone;
    protocol::kafka::ShareLeader leader = {};  // It is set with NOT_LEADER_OR_FOLLOWER.
    std::string records = {};
    std::vector<protocol::kafka::AcquiredRecords> acquired = {};
};

struct ShareResult {
    protocol::kafka::ErrorCode error = protocol::kafka::ErrorCode::kNone;
    std::string message = {};
    std::uint32_t lock_ms = 0;
    // It has the partitions that the request names, and those with records or errors.
    std::map<SharePartitionId, SharePartitionResult> partitions = {};
};
using ShareCallback = std::function<void(const ShareResult&)>;

}  // namespace walrus::broker
