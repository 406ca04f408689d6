// GroupMover: moves consumer groups from the metadata into the coordinator logs.
//
// The controller hands all groups over with one command.  From then on, the leader of a log copies
// each of its groups that the metadata has, deletes it there, and only then serves it.  Offsets
// that a restore puts into the metadata take the same way.  See walrus/spec/coordinators.md.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "walrus/broker/core.h"
#include "walrus/broker/groups/kept_groups.h"
#include "walrus/broker/groups/offset_writer.h"

namespace walrus::broker {

// Used on the main loop.  `core` must outlive it.
class GroupMover {
public:
    explicit GroupMover(MainCore& core);

    // Returns true if the metadata has offsets or members of the group, or of any consumer group.
    bool is_waiting(std::string_view group) const;
    bool is_any_waiting() const { return next_waiting("").has_value(); }
    // Returns true if the handover has nothing to wait for, so that no group should begin before.
    bool is_handover_imminent() const;
    // Moves the group before the others, because a client waits for it.
    void prefer(std::string_view group);

    // Looks for work soon.  It must be called when the metadata, the controller or a log changes.
    void wake();
    void close();

private:
    // Returns the first group after `after` for which is_waiting() is true.
    std::optional<std::string> next_waiting(std::string_view after) const;
    void schedule(std::uint64_t delay_ms);
    void run();

    // --- on the controller ---
    // Starts to create the logs that the groups of the metadata need.  Returns true if all exist.
    bool create_logs();
    void hand_over();

    // --- on the leader of a log ---
    // Copies the offsets that unfinished transactions hold in the metadata, once per log.
    void import_pending(std::uint32_t log);
    // Starts to move the group, if it is waiting and this broker has loaded its log.
    void start_move(const std::string& group);
    // Deletes from the metadata what the log has stored.
    void delete_moved(const std::string& group, cluster::GroupOffsetChanges deletions,
                      StatusCallback done);

    MainCore& core_;
    KeptGroups images_;
    OffsetWriter writer_;
    bool is_scheduled_ = false;
    bool is_handing_over_ = false;
    bool reports_end_ = false;  // This broker has logged the beginning of the move.
    // No group's metadata is written after the handover, so this stays false once it is.
    bool may_have_images_ = true;
    std::set<std::uint32_t> importing_;
    std::set<std::string, std::less<>> moving_;
    std::size_t moving_offsets_ = 0;
    std::string last_group_;  // The search for waiting groups continues after it.
    std::uint64_t logs_due_ms_ = 0;
};

}  // namespace walrus::broker
