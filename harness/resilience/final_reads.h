// Reads what the system holds after the load has stopped, and writes it to the history.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "harness/driver/streams.h"
#include "harness/resilience/final_crash.h"

namespace walrus::harness {

// Used by the thread that opened the system.  The arguments must outlive it.
class FinalReads {
public:
    FinalReads(const EndingContext& context, const HistoryHeader& header)
        : context_(context), header_(header), extents_(header.topics) {}

    // Reads every partition through every node.  A read that ends before the partition's
    // acknowledged end is repeated for a while.  The other methods compare with these reads.
    void read_all(const std::vector<std::uint64_t>& acknowledged_ends);
    // Returns one past the last offset that read_all() found in the partition.
    std::uint64_t end_offset(std::uint32_t partition) const { return extents_[partition].end; }
    bool is_readable() const;

    struct ReadBack {
        bool is_readable = false;
        bool is_complete = false;  // No partition has fewer records than in read_all().
    };
    // Reads every partition after the final crash.  With a group, reads that group's output
    // instead.
    ReadBack read_back(std::optional<std::uint32_t> group = {});
    // Reads the committed offsets of the consumer groups, and their outputs if they have any.
    void read_groups(const TopicSet& topics);

private:
    // The node that a read asks.  Without a number, the client chooses the node.
    struct Source {
        std::string name = {};
        std::optional<std::uint32_t> node = {};
        bool is_down = false;  // No node is running.
    };
    struct Extent {
        bool reached_end = false;
        std::uint64_t end = 0;
        std::uint64_t records = 0;

        auto operator<=>(const Extent&) const = default;
    };

    std::vector<Source> sources() const;
    Result<std::unique_ptr<Reader>> open_reader(std::uint32_t partition,
                                                const Source& source) const;
    // Reads the whole partition that `poll` names into it.
    Extent read(const Source& source, PollOp& poll) const;
    // Repeats a read until it has caught up with read_all(), or until the time for that has passed.
    Extent read_until_recovered(const PollOp& blank, const std::vector<Source>& all,
                                std::uint64_t begin_ns) const;

    const EndingContext context_;
    const HistoryHeader& header_;
    std::vector<Extent> extents_;  // The longest read of each partition in read_all().
};

}  // namespace walrus::harness
