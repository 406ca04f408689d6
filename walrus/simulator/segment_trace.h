// SegmentTrace: what the machines of a simulated cluster did to each segment, in one order, to be
// compared with the specification (spec/README.md).
//
// One line for each step of a machine, in the words of spec/WalrusSegment.tla:
//
//   2.7 4711 3 Store copy=2 epoch=1 length=12 run=1
//   |   |    | +- action, and what the machine says after it
//   |   |    +- node
//   |   +- number of the input that was handled
//   +- topic and segment
//
// It sees only what a driver sees: inputs, outputs, what the disk reported, and the machines
// between two inputs.  Copies are numbered from 1 on, the leader's first; epochs too, in their
// order.
#pragma once

#include <cstdint>
#include <deque>
#include <initializer_list>
#include <iosfwd>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/cluster/segments/segment_node.h"
#include "walrus/cluster/store/store.h"

namespace walrus::testing {

class SimSegments;

class SegmentTrace {
public:
    // `out` must outlive it.
    explicit SegmentTrace(std::ostream& out) : out_(out) {}

    // A process begins with these copies.
    void restored(cluster::ReplicaId self,
                  const std::map<cluster::SegmentKey, cluster::RestoredReplica>& copies);
    // One of them has only so much left, and says that it may have lost more (SimSegmentsOptions).
    void forgot(cluster::ReplicaId self, const cluster::SegmentKey& key, std::uint64_t length);
    // A node applied a command, and its machines have not heard of it yet.
    void applied(const SimSegments& node, Bytes command, const cluster::CommandResult& result);
    // A node's machines have handled one input: this message, or another one.
    void handled(const SimSegments& node, const cluster::Message* message = nullptr);
    // What came of it: a write goes to the disk, a message is sent.
    void submitted(cluster::ReplicaId self, const cluster::DiskWrite& write);
    void sent(const cluster::Message& message);
    // Before the machines hear of it.
    void durable(cluster::ReplicaId self, const replica_store::Done& done);

private:
    using Values = std::initializer_list<std::pair<const char*, std::uint64_t>>;

    // What the specification knows of a copy.
    struct Copy {
        cluster::ReplicaId id = {};
        std::uint64_t length = 0;  // With everything submitted.
        std::uint64_t epoch = 1;
        struct Write {
            std::uint64_t ticket;
            std::uint64_t length;
            std::uint64_t epoch;
        };
        std::deque<Write> pending = {};
        std::map<std::uint64_t, std::uint64_t> said = {};  // Longest length by epoch.
        bool aware = false;                                // Has heard of the seal.
        bool forgets = false;                              // And says so.
    };
    struct Story {
        cluster::SegmentKey key = {};
        std::size_t members = 0;
        std::vector<Copy> copies = {};
        std::vector<cluster::Epoch> epochs = {};
        // The sequence that the leader gave out, by length.
        std::map<std::uint64_t, cluster::ChainHash> marks = {};
        std::map<std::uint64_t, std::uint64_t> heard = {};  // By copy.
        std::uint64_t end = 0;
        std::uint64_t acknowledged = 0;
        std::set<cluster::BootId> leaders = {};
        bool admits = true;
        std::set<std::pair<cluster::BootId, std::uint64_t>> decided = {};
        bool over = false;  // Deleted, or given up by an operator.

        std::uint64_t copy_number(const cluster::ReplicaId& id);
        Copy& copy(const cluster::ReplicaId& id) { return copies[copy_number(id) - 1]; }
        std::uint64_t epoch_number(cluster::Epoch epoch) const;
        bool is_member(std::uint64_t copy) const { return copy <= members; }
    };

    Story* find(const cluster::SegmentKey& key);
    void begin(const cluster::SegmentKey& key, const cluster::Segment& segment);
    void line(const Story& story, cluster::NodeId node, const char* action, Values values,
              const std::string& copies = {});
    std::string numbers(Story& story, const std::vector<cluster::ReplicaId>& copies);
    void change(cluster::NodeId node, const cluster::ClusterState& state,
                const cluster::CommandBody& body);
    void seal(cluster::NodeId node, const char* action, const cluster::Seal& command,
              std::uint64_t enough);
    void compare(Story& story, const SimSegments& node, const cluster::SegmentLeader& leader);
    void compare(Story& story, const SimSegments& node,
                 const cluster::SealCoordinator& coordinator);
    void learn(Story& story, const SimSegments& node);
    void stored(Story& story, cluster::ReplicaId self, const cluster::StoreBatches& store);
    void said(const cluster::Message& message, const cluster::SegmentKey& key, cluster::Epoch epoch,
              cluster::DiskId disk, std::uint64_t length);

    std::ostream& out_;
    std::map<cluster::SegmentKey, Story> stories_;
    cluster::Index newest_ = 0;
    std::uint64_t inputs_ = 0;
    std::optional<cluster::AppendRequest> request_;  // The input that is being handled.
};

}  // namespace walrus::testing
