// What a Group keeps beyond this process, and what it knows of its members' own bytes.
#include <algorithm>
#include <utility>

#include "walrus/broker/groups/group.h"

namespace walrus::broker {
namespace {

// Returns the part of the metadata that has the topic list.
const std::string& metadata_start(const GroupProtocol& protocol) {
    return protocol.metadata_prefix == nullptr ? protocol.metadata : *protocol.metadata_prefix;
}

}  // namespace

Group::Group(GroupWorld& world, std::string name, const GroupImage& image)
    : world_(world),
      name_(std::move(name)),
      state_(image.members.empty() ? GroupState::kEmpty : GroupState::kStable),
      generation_(image.generation),
      protocol_type_(image.protocol_type),
      protocol_(image.protocol),
      leader_(image.leader),
      empty_since_ms_(image.empty_since_ms),
      is_restored_(true) {
    std::map<SharedBytes, SharedBytes> shared_lists;  // Saves hashing a list for each member.
    for (const MemberImage& kept : image.members) {
        Member& member = members_[kept.id];
        member.instance_id = kept.instance_id;
        member.client_id = kept.client_id;
        member.client_host = kept.client_host;
        member.session_timeout_ms = kept.session_timeout_ms;
        member.rebalance_timeout_ms = kept.rebalance_timeout_ms;
        member.protocols = kept.protocols;
        for (GroupProtocol& protocol : member.protocols) {
            const SharedBytes stored = protocol.metadata_prefix;
            if (stored != nullptr && shared_lists.contains(stored)) {
                protocol.metadata_prefix = shared_lists.at(stored);
            } else if (protocol_type_ == "consumer") {
                topic_lists_.share(protocol);
                shared_lists[stored] = protocol.metadata_prefix;
            }
        }
        member.assignment = kept.assignment;
        member.is_new = false;
        member.has_synced = true;
        if (kept.instance_id) static_ids_[*kept.instance_id] = kept.id;
        heard_of(kept.id, member);
    }
    update_idle();
}

GroupImage Group::image() const {
    GroupImage image{.generation = generation_,
                     .protocol_type = protocol_type_,
                     .protocol = protocol_,
                     .leader = leader_,
                     .empty_since_ms = members_.empty() ? empty_since_ms_ : 0};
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
void Group::keep(StatusCallback then) {
    // Nothing is worth remembering of one that left no offsets.
    const bool is_past = members_.empty() && !world_.offsets.has_offsets(name_);
    write(is_past ? std::nullopt : std::optional(image()),
          [this, then = std::move(then)](const Status& status) {
              if (!status && status.error().code == Errc::kTooLarge) keep_generation();
              world_.run([&] { then(status); });
          });
}

// So that none that members remember comes again.
void Group::keep_generation() {
    write(GroupImage{.generation = generation_, .protocol_type = protocol_type_},
          [](const Status&) {});
}

// Of two restarts in a row the second must not begin where the first did.  New members are left
// out, because they have no assignment and may not support the protocol of the old generation.
void Group::keep_room_for_generations() {
    GroupImage later = image();
    later.generation += kNotKept / 2;
    std::erase_if(later.members,
                  [&](const MemberImage& member) { return members_.at(member.id).is_new; });
    if (std::ranges::find(later.members, leader_, &MemberImage::id) == later.members.end())
        later.leader = later.members.empty() ? "" : later.members.front().id;
    write(later, [](const Status&) {});
}

// `done` is not called if the group has been destroyed or the coordinator has changed.
void Group::write(const std::optional<GroupImage>& image, StatusCallback done) {
    if (epoch_.has_ended()) return;
    ++writes_in_flight_;
    update_idle();
    world_.offsets.keep_group(
        name_, image ? encode(*image) : "",
        [this, alive = std::weak_ptr<int>(alive_), done = std::move(done)](const Status& status) {
            if (alive.expired() || epoch_.has_ended()) return;
            --writes_in_flight_;
            update_idle();
            if (!status) world_.report_write_failure(name_, status.error());
            done(status);
        });
}

void Group::update_idle() {
    if (!epoch_.has_ended()) world_.set_idle(name_, unused() && writes_in_flight_ == 0);
}

std::uint64_t Group::record_empty_since_ms() {
    if (empty_since_ms_ == 0 && has_a_past()) {
        empty_since_ms_ = world_.loop.wall_ms();
        if (world_.offsets.has_offsets(name_)) keep();
    }
    return empty_since_ms_;
}

// Of a consumer's metadata the part that a restart does not change: what it owns and where it runs
// follow.  Of other kinds of members nothing is known.
std::vector<std::string> Group::topics_of(const Member& member) const {
    const auto names = subscribed_topics(metadata_start(protocol_of(member)));
    if (protocol_type_ != "consumer" || !names) return {};
    std::vector<std::string> topics(names->begin(), names->end());
    std::ranges::sort(topics);
    return topics;
}

// The group would choose the same protocol, and the member reads what it read.
bool Group::keeps_parts(const Member& member, const std::vector<std::string>& read_before) const {
    return vote() == protocol_ && topics_of(member) == read_before;
}

bool Group::add_subscribed_topics(std::set<std::string>& topics) const {
    if (protocol_type_ != "consumer") return false;
    bool is_known = true;
    std::set<const std::string*> seen;
    for (const auto& [id, member] : members_) {
        const std::string& metadata = metadata_start(protocol_of(member));
        if (!seen.insert(&metadata).second) continue;
        const auto names = subscribed_topics(metadata);
        is_known = is_known && names;
        if (!names) continue;
        for (const std::string_view name : *names) topics.emplace(name);
    }
    return is_known;
}

}  // namespace walrus::broker
