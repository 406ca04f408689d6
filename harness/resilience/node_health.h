// Decides whether the system is to blame for a node that is down, and records it in the history.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "harness/driver/nodes.h"
#include "harness/resilience/history/history_writer.h"

namespace walrus::harness {

// Used by one thread at a time.  The arguments must outlive it.
class NodeHealth {
public:
    // `nodes` is null if the harness did not start the system.
    NodeHealth(Nodes* nodes, HistoryWriter& history, bool may_refuse, bool has_faulty_disk)
        : nodes_(nodes),
          history_(history),
          may_refuse_(may_refuse),
          has_faulty_disk_(has_faulty_disk) {}

    // Records a crash for each node that has exited and is not yet known to be down.  A fault that
    // can stop a node may be active only on the nodes of `exempt`.
    void check_exits(const std::set<std::uint32_t>& exempt = {});
    // Records a crash if the node, which was asked to shut down, died of a bug such as SIGSEGV.
    void check_shutdown(std::uint32_t node);
    // Records that a restarted node exited or did not become ready, unless the scenario allows it.
    void restart_failed(std::uint32_t node, const Error& error);

    void mark_down(const std::string& name) { down_.insert(name); }
    void mark_up(const std::string& name) { down_.erase(name); }
    // Returns the names of the nodes that crashed, or whose fault could not be healed.
    const std::set<std::string>& down() const { return down_; }
    // Returns true once a node's failure has been recorded.
    bool has_failure() const { return has_failure_; }
    bool have_all_exited() const;
    bool has_exited(std::uint32_t node) const;

    // Marks a node whose data was corrupted or destroyed.  Its exit is no crash, and the other
    // nodes must keep working without it.
    void mark_damaged(std::uint32_t node) { damaged_.insert(node); }
    bool is_damaged(std::uint32_t node) const { return damaged_.contains(node); }
    // Returns true if the node is damaged and has exited.
    bool is_lost(std::uint32_t node) const { return damaged_.contains(node) && has_exited(node); }

private:
    Nodes* const nodes_;
    HistoryWriter& history_;
    const bool may_refuse_;
    const bool has_faulty_disk_;
    bool has_failure_ = false;
    std::set<std::string> down_;
    std::set<std::uint32_t> damaged_;
};

}  // namespace walrus::harness
