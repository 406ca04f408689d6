// GroupWorld: what the groups of one coordinator share.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "walrus/base/random.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/groups/group_types.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/net/loop.h"
#include "walrus/net/seldom.h"

namespace walrus::broker {

// Used on the event loop.
struct GroupWorld {
    net::Loop& loop;
    Random& random;
    OffsetStore& offsets;  // Keeps what groups must know after a restart.
    const GroupOptions options;
    // Answers to be given when the state machine is at rest: they may lead to the next request.
    std::deque<std::function<void()>> answers = {};
    bool answering = false;
    // A group that comes again under its name goes on here: a generation means one thing.
    std::int32_t first_generation = 0;
    // Counts the changes of the coordinator, for each coordinator log.  Entry 0 counts all changes.
    std::array<std::uint64_t, cluster::kCoordinatorLogs + 1> epochs = {};
    // The loaded groups that have no members and no write in flight, and can thus be unloaded.
    std::set<std::string, std::less<>> idle = {};
    GroupRejections rejections = {};
    net::Seldom log_limiter = {};

    // Runs a step of a state machine, and then gives the answers, unless one is being given.
    template <class Step>
    void run(Step step) {
        const bool was_answering = std::exchange(answering, true);
        step();
        answering = was_answering;
        give_answers();
    }
    void give_answers();

    void set_idle(const std::string& group, bool is_idle);
    // Counts a request that `limit` has rejected, and logs it at most once a minute.  `size` is
    // what the request would have needed, in the unit of the limit.
    void reject(GroupLimit limit, std::string_view group, std::size_t size);
    // Logs, at most once a minute, why the group's metadata could not be persisted.
    void report_write_failure(std::string_view group, const Error& error);
};

// The coordinator epoch in which a group was loaded.  A group from an earlier epoch only waits to
// be freed, and must not write anything.
class GroupEpoch {
public:
    GroupEpoch(const GroupWorld& world, std::string_view group)
        : current_(world.epochs.at(cluster::coordinator_log_number(group))), loaded_(current_) {}

    bool has_ended() const { return current_ != loaded_; }

private:
    const std::uint64_t& current_;
    const std::uint64_t loaded_;
};

}  // namespace walrus::broker
