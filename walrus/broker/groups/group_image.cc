#include "walrus/broker/groups/group_image.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "walrus/protocol/kafka/wire.h"

namespace walrus::broker {
namespace {

constexpr std::int8_t kImageVersion = 1;

// As stored: the primitive types of Kafka's protocol, big-endian.
struct StoredProtocol {
    std::string name = {};
    Bytes metadata = {};

    static void fields(auto& io, auto& m) { io(m.name, m.metadata); }
};

struct StoredMember {
    std::string id = {};
    std::optional<std::string> instance_id = {};
    std::string client_id = {};
    std::string client_host = {};
    std::int32_t session_timeout_ms = 0;
    std::int32_t rebalance_timeout_ms = 0;
    std::vector<StoredProtocol> protocols = {};
    Bytes assignment = {};

    static void fields(auto& io, auto& m) {
        io(m.id, m.instance_id, m.client_id, m.client_host, m.session_timeout_ms,
           m.rebalance_timeout_ms, m.protocols, m.assignment);
    }
};

struct StoredGroup {
    std::int32_t generation = 0;
    std::string protocol_type = {};
    std::string protocol = {};
    std::string leader = {};
    std::vector<StoredMember> members = {};

    static void fields(auto& io, auto& m) {
        io(m.generation, m.protocol_type, m.protocol, m.leader, m.members);
    }
};

// Clients give 32 bits, too.
std::int32_t milliseconds(std::uint64_t value) {
    constexpr std::uint64_t kMost = std::numeric_limits<std::int32_t>::max();
    return static_cast<std::int32_t>(std::min(value, kMost));
}

bool speaks(const MemberImage& member, const std::string& protocol) {
    return std::ranges::find(member.protocols, protocol, &GroupProtocol::name) !=
           member.protocols.end();
}

// What a coordinator relies on: the leader is a member, and all speak the protocol.
bool makes_sense(const GroupImage& image) {
    if (image.generation < 0) return false;
    if (image.members.empty()) return true;
    return std::ranges::find(image.members, image.leader, &MemberImage::id) !=
               image.members.end() &&
           std::ranges::all_of(image.members, [&](const MemberImage& member) {
               return member.session_timeout_ms > 0 && member.rebalance_timeout_ms > 0 &&
                      speaks(member, image.protocol);
           });
}

std::uint64_t not_negative(std::int32_t value) {
    return static_cast<std::uint64_t>(std::max(value, 0));
}

MemberImage member_image(StoredMember& stored) {
    MemberImage member{.id = std::move(stored.id),
                       .instance_id = std::move(stored.instance_id),
                       .client_id = std::move(stored.client_id),
                       .client_host = std::move(stored.client_host),
                       .session_timeout_ms = not_negative(stored.session_timeout_ms),
                       .rebalance_timeout_ms = not_negative(stored.rebalance_timeout_ms),
                       .assignment = std::string(as_text(stored.assignment))};
    for (StoredProtocol& protocol : stored.protocols)
        member.protocols.push_back(
            {std::move(protocol.name), std::string(as_text(protocol.metadata))});
    return member;
}

}  // namespace

std::string encode(const GroupImage& image) {
    StoredGroup stored{.generation = image.generation,
                       .protocol_type = image.protocol_type,
                       .protocol = image.protocol,
                       .leader = image.leader};
    for (const MemberImage& member : image.members) {
        StoredMember& to =
            stored.members.emplace_back(StoredMember{.id = member.id,
                                                     .instance_id = member.instance_id,
                                                     .client_id = member.client_id,
                                                     .client_host = member.client_host});
        to.session_timeout_ms = milliseconds(member.session_timeout_ms);
        to.rebalance_timeout_ms = milliseconds(member.rebalance_timeout_ms);
        to.assignment = as_bytes(member.assignment);
        for (const GroupProtocol& protocol : member.protocols)
            to.protocols.push_back({protocol.name, as_bytes(protocol.metadata)});
    }
    std::string out;
    protocol::kafka::Writer writer(out, kImageVersion, false);
    writer(kImageVersion, stored);
    return out;
}

Result<GroupImage> decode_group_image(Bytes bytes) {
    protocol::kafka::Reader reader(bytes, kImageVersion, false);
    std::int8_t version = 0;
    reader(version);
    if (reader.ok() && version != kImageVersion)
        return Error{
            Errc::kUnsupported,
            fmt::format(
                "the group metadata has format version {}, but this release reads only version {}",
                version, kImageVersion)};
    StoredGroup stored;
    reader(stored);
    GroupImage image{.generation = stored.generation,
                     .protocol_type = std::move(stored.protocol_type),
                     .protocol = std::move(stored.protocol),
                     .leader = std::move(stored.leader)};
    for (StoredMember& member : stored.members) image.members.push_back(member_image(member));
    if (!reader.finish("group") || !makes_sense(image))
        return Error{Errc::kCorruption, "the group metadata is corrupt"};
    return image;
}

}  // namespace walrus::broker
