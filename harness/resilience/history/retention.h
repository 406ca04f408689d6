// RetentionEvidence: what a history proves about records that retention may have deleted.
//
// The final reads cannot find an expired record.  Such a record is judged by the reads that took
// place while the brokers still had to keep it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "harness/resilience/history/history.h"

namespace walrus::harness {

// A broker may delete a record so much earlier than its retention says.  The broker goes by the
// wall clock, and the history by the monotonic clock.
inline constexpr std::uint64_t kRetentionSlackNs = 1'000'000'000;

// In a history without retention, no record may be expired.
class RetentionEvidence {
public:
    explicit RetentionEvidence(const History& history);

    // Returns true if the brokers may have deleted the records of the append by `at_ns`.
    bool may_be_expired(const AppendOp& append, std::uint64_t at_ns) const;
    // Returns true if the records may have been deleted before any final read of their partition
    // had reached its end.
    bool may_be_expired_at_end(const AppendOp& append) const;
    // Returns true if a read returned an offset after `offset` before the append could expire.
    // With `group`, only the polls of that consumer group count.
    bool was_passed_in_time(const AppendOp& append, std::uint64_t offset,
                            std::optional<std::uint32_t> group = {}) const;
    // Returns true if an audit returned an offset after `offset`, but not `offset` itself, before
    // the append could expire.
    bool was_missed_by_audit(const AppendOp& append, std::uint64_t offset) const;

private:
    // A read that ended at `at_ns` had returned all offsets below `end`, or passed over them.
    struct Step {
        std::uint64_t at_ns = 0;
        std::uint64_t end = 0;
    };
    struct Audit {
        std::uint64_t end_ns = 0;
        std::vector<std::uint64_t> offsets = {};  // Ascending, and never empty.
    };
    // A partition and a consumer group.  Without a group, it stands for all readers together.
    using ReaderKey = std::pair<std::uint32_t, std::optional<std::uint32_t>>;

    // Adds how far the poll got to the steps of its readers.
    void add_step(const PollOp& poll);
    // Keeps the offsets that the audit returned.
    void add_audit(const PollOp& poll);

    std::uint64_t retention_ns_;
    std::vector<std::optional<std::uint64_t>> final_read_ns_;  // By partition.
    std::map<ReaderKey, std::vector<Step>> steps_;  // Both fields of the steps are ascending.
    std::vector<std::vector<Audit>> audits_;        // By partition.
};

}  // namespace walrus::harness
