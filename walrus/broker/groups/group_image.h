// GroupImage: what the coordinator of a group must know after a restart, as an OffsetStore keeps
// it: walrus/spec/consumer_groups.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/broker/groups/group_types.h"

namespace walrus::broker {

struct MemberImage {
    std::string id = {};
    std::optional<std::string> instance_id = {};
    std::string client_id = {};
    std::string client_host = {};
    std::uint64_t session_timeout_ms = 0;
    std::uint64_t rebalance_timeout_ms = 0;
    std::vector<GroupProtocol> protocols = {};
    std::string assignment = {};

    bool operator==(const MemberImage&) const = default;
};

// Of a group that is stable, or, without members, empty.
struct GroupImage {
    std::int32_t generation = 0;
    std::string protocol_type = {};
    std::string protocol = {};
    std::string leader = {};
    std::vector<MemberImage> members = {};
    // The wall-clock time at which the last member left, or 0.  Format version 1 does not store it.
    std::uint64_t empty_since_ms = 0;

    bool operator==(const GroupImage&) const = default;
};

std::string encode(const GroupImage& image);
// kCorruption: the bytes are none.  kUnsupported: of a newer version.
Result<GroupImage> decode_group_image(Bytes bytes);

}  // namespace walrus::broker
