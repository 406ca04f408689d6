// GroupDeliveries: which records each consumer group of a history received, and when.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "harness/resilience/history/history.h"

namespace walrus::harness {

struct GroupFigures {
    std::uint64_t received = 0;     // Distinct records.
    std::uint64_t redelivered = 0;  // Deliveries of records that the group had already received.
    std::uint64_t assignments = 0;  // Each rebalance gives one to each member.
    // How often a member took over a partition from which the group had already received records.
    // The member then starts at the committed offset.
    std::uint64_t handovers = 0;
};

// A group has at-least-once delivery.  After a rebalance, a member may receive records again, but
// it must not start after a record that no member has received.
class GroupDeliveries {
public:
    // A member received `offset` although it had already passed it in the same assignment.
    struct Rewind {
        const PollOp* poll = nullptr;
        std::uint64_t offset = 0;
    };
    struct Missed {
        std::vector<std::uint64_t> skipped = {};  // The group received a later record first.
        std::vector<std::uint64_t> unseen = {};   // The group never got as far as these.
    };

    // `history` must outlive this object.
    explicit GroupDeliveries(const History& history);

    // Returns those of the ascending `offsets` of a partition that the group missed.
    Missed missed(std::uint32_t group, std::uint32_t partition,
                  const std::vector<std::uint64_t>& offsets) const;
    const std::vector<Rewind>& rewinds() const { return rewinds_; }
    const std::vector<GroupFigures>& figures() const { return figures_; }

private:
    // The earliest start and the earliest end of the polls that returned a record.
    struct Delivery {
        std::uint64_t begin_ns = 0;
        std::uint64_t end_ns = 0;
    };

    // Records that `poll` returned the record at `offset`.
    void deliver(const PollOp& poll, std::uint64_t offset);

    // The key is the group and the partition.  The inner key is the offset.
    std::map<std::pair<std::uint32_t, std::uint32_t>, std::map<std::uint64_t, Delivery>> delivered_;
    std::vector<Rewind> rewinds_;
    std::vector<GroupFigures> figures_;
};

}  // namespace walrus::harness
