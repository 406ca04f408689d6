#include "walrus/broker/groups/consumer_group_host.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/groups/groups.h"

namespace walrus::broker {

ConsumerGroupHost::ConsumerGroupHost(GroupWorld& world, std::string name, ConsumerGroup group)
    : world_(world), epoch_(world, name), name_(std::move(name)), group_(std::move(group)) {
    group_.expire(world_.loop.now_ms());
    update_schedule();
}

ConsumerGroupHost::~ConsumerGroupHost() {
    world_.loop.cancel(timer_);
}

void ConsumerGroupHost::heartbeat(const ConsumerHeartbeat& beat, const TopicView& view,
                                  std::function<void(const ConsumerAnswer&)> done) {
    ConsumerAnswer answer = group_.heartbeat(beat, view, world_.loop.now_ms());
    persist([weak = weak_from_this(), answer = std::move(answer),
             done = std::move(done)](const Status& status) {
        if (status) return done(answer);
        const auto self = weak.lock();
        if (status.error().code != Errc::kTooLarge || self == nullptr)
            return done({commit_error(status)});
        // The other members continue without this one.
        self->expel({.member_id = answer.member_id});
        done({ErrorCode::kGroupMaxSizeReached});
    });
}

ErrorCode ConsumerGroupHost::expel(MemberIdentity who) {
    const std::string* const holder = group_.static_member(who.instance_id);
    if (who.member_id.empty() && holder != nullptr) who.member_id = *holder;
    who.generation = ConsumerHeartbeat::kLeaves;
    const ErrorCode error =
        group_.heartbeat({.who = std::move(who)}, {}, world_.loop.now_ms()).error;
    persist([](const Status&) {});
    return error;
}

void ConsumerGroupHost::expire_members() {
    const std::size_t count = group_.members().size();
    group_.expire(world_.loop.now_ms());
    const bool lacks_time = count == 0 && group_.empty_since_ms() == 0;
    if (group_.members().size() != count || lacks_time) return persist([](const Status&) {});
    update_schedule();
}

void ConsumerGroupHost::persist(StatusCallback done) {
    if (epoch_.has_ended()) return done(Error{Errc::kFenced, "the coordinator has changed"});
    if (group_.members().empty() && group_.empty_since_ms() == 0)
        group_.set_empty_since_ms(std::max<std::uint64_t>(world_.loop.wall_ms(), 1));
    const std::string changes = group_.take_changes();
    const bool needs_image =
        std::exchange(has_failed_, false) || changes.size() > appendable_bytes_;
    const bool is_durable = !needs_image && changes.empty() && writes_in_flight_ == 0;
    if (!is_durable) ++writes_in_flight_;
    update_schedule();
    if (is_durable) return done({});
    auto on_written = [weak = weak_from_this(), done = std::move(done)](const Status& status) {
        if (const auto self = weak.lock()) self->on_persisted(status);
        done(status);
    };
    if (!needs_image) {
        appendable_bytes_ -= changes.size();
        return world_.offsets.append_group(name_, changes, std::move(on_written));
    }
    std::string image = group_.image();
    appendable_bytes_ = image.size();
    world_.offsets.keep_group(name_, std::move(image), std::move(on_written));
}

void ConsumerGroupHost::on_persisted(const Status& status) {
    --writes_in_flight_;
    if (epoch_.has_ended()) return;
    if (!status) {
        has_failed_ = true;
        world_.report_write_failure(name_, status.error());
    }
    update_schedule();
}

void ConsumerGroupHost::update_schedule() {
    world_.set_idle(name_, group_.members().empty() && writes_in_flight_ == 0);
    const std::uint64_t due_ms = group_.next_expiry_ms();
    if (group_.members().empty() || due_ms >= timer_due_ms_) return;
    world_.loop.cancel(timer_);
    timer_due_ms_ = due_ms;
    timer_ = world_.loop.after_ms(due_ms - std::min(due_ms, world_.loop.now_ms()), [this] {
        timer_ = 0;
        timer_due_ms_ = UINT64_MAX;
        if (!epoch_.has_ended()) expire_members();
    });
}

}  // namespace walrus::broker
