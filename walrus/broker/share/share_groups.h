// ShareGroups: everything that one broker does for share groups (README.md).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/share/share_context.h"
#include "walrus/broker/share/share_coordinator.h"
#include "walrus/broker/share/share_sessions.h"
#include "walrus/broker/share/state_writer.h"

namespace walrus::broker {

// The sums over those partitions of one topic that this broker leads, for one group.
struct ShareProgress {
    std::uint64_t lag = 0;
    std::uint64_t locked_records = 0;
    std::uint64_t pending_dead_letters = 0;
};
using ShareProgressByTopic = std::map<std::pair<std::string, std::string>, ShareProgress>;

// Used on the main loop.  `core` and `broker` must outlive it.
class ShareGroups {
public:
    ShareGroups(MainCore& core, Broker& broker, FindPartition find_partition);
    ~ShareGroups() { sessions_.close(); }

    bool is_open() const { return context_.is_open(); }
    const ShareOptions& options() const { return context_.options(); }
    ShareCoordinator& coordinator() { return coordinator_; }
    ShareSessions& sessions() { return sessions_; }

    const ShareCounters& counters() const { return context_.counters; }
    std::uint64_t led_coordinator_logs() const;
    std::uint64_t coordinator_operations() const;
    std::uint64_t coordinator_state_bytes() const;
    // Returns the result of the last sweep, by group and topic.  It is a few seconds old.
    const ShareProgressByTopic& progress() const { return progress_; }

    // Starts the sweep and the drains, if the metadata calls for them.  Otherwise no timer runs.
    void metadata_applied();

private:
    // Visits the stored states from the index entry `next` on, a slice at a time.
    void sweep(const std::string& next);
    // Measures a state, resumes its dead letters, or deletes it with its partition or group.
    void visit(cluster::TopicId id, const std::string& group, std::vector<cluster::Note>& garbage);
    // Follows the requests of this broker's partition leaders to drain (segments/node_tick.cc).
    void check_drains();
    // Returns true if the partition's groups have no locks and no pending writes.
    bool drain(cluster::TopicId id, bool is_draining);
    bool has_notes(std::string_view prefix) const;
    // Proposes the changes without waiting.  The next sweep or check repeats what has failed.
    void propose(std::vector<cluster::Note> notes);

    ShareContext context_;
    ShareStateWriter writer_;
    ShareSessions sessions_;
    ShareCoordinator coordinator_;
    ShareProgressByTopic progress_;
    ShareProgressByTopic next_progress_;
    std::set<ShareProgressByTopic::key_type> unknown_progress_;  // A state is still loading.
    std::map<cluster::TopicId, std::uint64_t> draining_since_ms_;
    bool is_sweeping_ = false;
    bool is_checking_drains_ = false;
    bool is_proposing_ = false;
};

}  // namespace walrus::broker
