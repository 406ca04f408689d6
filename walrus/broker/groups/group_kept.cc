// What a Group keeps beyond this process, and what it knows of its members' own bytes.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/groups/group.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::broker {

Group::Group(GroupWorld& world, std::string name, const GroupImage& image)
    : world_(world),
      name_(std::move(name)),
      state_(image.members.empty() ? GroupState::kEmpty : GroupState::kStable),
      generation_(image.generation),
      protocol_type_(image.protocol_type),
      protocol_(image.protocol),
      leader_(image.leader),
      is_restored_(true) {
    for (const MemberImage& kept : image.members) {
        Member& member = members_[kept.id];
        member.instance_id = kept.instance_id;
        member.client_id = kept.client_id;
        member.client_host = kept.client_host;
        member.session_timeout_ms = kept.session_timeout_ms;
        member.rebalance_timeout_ms = kept.rebalance_timeout_ms;
        member.protocols = kept.protocols;
        member.assignment = kept.assignment;
        member.is_new = false;
        member.has_synced = true;
        if (kept.instance_id) static_ids_[*kept.instance_id] = kept.id;
        heard_of(kept.id, member);
    }
}

GroupImage Group::image() const {
    GroupImage image{.generation = generation_,
                     .protocol_type = protocol_type_,
                     .protocol = protocol_,
                     .leader = leader_};
    for (const auto& [id, member] : members_)
        image.members.push_back({.id = id,
                                 .instance_id = member.instance_id,
                                 .client_id = member.client_id,
                                 .client_host = member.client_host,
                                 .session_timeout_ms = member.session_timeout_ms,
                                 .rebalance_timeout_ms = member.rebalance_timeout_ms,
                                 .protocols = member.protocols,
                                 .assignment = member.assignment});
    return image;
}

// A group that could not be kept works all the same; after a restart its members join again.
void Group::keep(std::function<void()> then) {
    // Nothing is worth remembering of one that left no offsets.
    const bool is_past = members_.empty() && world_.offsets.of_group(name_).empty();
    world_.offsets.keep_group(
        name_, is_past ? "" : encode(image()),
        [this, &world = world_, name = name_, alive = std::weak_ptr<int>(alive_),
         then = std::move(then)](const Status& status) {
            if (!status)
                log(LogLevel::kWarn, fmt::format("the members of consumer group '{}' will have to "
                                                 "rejoin after a coordinator failover: {}",
                                                 name, status.error().to_string()));
            if (alive.expired()) return;
            if (!status && status.error().code == Errc::kTooLarge) keep_generation();
            world.run(then);
        });
}

// So that none that members remember comes again.
void Group::keep_generation() {
    world_.offsets.keep_group(
        name_, encode(GroupImage{.generation = generation_, .protocol_type = protocol_type_}),
        [](const Status&) {});
}

// Of two restarts in a row the second must not begin where the first did.
void Group::keep_room_for_generations() {
    GroupImage later = image();
    later.generation += kNotKept / 2;
    world_.offsets.keep_group(name_, encode(later), [](const Status&) {});
}

// Of a consumer's metadata the part that a restart does not change: what it owns and where it runs
// follow.  Of other kinds of members nothing is known.
std::vector<std::string> Group::topics_of(const Member& member) const {
    std::int16_t version = 0;
    std::vector<std::string> topics;
    if (protocol_type_ != "consumer") return topics;
    const std::string metadata = metadata_of(member);
    protocol::kafka::Reader reader(as_bytes(metadata), 0, false);
    reader(version, topics);
    std::ranges::sort(topics);
    return topics;
}

// The group would choose the same protocol, and the member reads what it read.
bool Group::keeps_parts(const Member& member, const std::vector<std::string>& read_before) const {
    return vote() == protocol_ && topics_of(member) == read_before;
}

bool Group::reads(const std::string& topic) const {
    return std::ranges::any_of(members_, [&](const auto& entry) {
        return std::ranges::binary_search(topics_of(entry.second), topic);
    });
}

}  // namespace walrus::broker
