// TopicUpdater: gives every topic a record and the cluster's current defaults.
#pragma once

#include <optional>
#include <string>

#include "walrus/broker/core.h"

namespace walrus::broker {

// Every broker announces its defaults, and the controller does the rest.  An announcement pauses
// retention and compaction until the controller has checked all topics.  It is used on the main
// loop, and `core` must outlive it.
class TopicUpdater {
public:
    explicit TopicUpdater(Core& core) : core_(core), own_(core.configs.inherited_defaults()) {}

    void start();
    // Must be called when partition 0 of a topic is new or has changed.
    void update(const cluster::Topic& first);
    void metadata_applied();
    // Returns the defaults that the cluster has once this broker's announcement has arrived.
    std::string defaults() const;

private:
    // One visit of all topics.
    struct Pass {
        std::string next = {};               // The first name that has not been visited.
        cluster::Index pending_version = 0;  // Of cluster::kDefaultsPendingNote, at the start.
    };

    // Proposes the next commands, unless earlier ones are in flight.
    void advance();
    // Returns true if the defaults in force are those that the brokers agree on.  Otherwise it
    // proposes the latter, as soon as they are known.
    bool settle_defaults();
    void continue_pass();
    bool is_outdated(const cluster::Topic& first) const;
    // Returns the command that updates an outdated topic.
    Result<cluster::CommandBody> command_for(const cluster::Topic& first) const;
    void propose(cluster::CommandBody command);
    // Counts one step as done, and advances after the last one.
    void end_step();

    Core& core_;
    const std::string own_;  // This broker's defaults.
    std::optional<Pass> pass_;
    bool needs_pass_ = false;
    bool is_announced_ = false;
    std::size_t in_flight_ = 0;
};

}  // namespace walrus::broker
