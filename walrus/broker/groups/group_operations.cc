#include "walrus/broker/groups/group_operations.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/base/wire.h"
#include "walrus/broker/groups/group_types.h"
#include "walrus/broker/notes.h"

namespace walrus::broker {
namespace {

constexpr std::uint8_t kGroupOperationVersion = 1;
constexpr std::uint64_t kGroupStepRetryMs = 100;

}  // namespace

constexpr GroupOperation::Kind last_of(GroupOperation::Kind) {
    return GroupOperation::Kind::kResetShareOffsets;
}

template <class Io>
void fields(Io& io, wire::Like<Io, GroupOperation>& operation) {
    io(operation.kind, operation.offsets);
}

std::string encode_group_operation(const GroupOperation& operation) {
    return wire::encode(kGroupOperationVersion, operation);
}

GroupOperations::GroupOperations(MainCore& core, Planner planner)
    : core_(core),
      planner_(std::move(planner)),
      stored_(core, kGroupOperationNotes, kGroupOperationChunkNotes) {}

void GroupOperations::run(const std::string& group, const GroupOperation& operation, bool is_atomic,
                          StatusCallback done) {
    if (core_.is_closed) return done(broker_closed());
    if (is_running(group))
        return done(Error{
            Errc::kBusy,
            fmt::format("cannot change group '{}': an earlier change has not finished", group)});
    GroupSteps steps = planner_(group, operation);
    if (!is_atomic)
        steps.emplace_front(
            [this, group, bytes = encode_group_operation(operation)](StatusCallback next) {
                stored_.keep(group, bytes, std::move(next));
            });
    start({.group = group,
           .kind = operation.kind,
           .steps = std::move(steps),
           .is_stored = !is_atomic,
           .waiting = {std::move(done)}});
}

void GroupOperations::resume(std::uint32_t log) {
    for (auto group = stored_.group_after(""); group; group = stored_.group_after(*group)) {
        if (is_running(*group) || !is_in_log(*group, log)) continue;
        Running resumed{.group = *group, .is_stored = true, .is_decided = true};
        // An operation whose last chunk is missing was never decided, so it is only deleted.
        const std::string bytes = stored_.find(*group);
        if (const auto operation = wire::decode<GroupOperation>(
                kGroupOperationVersion, as_bytes(bytes), "group operation")) {
            resumed.kind = operation->kind;
            resumed.steps = planner_(*group, *operation);
        }
        start(std::move(resumed));
    }
}

void GroupOperations::start(Running operation) {
    if (operation.is_stored)
        operation.steps.emplace_back([this, group = operation.group](StatusCallback next) {
            stored_.keep(group, "", std::move(next));
        });
    const auto running = std::make_shared<Running>(std::move(operation));
    running_.emplace(running->group, running);
    run_step(running);
}

void GroupOperations::run_step(const std::weak_ptr<Running>& weak) {
    const std::shared_ptr<Running> operation = weak.lock();
    if (operation == nullptr || core_.is_closed) return;
    const auto step = operation->steps.front();  // A step that ends immediately leaves the queue.
    step([this, weak](const Status& status) {
        if (const auto current = weak.lock()) on_step(current, status);
    });
}

void GroupOperations::on_step(const std::shared_ptr<Running>& operation, const Status& status) {
    GroupSteps& steps = operation->steps;
    if (status) {
        operation->is_decided = true;
        steps.pop_front();
        if (!steps.empty()) return run_step(operation);
    }
    if (status || !operation->is_stored) {
        running_.erase(operation->group);
    } else {
        // The metadata has no space for the operation, so only its chunks remain to be deleted.
        if (!operation->is_decided && status.error().code == Errc::kResourceExhausted)
            steps.erase(steps.begin(), steps.end() - 1);
        core_.later([this, weak = std::weak_ptr(operation)] { run_step(weak); }, kGroupStepRetryMs);
    }
    for (const StatusCallback& done : std::exchange(operation->waiting, {})) done(status);
}

bool GroupOperations::is_deleting_consumer_group(std::string_view group) const {
    const auto found = running_.find(group);
    return found != running_.end() && found->second->kind == GroupOperation::Kind::kDeleteGroup;
}

void GroupOperations::wait(const std::string& group, StatusCallback done) {
    running_.at(group)->waiting.push_back(std::move(done));
}

void GroupOperations::stop(std::uint32_t log, const Error& error) {
    stored_.fence(log);
    std::vector<std::shared_ptr<Running>> stopped;
    std::erase_if(running_, [&](const auto& each) {
        if (is_in_log(each.first, log)) stopped.push_back(each.second);
        return is_in_log(each.first, log);
    });
    for (const std::shared_ptr<Running>& operation : stopped)
        for (const StatusCallback& done : operation->waiting) done(error);
}

}  // namespace walrus::broker
