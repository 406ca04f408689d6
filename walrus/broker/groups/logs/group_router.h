// GroupRouter: finds the coordinator of a group, on any broker.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/types.h"

namespace walrus::broker {

class OffsetScan;
struct MainCore;

// Used on the main loop.  `core` must outlive it.
class GroupRouter {
public:
    // A request waits at most this long for a coordinator.
    static constexpr std::uint64_t kWaitMs = 1'000;

    // What a request needs before it is executed.
    struct Needs {
        std::vector<std::string> groups = {};
        bool is_any_broker_enough = false;  // It only asks who coordinates the groups.
        bool needs_current_metadata = false;
        std::uint64_t deadline_ms = 0;  // By the loop's clock.
    };

    explicit GroupRouter(MainCore& core) : core_(core) {}

    // Returns false while the controller coordinates all groups.
    bool has_logs() const;
    // Returns -1 if the group has no coordinator at the moment.  Creates its log if necessary.
    BrokerId coordinator_of(std::string_view group) const;
    // Returns false if this broker may soon coordinate the group but does not yet, or if its
    // metadata names another coordinator and may be outdated.
    bool is_settled(std::string_view group) const;
    // Calls `done` when the needs are met, or it is certain that other brokers coordinate the
    // groups that this one does not, or at the deadline.  `done` learns whether a read barrier
    // succeeded. Clients back off for up to a second after an error, so a short wait serves them
    // sooner.
    void await(Needs needs, std::function<void(bool is_current)> done);

    // Returns a scan of the committed offsets of one group or of all groups.
    std::shared_ptr<OffsetScan> scan(std::optional<std::string> only_group) const;

private:
    struct Wait;

    // Ends the wait if it is over, and otherwise checks again after `pause_ms`.
    void check(const std::shared_ptr<Wait>& wait, std::uint64_t pause_ms);
    // Returns true if the wait has nothing more to expect for this group.
    bool is_met(Wait& wait, const std::string& group);

    MainCore& core_;
};

}  // namespace walrus::broker
