#include "walrus/broker/groups/kept_groups.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/broker/notes.h"
#include "walrus/broker/outcomes.h"

namespace walrus::broker {
namespace {

Status status_of(const std::string& group, const Result<cluster::CommandResult>& result) {
    if (!result) return result.error();
    if (result->applied()) return {};
    if (result->outcome == cluster::Outcome::kStaleVersion)
        return Error{
            Errc::kFenced,
            fmt::format("cannot persist consumer group '{}': another broker is now its coordinator",
                        group)};
    return command_error(fmt::format("cannot persist consumer group '{}'", group), result->outcome);
}

}  // namespace

void KeptGroups::keep(std::string_view group, std::string image, StatusCallback done) {
    if (core_.member == nullptr) return done(broker_closed());
    std::string name(group);
    if (group_note(name).size() > cluster::kMaxNoteNameBytes)
        return done(Error{
            Errc::kInvalidArgument,
            fmt::format("cannot persist consumer group: the group id is {} bytes, the limit is {}",
                        name.size(), cluster::kMaxNoteNameBytes - kGroupNotes.size())});
    if (image.size() > cluster::kMaxNoteBytes)
        return done(Error{
            Errc::kTooLarge,
            fmt::format(
                "cannot persist consumer group '{}': member metadata is {} bytes, the limit is {}",
                name, image.size(), cluster::kMaxNoteBytes)});
    const auto found = sending_.find(name);
    if (found == sending_.end()) return send(name, {std::move(image), {std::move(done)}});
    found->second.image = std::move(image);
    found->second.done.push_back(std::move(done));
}

void KeptGroups::send(const std::string& group, Waiting next) {
    const cluster::KeptNote& before = core_.state().note(group_note(group));
    if (before.text == next.image) {
        for (const StatusCallback& done : next.done) done({});
        return;
    }
    sending_[group] = {};
    core_.member->propose(
        cluster::SetNotes{{{group_note(group), std::move(next.image), before.version}}},
        [this, group, done = std::move(next.done)](const Result<cluster::CommandResult>& result) {
            on_sent(group, done, result);
        });
}

// Whoever is answered may keep more.
void KeptGroups::on_sent(const std::string& group, const std::vector<StatusCallback>& done,
                         const Result<cluster::CommandResult>& result) {
    auto waiting = sending_.extract(group);
    if (!waiting.empty() && !waiting.mapped().done.empty() && core_.member != nullptr)
        send(group, std::move(waiting.mapped()));
    const Status status = status_of(group, result);
    for (const StatusCallback& each : done) each(status);
}

std::string KeptGroups::find(std::string_view group) const {
    return core_.member == nullptr ? "" : core_.state().note(group_note(group)).text;
}

std::vector<std::string> KeptGroups::names() const {
    return core_.notes_under(kGroupNotes);
}

void KeptGroups::close() {
    for (auto& [group, waiting] : std::exchange(sending_, {}))
        for (const StatusCallback& done : waiting.done) done(broker_closed());
}

}  // namespace walrus::broker
