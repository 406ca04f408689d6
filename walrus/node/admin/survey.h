// Survey: reads the cluster's partitions or committed offsets for an admin page, a slice at a time.
//
// Each row has the end of its partition as the leader reports it (broker/partition/end_reader.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "walrus/broker/groups/logs/offset_scan.h"
#include "walrus/broker/partition/end_reader.h"
#include "walrus/node/admin/admin_source.h"

namespace walrus::node {

struct PartitionRow {
    std::string topic;
    broker::PartitionInfo info = {};
    std::optional<broker::PartitionEnd> end = {};  // It is empty if the end is unknown.
};

struct OffsetRow {
    std::string group;
    broker::OffsetCommit commit = {};  // The client's metadata is omitted.
    std::optional<broker::PartitionEnd> end = {};
};

// The caller keeps the survey alive until `done` has run.
class Survey {
public:
    using Done = std::function<void()>;

    explicit Survey(const AdminSource& source) : broker_(*source.broker) {}

    // --- on the event loop ---
    // Reads the next partitions, in the order of topic and index.  After the last slice, the next
    // call starts again with the first topic.
    void read_partitions(const Done& done);
    // Reads the next offsets of one group or of all groups, in the order of the group ids.  Reads
    // nothing unless is_current() is true.
    void read_offsets(const std::optional<std::string>& only_group, const Done& done);

    // --- then, on any thread ---
    std::vector<PartitionRow> take_partitions() { return std::move(partitions_); }
    // Within a slice, a group's offsets are in the order of topic and partition.
    std::vector<OffsetRow> take_offsets();
    bool has_next_slice() const { return has_next_slice_; }
    // Returns false if the controller did not confirm that this broker's metadata is up to date.
    // All ends are then unknown.
    bool is_current() const { return ends_ != nullptr; }
    // Fails if the offsets of some groups are missing, because their coordinator is unavailable.
    const Status& offsets_status() const { return offsets_status_; }
    std::size_t held_bytes() const { return topic_bytes_; }

private:
    // Opens the EndReader, unless an earlier slice has tried that.
    void open(const Done& done);
    void slice_partitions();
    // Sets the `end` of each row.
    template <class Row>
    void add_ends(std::vector<Row>& rows, const Done& done);

    broker::Broker& broker_;
    bool is_open_ = false;
    std::shared_ptr<broker::EndReader> ends_;
    bool has_next_slice_ = false;

    std::vector<PartitionRow> partitions_;
    std::vector<std::string> topics_;
    std::size_t topic_bytes_ = 0;
    std::size_t next_topic_ = 0;
    std::int32_t next_partition_ = 0;

    std::vector<OffsetRow> offsets_;
    std::shared_ptr<broker::OffsetScan> scan_;
    Status offsets_status_;
};

}  // namespace walrus::node
