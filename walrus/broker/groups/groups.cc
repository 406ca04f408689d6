#include "walrus/broker/groups/groups.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/groups/group.h"

namespace walrus::broker {
namespace {

std::size_t bytes_of(const JoinRequest& request) {
    std::size_t bytes = request.protocol_type.size() + request.client_id.size();
    for (const GroupProtocol& protocol : request.protocols)
        bytes += protocol.name.size() + protocol.metadata.size();
    return bytes;
}

std::optional<GroupImage> image_of(const OffsetStore& offsets, std::string_view group) {
    const std::string kept = offsets.kept_group(group);
    if (kept.empty() || ConsumerGroup::is_image(kept)) return std::nullopt;
    Result<GroupImage> image = decode_group_image(as_bytes(kept));
    if (image) return *std::move(image);
    log(LogLevel::kWarn,
        fmt::format("cannot load the persisted metadata of consumer group '{}': {}; its members "
                    "must rejoin, and its committed offsets are unaffected",
                    group, image.error().to_string()));
    return std::nullopt;
}

}  // namespace

GroupCoordinator::GroupCoordinator(net::Loop& loop, Random& random, OffsetStore& offsets,
                                   GroupOptions options)
    : offsets_(offsets), world_(new GroupWorld{loop, random, offsets, options}) {}

GroupCoordinator::~GroupCoordinator() {
    forget_members();
}

void GroupCoordinator::forget_members() {
    groups_.clear();
    consumer_groups_.clear();
    world_->give_answers();
}

ErrorCode GroupCoordinator::refusal() const {
    const Status status = offsets_.coordinates();
    if (status) return ErrorCode::kNone;
    if (status.error().code == Errc::kNotLeader) return ErrorCode::kNotCoordinator;
    return status.error().code == Errc::kBusy ? ErrorCode::kCoordinatorLoadInProgress
                                              : ErrorCode::kCoordinatorNotAvailable;
}

Group* GroupCoordinator::find(std::string_view name) {
    const auto found = groups_.find(name);
    if (found != groups_.end()) return found->second.get();
    if (consumer_groups_.contains(name)) return nullptr;
    const std::optional<GroupImage> kept = image_of(offsets_, name);
    if (!kept || !has_room()) return nullptr;
    return groups_
        .emplace(std::string(name), std::make_unique<Group>(*world_, std::string(name), *kept))
        .first->second.get();
}

// Groups fall empty by timers of their own, so they are not dropped where that happens.
bool GroupCoordinator::has_room() {
    if (groups_.size() + consumer_groups_.size() < world_->options.max_groups) return true;
    std::erase_if(consumer_groups_, [&](const auto& entry) {
        entry.second->group.expire(world_->loop.now_ms());
        return entry.second->group.members().empty();
    });
    std::erase_if(groups_, [](const auto& entry) { return entry.second->unused(); });
    return groups_.size() + consumer_groups_.size() < world_->options.max_groups;
}

void GroupCoordinator::drop_if_never_used(std::string_view name) {
    const auto found = groups_.find(name);
    if (found != groups_.end() && found->second->unused() && !found->second->has_a_past())
        groups_.erase(found);
}

ErrorCode GroupCoordinator::check(const JoinRequest& request) const {
    const GroupOptions& options = world_->options;
    if (request.group.empty() || request.group.size() > options.max_id_bytes)
        return ErrorCode::kInvalidGroupId;
    if (request.member_id.size() > options.max_id_bytes) return ErrorCode::kUnknownMemberId;
    if (request.session_timeout_ms < options.min_session_timeout_ms ||
        request.session_timeout_ms > options.max_session_timeout_ms)
        return ErrorCode::kInvalidSessionTimeout;
    if (bytes_of(request) > options.max_member_bytes) return ErrorCode::kInvalidRequest;
    if (request.instance_id && request.instance_id->size() > options.max_id_bytes)
        return ErrorCode::kInvalidRequest;
    return ErrorCode::kNone;
}

void GroupCoordinator::join(JoinRequest request, JoinCallback done) {
    ErrorCode error = refusal();
    if (error == ErrorCode::kNone) error = check(request);
    if (error == ErrorCode::kNone && !close_consumer_group(request.group))
        error = ErrorCode::kInconsistentGroupProtocol;
    if (error != ErrorCode::kNone) return done({.error = error, .member_id = request.member_id});
    Group* group = find(request.group);
    if (group == nullptr && !request.member_id.empty()) error = ErrorCode::kUnknownMemberId;
    if (group == nullptr && !has_room()) error = ErrorCode::kCoordinatorNotAvailable;
    if (error != ErrorCode::kNone) return done({.error = error, .member_id = request.member_id});
    if (group == nullptr)
        group = groups_.emplace(request.group, std::make_unique<Group>(*world_, request.group))
                    .first->second.get();
    request.rebalance_timeout_ms = std::max<std::uint64_t>(request.rebalance_timeout_ms, 1);
    world_->run([&] { group->join(std::move(request), std::move(done)); });
}

void GroupCoordinator::sync(SyncRequest request, SyncCallback done) {
    if (const ErrorCode error = refusal(); error != ErrorCode::kNone) return done({.error = error});
    Group* group = find(request.member.group);
    if (group == nullptr) return done({.error = ErrorCode::kUnknownMemberId});
    for (const auto& [member, assignment] : request.assignments)
        if (assignment.size() > world_->options.max_member_bytes)
            return done({.error = ErrorCode::kInvalidRequest});
    world_->run([&] { group->sync(std::move(request), std::move(done)); });
}

ErrorCode GroupCoordinator::heartbeat(const MemberIdentity& who) {
    if (const ErrorCode error = refusal(); error != ErrorCode::kNone) return error;
    Group* group = find(who.group);
    return group == nullptr ? ErrorCode::kUnknownMemberId : group->heartbeat(who);
}

ErrorCode GroupCoordinator::leave(std::string_view name, const std::string& member_id,
                                  const std::optional<std::string>& instance_id) {
    if (const ErrorCode error = refusal(); error != ErrorCode::kNone) return error;
    if (consumer_group(name) != nullptr)
        return expel(name, {.member_id = member_id, .instance_id = instance_id});
    Group* group = find(name);
    if (group == nullptr) return ErrorCode::kUnknownMemberId;
    ErrorCode error = ErrorCode::kNone;
    world_->run([&] {
        error = group->leave(member_id, instance_id);
        drop_if_never_used(name);
    });
    return error;
}

ErrorCode GroupCoordinator::check_commit(const MemberIdentity& who) {
    if (who.group.empty() || who.group.size() > world_->options.max_id_bytes)
        return ErrorCode::kInvalidGroupId;
    if (const ErrorCode error = refusal(); error != ErrorCode::kNone) return error;
    if (const ConsumerGroup* group = consumer_group(who.group)) return group->check_commit(who);
    if (Group* group = find(who.group)) return group->check_commit(who);
    return who.generation >= 0 ? ErrorCode::kIllegalGeneration : ErrorCode::kNone;
}

// Producers know no other codes for it, and cannot wait for the end of a rebalance.
ErrorCode GroupCoordinator::check_transactional_commit(const MemberIdentity& who) {
    if (who.generation < 0 && who.member_id.empty() && !who.instance_id) return refusal();
    const ErrorCode error = check_commit(who);
    if (error == ErrorCode::kRebalanceInProgress) return ErrorCode::kNone;
    return error == ErrorCode::kStaleMemberEpoch ? ErrorCode::kIllegalGeneration : error;
}

void GroupCoordinator::commit(const MemberIdentity& who, std::vector<OffsetCommit> offsets,
                              std::function<void(ErrorCode)> done) {
    if (const ErrorCode error = check_commit(who); error != ErrorCode::kNone) return done(error);
    offsets_.commit(who.group, std::move(offsets),
                    [done = std::move(done)](const Status& status) { done(commit_error(status)); });
}

std::optional<GroupDescription> GroupCoordinator::describe(std::string_view name) {
    if (const ConsumerGroup* consumers = consumer_group(name)) {
        GroupDescription described{.group = std::string(name),
                                   .state = consumers->state(),
                                   .generation = static_cast<std::int32_t>(consumers->epoch()),
                                   .protocol_type = "consumer",
                                   .protocol = std::string(consumers->assignor())};
        for (const auto& [id, member] : consumers->members())
            described.members.push_back(
                {id, member.instance_id, member.client_id, member.client_host, "", ""});
        return described;
    }
    Group* group = find(name);
    if (group != nullptr && (!group->unused() || group->has_a_past())) return group->describe();
    if (name.empty() || (offsets_.of_group(name).empty() && !offsets_.has_pending_offsets(name)))
        return std::nullopt;
    return GroupDescription{.group = std::string(name)};
}

void GroupCoordinator::remove(std::string_view name, std::function<void(ErrorCode)> done) {
    if (const ErrorCode error = refusal(); error != ErrorCode::kNone) return done(error);
    // "": the text protocol's.
    if (name.empty()) return done(ErrorCode::kInvalidGroupId);
    const std::optional<GroupDescription> known = describe(name);
    if (!known) return done(ErrorCode::kGroupIdNotFound);
    if (!close_consumer_group(name)) return done(ErrorCode::kNonEmptyGroup);
    const auto found = groups_.find(name);
    if (found != groups_.end() && !found->second->unused()) return done(ErrorCode::kNonEmptyGroup);
    if (found != groups_.end()) groups_.erase(found);
    offsets_.forget_group(
        name, [done = std::move(done)](const Status& status) { done(commit_error(status)); });
}

void GroupCoordinator::forget_offsets(std::string_view name, std::vector<TopicPartition> places,
                                      std::function<void(ErrorCode, std::vector<ErrorCode>)> done) {
    ErrorCode error = refusal();
    if (error == ErrorCode::kNone && name.empty()) error = ErrorCode::kInvalidGroupId;
    if (error == ErrorCode::kNone && !describe(name)) error = ErrorCode::kGroupIdNotFound;
    const Group* group = error == ErrorCode::kNone ? find(name) : nullptr;
    const bool has_members = group != nullptr && !group->unused();
    if (has_members && group->protocol_type() != "consumer") error = ErrorCode::kNonEmptyGroup;
    if (error != ErrorCode::kNone) return done(error, {});
    std::vector<ErrorCode> errors;
    std::vector<TopicPartition> forgotten;
    const ConsumerGroup* const consumers = consumer_group(name);
    for (TopicPartition& place : places) {
        const bool is_read = consumers != nullptr ? consumers->topics().contains(place.topic)
                                                  : has_members && group->reads(place.topic);
        errors.push_back(is_read ? ErrorCode::kGroupSubscribedToTopic : ErrorCode::kNone);
        if (!is_read) forgotten.push_back(std::move(place));
    }
    if (forgotten.empty()) return done(ErrorCode::kNone, std::move(errors));
    offsets_.forget_offsets(name, std::move(forgotten),
                            [done = std::move(done), errors = std::move(errors)](
                                const Status& status) { done(commit_error(status), errors); });
}

std::vector<GroupSummary> GroupCoordinator::list() {
    std::map<std::string, GroupSummary, std::less<>> all;
    for (const std::string& name : offsets_.groups()) all[name] = {.group = name};
    for (const std::string& name : offsets_.kept_groups())
        if (const ConsumerGroup* consumers = consumer_group(name))
            all[name] = {name, "consumer", consumers->state(), true};
        else if (const std::optional<GroupImage> kept = image_of(offsets_, name))
            all[name] = {name, kept->protocol_type,
                         kept->members.empty() ? GroupState::kEmpty : GroupState::kStable};
    for (const auto& [name, group] : groups_)
        if (!group->unused() || group->has_a_past())
            all[name] = {name, group->protocol_type(), group->state()};
    all.erase("");  // The text protocol's.
    std::vector<GroupSummary> list;
    list.reserve(all.size());
    for (auto& [name, summary] : all) list.push_back(std::move(summary));
    return list;
}

ErrorCode commit_error(const Status& status) {
    if (status) return ErrorCode::kNone;
    switch (status.error().code) {
        case Errc::kTooLarge: return ErrorCode::kInvalidCommitOffsetSize;
        case Errc::kInvalidArgument: return ErrorCode::kInvalidRequest;
        // Try again: with these a client looks for its coordinator and sends the commit anew.
        case Errc::kNoSpace:
        case Errc::kResourceExhausted:
        case Errc::kTimeout:
        case Errc::kBusy:
        case Errc::kClosed: return ErrorCode::kCoordinatorNotAvailable;
        case Errc::kNotLeader:
        case Errc::kFenced: return ErrorCode::kNotCoordinator;
        case Errc::kNotFound: return ErrorCode::kUnknownTopicOrPartition;
        case Errc::kAlreadyExists:
        case Errc::kOutOfRange:
        case Errc::kIo:
        case Errc::kCorruption:
        case Errc::kUnsupported:
        case Errc::kPoisoned: return ErrorCode::kUnknownServerError;
    }
    return ErrorCode::kUnknownServerError;
}

}  // namespace walrus::broker
