#include "harness/resilience/history/retention.h"

#include <algorithm>

namespace walrus::harness {

RetentionEvidence::RetentionEvidence(const History& history)
    : retention_ns_(history.header.retention_ns),
      final_read_ns_(history.header.topics),
      audits_(history.header.topics) {
    if (retention_ns_ == 0) return;
    for (const PollOp& poll : history.polls) {
        add_step(poll);
        if (!poll.final_read || !poll.reached_end) continue;
        std::optional<std::uint64_t>& first_ns = final_read_ns_[poll.topic];
        first_ns = std::min(first_ns.value_or(poll.end_ns), poll.end_ns);
    }
    for (const PollOp& poll : history.audits) {
        add_step(poll);
        add_audit(poll);
    }
    for (auto& [reader, steps] : steps_) {
        std::ranges::sort(steps, {}, &Step::at_ns);
        for (std::size_t i = 1; i < steps.size(); ++i) {
            steps[i].end = std::max(steps[i].end, steps[i - 1].end);
        }
    }
}

bool RetentionEvidence::may_be_expired(const AppendOp& append, std::uint64_t at_ns) const {
    // The producer takes the record's timestamp after sent_ns.
    return retention_ns_ > 0 && at_ns + kRetentionSlackNs >= append.sent_ns + retention_ns_;
}

bool RetentionEvidence::may_be_expired_at_end(const AppendOp& append) const {
    const std::optional<std::uint64_t>& read_ns = final_read_ns_[append.topic];
    return read_ns && may_be_expired(append, *read_ns);
}

bool RetentionEvidence::was_passed_in_time(const AppendOp& append, std::uint64_t offset,
                                           std::optional<std::uint32_t> group) const {
    const auto found = steps_.find({append.topic, group});
    if (found == steps_.end()) return false;
    const auto step = std::ranges::upper_bound(found->second, offset + 1, {}, &Step::end);
    return step != found->second.end() && !may_be_expired(append, step->at_ns);
}

bool RetentionEvidence::was_missed_by_audit(const AppendOp& append, std::uint64_t offset) const {
    return std::ranges::any_of(audits_[append.topic], [&](const Audit& audit) {
        return audit.offsets.back() > offset && !may_be_expired(append, audit.end_ns) &&
               !std::ranges::binary_search(audit.offsets, offset);
    });
}

void RetentionEvidence::add_step(const PollOp& poll) {
    Step step{.at_ns = poll.end_ns};
    for (const RecordRun& run : poll.runs) step.end = std::max(step.end, run.offset + run.count);
    if (step.end == 0) return;
    steps_[{poll.topic, std::nullopt}].push_back(step);
    if (poll.group) steps_[{poll.topic, poll.group}].push_back(step);
}

void RetentionEvidence::add_audit(const PollOp& poll) {
    Audit audit{.end_ns = poll.end_ns, .offsets = poll.damaged};
    for (const RecordRun& run : poll.runs) {
        for (std::uint64_t i = 0; i < run.count; ++i) audit.offsets.push_back(run.offset + i);
    }
    if (audit.offsets.empty()) return;
    std::ranges::sort(audit.offsets);
    audits_[poll.topic].push_back(std::move(audit));
}

}  // namespace walrus::harness
