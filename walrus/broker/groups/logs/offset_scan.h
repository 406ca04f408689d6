// OffsetScan: reads the committed offsets of all groups on any broker, a slice at a time.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/broker/cancel_scope.h"
#include "walrus/broker/types.h"
#include "walrus/cluster/metadata/types.h"

namespace walrus::broker {

struct MainCore;

struct ScannedOffset {
    std::string group;  // "" is the shared cursor of the text protocol.
    cluster::TopicId partition = 0;
    OffsetCommit commit = {};
};

// Used on the main loop, and owned by a shared_ptr.  `core` must outlive it.  It stops silently
// when it is destroyed.  If this broker's metadata is current at the start, each offset is at least
// as new as the start.
class OffsetScan : public std::enable_shared_from_this<OffsetScan> {
public:
    using Done = std::function<void(std::vector<ScannedOffset>)>;

    OffsetScan(MainCore& core, std::optional<std::string> only_group)
        : core_(core), only_group_(std::move(only_group)) {}

    // Reports the next offsets, in the order of the group ids.  A slice can be empty.  One call may
    // be pending at a time.
    void next(Done done);
    bool is_finished() const;
    // Fails if groups were left out, because their coordinator was unavailable for a while.
    const Status& status() const { return status_; }

private:
    // The metadata, or one coordinator log.
    struct Source {
        std::uint32_t log = 0;  // It is 0 for the metadata.
        std::deque<ScannedOffset> offsets = {};
        // Where the next page begins: a key of the log, or a group and a partition of the metadata.
        std::string position = {};
        cluster::TopicId next_partition = 0;
        bool has_more = true;
    };

    // Waits until no group is on its way from the metadata to a log, and chooses the sources.
    void start(std::uint64_t deadline_ms);
    // Reads a page of each source that has run out.
    void fill();
    void read_metadata(Source& source);
    void read_log(Source& source, std::uint64_t deadline_ms);
    // Counts a source that has been read, and reports the slice after the last one.
    void on_filled();
    void add(Source& source, const std::string& group, cluster::TopicId partition,
             CommittedOffset committed);

    MainCore& core_;
    const std::optional<std::string> only_group_;
    std::vector<Source> sources_;  // It is empty until start() has ended.
    bool reads_logs_ = false;
    std::size_t filling_ = 0;
    Done done_;
    Status status_;
    CancelScope scope_{*this};
};

}  // namespace walrus::broker
