// The transactional half of one group member in a read-process-write load.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "harness/driver/driver.h"

namespace walrus::harness {

// Copies input records to output partitions, and commits their offsets in the same transaction.
// Used by one thread at a time.
class RecordProcessor final : private Completion {
public:
    struct Plan {
        // Every producer must have the same transactional id, so that it fences its predecessor.
        std::function<Result<std::unique_ptr<Producer>>()> make_producer = {};
        std::uint32_t first_output =
            0;  // The number of the output partition for input partition 0.
    };
    // kAbandon leaves the transaction open and drops the producer, as a crashed application does.
    enum class Ending { kCommit, kAbort, kAbandon };

    explicit RecordProcessor(Plan plan) : plan_(std::move(plan)) {}
    ~RecordProcessor() override { producer_.reset(); }  // The producer may still call done().

    // Discards the collected records.  Replaces a failed producer, which ends its transaction.
    Status reset();
    // Takes the metadata of a new assignment.
    void set_group_metadata(std::string_view metadata) { group_metadata_ = metadata; }
    // Reports a rebalance, after which the records collected so far may belong to another member.
    void note_rebalance() { is_stale_ = !inputs_.empty(); }
    void add(const IncomingRecord& record);
    // Processes the collected records in one transaction, and returns the committed offsets.  After
    // any outcome except a commit, the caller must call reset() and resume at the group's offsets.
    Result<PartitionOffsets> process(Ending ending);

private:
    struct Input {
        std::uint32_t partition = 0;
        std::int64_t offset = 0;
        std::int64_t timestamp_ms = 0;
        std::string key = {};
        std::string value = {};
        std::string stamp = {};
    };

    // Begins a transaction, and sends the outputs and the offsets.
    Status write(PartitionOffsets& offsets);
    // A record that fails makes the commit fail too.
    void done(const Status& /*status*/) override {}

    const Plan plan_;
    std::vector<Input> inputs_;
    std::string group_metadata_;
    bool is_stale_ = false;
    std::unique_ptr<Producer> producer_;
};

}  // namespace walrus::harness
