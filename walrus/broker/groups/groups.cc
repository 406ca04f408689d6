#include "walrus/broker/groups/groups.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/groups/consumer_group_host.h"
#include "walrus/broker/groups/group.h"
#include "walrus/broker/mutants.h"

namespace walrus::broker {
namespace {

// Groups without members stay in memory until the next expiry check, up to this number.
constexpr std::size_t kMaxIdleGroups = 10'000;
// A slice frees retired groups with about this many members and partitions together.
constexpr std::size_t kRetiredSliceSize = 8'192;
constexpr std::size_t kRetiredSizePerMember = 16;

std::size_t bytes_of(const JoinRequest& request) {
    std::size_t bytes = request.protocol_type.size() + request.client_id.size();
    for (const GroupProtocol& protocol : request.protocols)
        bytes += protocol.name.size() + protocol.metadata.size();
    return bytes;
}

ErrorCode coordinator_error(const Status& status) {
    if (status) return ErrorCode::kNone;
    if (status.error().code == Errc::kNotLeader) return ErrorCode::kNotCoordinator;
    return status.error().code == Errc::kBusy ? ErrorCode::kCoordinatorLoadInProgress
                                              : ErrorCode::kCoordinatorNotAvailable;
}

}  // namespace

struct GroupCoordinator::Retired {
    decltype(groups_) classic;
    decltype(consumer_groups_) consumer;
    decltype(GroupWorld::idle) idle = {};

    // Frees one group.  Returns its size, or 0 if none is left.
    std::size_t free_one() {
        if (!idle.empty()) idle.erase(idle.begin());
        std::size_t size = kRetiredSizePerMember;
        if (!classic.empty()) {
            size += kRetiredSizePerMember * classic.begin()->second->size();
            classic.erase(classic.begin());
            return size;
        }
        if (consumer.empty()) return 0;
        for (const auto& [id, member] : consumer.begin()->second->group().members())
            size += kRetiredSizePerMember + member.target.size();
        consumer.erase(consumer.begin());
        return size;
    }
};

GroupCoordinator::GroupCoordinator(net::Loop& loop, Random& random, OffsetStore& offsets,
                                   GroupOptions options)
    : offsets_(offsets),
      world_(new GroupWorld{loop, random, offsets, options}),
      expiry_(*world_, *this) {}

GroupCoordinator::~GroupCoordinator() {
    forget_members();
    world_->loop.cancel(retired_timer_);
    retired_.clear();
    world_->give_answers();
}

void GroupCoordinator::forget_members(std::uint32_t log) {
    const auto take_groups = [log]<class Groups>(Groups& loaded) {
        if (log == kAllLogs) return std::exchange(loaded, {});
        Groups taken;
        for (auto at = loaded.begin(); at != loaded.end();)
            if (const auto each = at++; is_in_log(each->first, log))
                taken.insert(taken.end(), loaded.extract(each));
        return taken;
    };
    for (std::uint32_t each = 0; each < world_->epochs.size(); ++each)
        if (log == kAllLogs || each == log || each == 0) ++world_->epochs.at(each);
    auto retired = std::make_unique<Retired>(take_groups(groups_), take_groups(consumer_groups_));
    if (log == kAllLogs) retired->idle = std::exchange(world_->idle, {});
    std::erase_if(world_->idle, [log](const std::string& name) { return is_in_log(name, log); });
    retired_.push_back(std::move(retired));
    free_retired();
}

void GroupCoordinator::free_retired() {
    world_->loop.cancel(std::exchange(retired_timer_, 0));
    for (std::size_t freed = 0; freed < kRetiredSliceSize && !retired_.empty();) {
        const std::size_t size = retired_.back()->free_one();
        if (size == 0) retired_.pop_back();
        freed += size;
    }
    if (!retired_.empty()) retired_timer_ = world_->loop.after_ms(1, [this] { free_retired(); });
    world_->give_answers();
}

ErrorCode GroupCoordinator::controller_refusal() const {
    return coordinator_error(offsets_.controls());
}

ErrorCode GroupCoordinator::ownership(std::string_view group) const {
    return coordinator_error(offsets_.coordinates(group));
}

ErrorCode GroupCoordinator::listing_refusal() const {
    return coordinator_error(offsets_.lists_groups());
}

ErrorCode GroupCoordinator::refusal(std::string_view group) const {
    return offsets_.has_running_operation(group) ? ErrorCode::kCoordinatorLoadInProgress
                                                 : ownership(group);
}

void GroupCoordinator::load(std::string_view name) {
    if (groups_.contains(name) || consumer_groups_.contains(name)) return;
    const std::string bytes = offsets_.kept_group(name);
    if (bytes.empty()) return;
    loaded_bytes_ += bytes.size();
    limit_idle_groups();
    std::string fault = "the group metadata is corrupt";
    if (!ConsumerGroup::is_image(bytes)) {
        const Result<GroupImage> image = decode_group_image(as_bytes(bytes));
        if (image) {
            groups_.emplace(name, std::make_unique<Group>(*world_, std::string(name), *image));
            return;
        }
        fault = image.error().to_string();
    } else if (auto group = ConsumerGroup::restore(bytes, world_->loop.now_ms())) {
        consumer_groups_.emplace(name, std::make_shared<ConsumerGroupHost>(
                                           *world_, std::string(name), *std::move(group)));
        return;
    }
    if (world_->log_limiter.is_due("load", world_->loop.now_ms()))
        log(LogLevel::kWarn,
            fmt::format("cannot load the persisted metadata of consumer group '{}': {}; its "
                        "members must rejoin, and its committed offsets are unaffected",
                        name, fault));
}

void GroupCoordinator::unload(std::string_view name) {
    const std::string key(name);  // `name` may belong to what is erased.
    groups_.erase(key);
    consumer_groups_.erase(key);
    world_->idle.erase(key);
}

void GroupCoordinator::limit_idle_groups() {
    // Two for each new group make the number fall, and never take long.
    for (int i = 0; i < 2 && world_->idle.size() >= kMaxIdleGroups; ++i)
        unload(*world_->idle.begin());
}

Group* GroupCoordinator::find(std::string_view name) {
    load(name);
    const auto found = groups_.find(name);
    return found == groups_.end() ? nullptr : found->second.get();
}

std::size_t GroupCoordinator::active_groups() const {
    return groups_.size() + consumer_groups_.size() - world_->idle.size();
}

bool GroupCoordinator::admit_group(std::string_view name) {
    if (active_groups() < world_->options.max_groups) return true;
    world_->reject(GroupLimit::kActiveGroups, name, active_groups() + 1);
    return false;
}

bool GroupCoordinator::admit_member_bytes(std::string_view name, std::size_t size_bytes) {
    if (size_bytes <= world_->options.max_member_bytes) return true;
    world_->reject(GroupLimit::kMemberBytes, name, size_bytes);
    return false;
}

void GroupCoordinator::drop_if_never_used(std::string_view name) {
    const auto found = groups_.find(name);
    if (found != groups_.end() && found->second->unused() && !found->second->has_a_past())
        unload(name);
}

ErrorCode GroupCoordinator::check(const JoinRequest& request) {
    const GroupOptions& options = world_->options;
    if (request.group.empty() || request.group.size() > options.max_id_bytes)
        return ErrorCode::kInvalidGroupId;
    if (request.member_id.size() > options.max_id_bytes) return ErrorCode::kUnknownMemberId;
    if (request.session_timeout_ms < options.min_session_timeout_ms ||
        request.session_timeout_ms > options.max_session_timeout_ms)
        return ErrorCode::kInvalidSessionTimeout;
    if (!admit_member_bytes(request.group, bytes_of(request))) return ErrorCode::kInvalidRequest;
    if (request.instance_id && request.instance_id->size() > options.max_id_bytes)
        return ErrorCode::kInvalidRequest;
    return ErrorCode::kNone;
}

void GroupCoordinator::join(JoinRequest request, JoinCallback done, const TopicView& view) {
    ErrorCode error = refusal(request.group);
    if (error == ErrorCode::kNone) error = check(request);
    if (error == ErrorCode::kNone) downgrade_if_classic(request.group);
    if (error == ErrorCode::kNone && !close_consumer_group(request.group)) {
        if (view.shape) return join_mixed_group(request, view, std::move(done));
        error = ErrorCode::kInconsistentGroupProtocol;
    }
    if (error != ErrorCode::kNone) return done({.error = error, .member_id = request.member_id});
    // find() would load the consumer group again that has just been closed.
    const auto loaded = groups_.find(request.group);
    Group* group = loaded == groups_.end() ? nullptr : loaded->second.get();
    if (group == nullptr && !request.member_id.empty()) error = ErrorCode::kUnknownMemberId;
    const bool is_active = group != nullptr && !world_->idle.contains(request.group);
    if (error == ErrorCode::kNone && !is_active && !admit_group(request.group))
        error = ErrorCode::kCoordinatorNotAvailable;
    if (error != ErrorCode::kNone) return done({.error = error, .member_id = request.member_id});
    if (group == nullptr) {
        limit_idle_groups();
        group = groups_.emplace(request.group, std::make_unique<Group>(*world_, request.group))
                    .first->second.get();
    }
    request.rebalance_timeout_ms = std::max<std::uint64_t>(request.rebalance_timeout_ms, 1);
    world_->run([&] { group->join(std::move(request), std::move(done)); });
}

void GroupCoordinator::sync(SyncRequest request, SyncCallback done) {
    if (const ErrorCode error = ownership(request.member.group); error != ErrorCode::kNone)
        return done({.error = error});
    if (consumer_group(request.member.group) != nullptr)
        return sync_mixed_group(request, std::move(done));
    Group* group = find(request.member.group);
    if (group == nullptr) return done({.error = ErrorCode::kUnknownMemberId});
    for (const auto& [member, assignment] : request.assignments)
        if (!admit_member_bytes(request.member.group, assignment.size()))
            return done({.error = ErrorCode::kInvalidRequest});
    world_->run([&] { group->sync(std::move(request), std::move(done)); });
}

ErrorCode GroupCoordinator::heartbeat(const MemberIdentity& who) {
    if (const ErrorCode error = ownership(who.group); error != ErrorCode::kNone) return error;
    downgrade_if_classic(who.group);
    if (const auto mixed = consumer_groups_.find(who.group); mixed != consumer_groups_.end())
        return mixed->second->classic_members().heartbeat(who);
    Group* group = find(who.group);
    return group == nullptr ? ErrorCode::kUnknownMemberId : group->heartbeat(who);
}

ErrorCode GroupCoordinator::leave(std::string_view name, const std::string& member_id,
                                  const std::optional<std::string>& instance_id) {
    if (const ErrorCode error = ownership(name); error != ErrorCode::kNone) return error;
    if (consumer_group(name) != nullptr) {
        const ErrorCode error = consumer_groups_.find(name)->second->expel(
            {.member_id = member_id, .instance_id = instance_id});
        downgrade_if_classic(std::string(name));
        return error;
    }
    Group* group = find(name);
    if (group == nullptr) return ErrorCode::kUnknownMemberId;
    ErrorCode error = ErrorCode::kNone;
    world_->run([&] {
        error = group->leave(member_id, instance_id);
        drop_if_never_used(name);
    });
    return error;
}

ErrorCode GroupCoordinator::check_commit(const MemberIdentity& who,
                                         const std::vector<OffsetCommit>& offsets) {
    if (who.group.empty() || who.group.size() > world_->options.max_id_bytes)
        return ErrorCode::kInvalidGroupId;
    if (const ErrorCode error = refusal(who.group); error != ErrorCode::kNone) return error;
    if (mutant_on(Mutant::kCommitNotChecked)) return ErrorCode::kNone;
    if (const ConsumerGroup* group = consumer_group(who.group))
        return group->check_commit(who, offsets);
    if (Group* group = find(who.group)) return group->check_commit(who);
    if (who.generation < 0) return ErrorCode::kNone;
    return offsets_.has_offsets(who.group) ? ErrorCode::kUnknownMemberId
                                           : ErrorCode::kGroupIdNotFound;
}

// A producer cannot wait for the end of a rebalance.
ErrorCode GroupCoordinator::check_transactional_commit(const MemberIdentity& who,
                                                       const std::vector<OffsetCommit>& offsets) {
    if (who.generation < 0 && who.member_id.empty() && !who.instance_id) return refusal(who.group);
    const ErrorCode error = check_commit(who, offsets);
    return error == ErrorCode::kRebalanceInProgress ? ErrorCode::kNone : error;
}

void GroupCoordinator::commit(const MemberIdentity& who, std::vector<OffsetCommit> offsets,
                              std::function<void(ErrorCode)> done) {
    if (const ErrorCode error = check_commit(who, offsets); error != ErrorCode::kNone)
        return done(error);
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
    if (name.empty() || (!offsets_.has_offsets(name) && !offsets_.has_pending_offsets(name)))
        return std::nullopt;
    return GroupDescription{.group = std::string(name)};
}

void GroupCoordinator::remove(std::string_view name, std::function<void(ErrorCode)> done) {
    if (const ErrorCode error = refusal(name); error != ErrorCode::kNone) return done(error);
    // "": the text protocol's.
    if (name.empty()) return done(ErrorCode::kInvalidGroupId);
    if (!summary(name) && !offsets_.has_pending_offsets(name))
        return done(ErrorCode::kGroupIdNotFound);
    if (!close_consumer_group(name)) return done(ErrorCode::kNonEmptyGroup);
    const auto found = groups_.find(name);
    if (found != groups_.end() && !found->second->unused()) return done(ErrorCode::kNonEmptyGroup);
    unload(name);
    offsets_.forget_group(
        name, [done = std::move(done)](const Status& status) { done(commit_error(status)); });
}

void GroupCoordinator::forget_offsets(std::string_view name, std::vector<TopicPartition> places,
                                      std::function<void(ErrorCode, std::vector<ErrorCode>)> done,
                                      int retries) {
    ErrorCode error = refusal(name);
    if (error == ErrorCode::kNone && name.empty()) error = ErrorCode::kInvalidGroupId;
    if (error == ErrorCode::kNone && !describe(name)) error = ErrorCode::kGroupIdNotFound;
    const Group* group = error == ErrorCode::kNone ? find(name) : nullptr;
    const bool has_members = group != nullptr && !group->unused();
    if (has_members && group->protocol_type() != "consumer") error = ErrorCode::kNonEmptyGroup;
    if (error != ErrorCode::kNone) return done(error, {});
    std::vector<ErrorCode> errors;
    std::vector<TopicPartition> forgotten;
    const ConsumerGroup* const consumers = consumer_group(name);
    std::set<std::string> topics;
    if (has_members) group->add_subscribed_topics(topics);
    for (const TopicPartition& place : places) {
        const bool is_read = consumers != nullptr ? consumers->topics().contains(place.topic)
                                                  : topics.contains(place.topic);
        errors.push_back(is_read ? ErrorCode::kGroupSubscribedToTopic : ErrorCode::kNone);
        if (!is_read) forgotten.push_back(place);
    }
    if (forgotten.empty()) return done(ErrorCode::kNone, std::move(errors));
    auto on_result = [this, alive = std::weak_ptr(alive_), name = std::string(name),
                      places = std::move(places), done = std::move(done),
                      errors = std::move(errors), retries](const Status& status) {
        if (!status && status.error().code == Errc::kBusy && retries > 0 && !alive.expired())
            return forget_offsets(name, places, done, retries - 1);
        done(commit_error(status), errors);
    };
    offsets_.forget_offsets(name, std::move(forgotten), std::move(on_result));
}

std::optional<std::string> GroupCoordinator::group_after(std::string_view after) const {
    std::optional<std::string> first = offsets_.group_after(after);
    lower_to_next_key(first, groups_, after);
    lower_to_next_key(first, consumer_groups_, after);
    return first;
}

std::optional<GroupSummary> GroupCoordinator::summary(std::string_view name) {
    if (const ConsumerGroup* const consumers = consumer_group(name))
        return GroupSummary{std::string(name), "consumer", consumers->state(), true};
    const Group* const group = find(name);
    if (group != nullptr && (!group->unused() || group->has_a_past()))
        return GroupSummary{std::string(name), group->protocol_type(), group->state()};
    if (!offsets_.has_offsets(name)) return std::nullopt;
    return GroupSummary{.group = std::string(name)};
}

std::vector<GroupSummary> GroupCoordinator::list() {
    std::vector<GroupSummary> all;
    for (std::optional<std::string> name = group_after(""); name; name = group_after(*name))
        if (std::optional<GroupSummary> found = summary(*name)) all.push_back(*std::move(found));
    return all;
}

GroupStats GroupCoordinator::stats() const {
    return {.active_groups = active_groups(),
            .max_active_groups = world_->options.max_groups,
            .offsets = offsets_.offset_count(),
            .offsets_retention_ms = expiry_.retention_ms(),
            .expired_offsets = expiry_.expired_offsets(),
            .expired_groups = expired_groups_,
            .rejections = world_->rejections};
}

GroupUsage GroupCoordinator::usage(const std::string& name) {
    // A client that got a member id and never joined must not hide the persisted group.
    drop_if_never_used(name);
    std::set<std::string> topics;
    if (const ConsumerGroup* const consumers = consumer_group(name)) {
        if (consumers->members().empty()) return {.empty_since_ms = consumers->empty_since_ms()};
        for (const auto& [topic, shape] : consumers->topics()) topics.insert(topics.end(), topic);
        return {.has_members = true, .topics = std::move(topics)};
    }
    Group* const group = find(name);
    if (group == nullptr) return {};
    if (group->unused()) return {.empty_since_ms = group->record_empty_since_ms()};
    if (group->state() != GroupState::kStable || !group->add_subscribed_topics(topics))
        return {.has_members = true};
    return {.has_members = true, .topics = std::move(topics)};
}

void GroupCoordinator::release(const std::string& name) {
    if (refusal(name) != ErrorCode::kNone) return;
    load(name);
    const bool is_loaded = groups_.contains(name) || consumer_groups_.contains(name);
    if (is_loaded && !world_->idle.contains(name)) return;
    unload(name);
    if (offsets_.has_offsets(name) || offsets_.has_pending_offsets(name)) return;
    ++expired_groups_;
    offsets_.keep_group(name, "", [](const Status&) {});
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
