#include "harness/resilience/history/share_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

namespace walrus::harness {
namespace {

class ShareGroupChecker {
public:
    ShareGroupChecker(const History& history, std::uint32_t group, HistoryVerdict& verdict)
        : history_(history), group_(group), verdict_(verdict) {
        for (const FaultRecord& fault : history.faults)
            first_fault_ns_ = std::min(first_fault_ns_, fault.begun_ns);
    }

    ShareFigures run() {
        for (const AcceptOp& accept : history_.accepts)
            if (accept.group == group_) take_accept(accept);
        for (const PollOp& poll : history_.polls)
            if (poll.group == group_) take_poll(poll);
        find_final_log();
        for (const auto& [place, record] : records_) {
            check_redelivery(place, record);
            check_end(place, record);
        }
        return figures_;
    }

private:
    static constexpr std::uint64_t kNoTime = std::numeric_limits<std::uint64_t>::max();

    using Place = std::pair<std::uint32_t, std::uint64_t>;  // The partition and the offset.

    struct Record {
        std::uint64_t deliveries = 0;
        std::uint64_t last_poll_ns = 0;  // The latest start of a poll that returned the record.
        std::uint64_t deliveries_before_fault = 0;
        // The broker also counts the deliveries that never reached a member.
        std::uint64_t count_before_fault = 0;
        std::uint64_t confirmed_ns = kNoTime;  // The first confirmation of an ACCEPT.
        bool has_unknown_accept = false;
        bool has_reached_limit = false;
        // The position in History::appends, if the record is acknowledged and in the final log.
        std::optional<std::size_t> append = {};
    };

    void take_accept(const AcceptOp& accept) {
        const auto& [partition, offset, delivery_count, outcome] = accept.acceptance;
        Record& record = records_[{partition, static_cast<std::uint64_t>(offset)}];
        if (outcome == AcceptOutcome::kConfirmed)
            record.confirmed_ns = std::min(record.confirmed_ns, accept.at_ns);
        if (outcome == AcceptOutcome::kUnknown) record.has_unknown_accept = true;
        if (delivery_count >= history_.header.delivery_limit) record.has_reached_limit = true;
        if (accept.at_ns < first_fault_ns_) {
            record.count_before_fault =
                std::max<std::uint64_t>(record.count_before_fault, delivery_count);
        }
    }

    void take_poll(const PollOp& poll) {
        const auto deliver = [&](std::uint64_t offset) {
            Record& record = records_[{poll.topic, offset}];
            ++(record.deliveries++ == 0 ? figures_.received : figures_.redelivered);
            record.last_poll_ns = std::max(record.last_poll_ns, poll.begin_ns);
            if (poll.end_ns < first_fault_ns_) ++record.deliveries_before_fault;
        };
        for (const RecordRun& run : poll.runs)
            for (std::uint64_t i = 0; i < run.count; ++i) deliver(run.offset + i);
        for (const std::uint64_t offset : poll.damaged) deliver(offset);
        for (const std::uint64_t offset : poll.foreign) deliver(offset);
    }

    // Marks the records that the group had to finish.  A record with an unknown outcome is not
    // among them, because it may have been stored after the group had stopped.
    void find_final_log() {
        std::map<std::pair<std::uint32_t, std::uint64_t>, std::size_t> acknowledged;
        for (std::size_t i = 0; i < history_.appends.size(); ++i) {
            const AppendOp& append = history_.appends[i];
            if (append.outcome != Outcome::kAcknowledged) continue;
            for (std::uint64_t n = 0; n < append.records; ++n)
                acknowledged[{append.writer, append.sequence + n}] = i;
        }
        for (const PollOp& poll : history_.polls) {
            if (!poll.final_read || !poll.reached_end) continue;
            for (const RecordRun& run : poll.runs)
                for (std::uint64_t i = 0; i < run.count; ++i) {
                    const auto found = acknowledged.find({run.writer, run.sequence + i});
                    if (found == acknowledged.end()) continue;
                    records_[{poll.topic, run.offset + i}].append = found->second;
                }
        }
    }

    void check_redelivery(const Place& place, const Record& record) {
        if (record.last_poll_ns > record.confirmed_ns) {
            note(AnomalyKind::kRedelivery, place, record,
                 "was delivered again after its ACCEPT was confirmed");
        } else if (std::max(record.deliveries_before_fault, record.count_before_fault) > 1) {
            note(AnomalyKind::kRedelivery, place, record, "was delivered again without a fault");
        }
    }

    // Counts how the record ended, and checks that it was finished if it had to be.
    void check_end(const Place& place, const Record& record) {
        const bool may_be_finished = record.has_unknown_accept || record.has_reached_limit;
        if (record.confirmed_ns != kNoTime) {
            ++figures_.confirmed;
        } else if (may_be_finished && is_reported_finished(place)) {
            ++(record.has_unknown_accept ? figures_.unconfirmed : figures_.archived);
        } else if (!record.append || !history_.complete) {
            return;  // An incomplete history may lack the very poll or ACCEPT.
        } else if (record.deliveries == 0) {
            note(AnomalyKind::kUnseen, place, record, "was never delivered");
        } else {
            note(AnomalyKind::kUnfinished, place, record,
                 may_be_finished ? "has no confirmed ACCEPT, and the group still has a lag there"
                                 : "was not delivered again after its ACCEPT had failed");
        }
    }

    bool is_reported_finished(const Place& place) const {
        return std::ranges::any_of(history_.share_progress, [&](const ShareProgressOp& report) {
            const ShareProgress& progress = report.partitions[place.first];
            return report.group == group_ &&
                   (progress.lag == 0 || std::cmp_less(place.second, progress.start_offset));
        });
    }

    void note(AnomalyKind kind, const Place& place, const Record& record, std::string_view what) {
        verdict_.note(kind, 1,
                      fmt::format("share group {}: offset {} of {} {}", group_, place.second,
                                  partition_name(history_.header, place.first), what));
        if (!record.append) return;
        RecordFate& fate = verdict_.fates[*record.append];
        fate = std::max(fate, RecordFate::kAnomalous);
    }

    const History& history_;
    const std::uint32_t group_;
    HistoryVerdict& verdict_;
    std::uint64_t first_fault_ns_ = kNoTime;
    std::map<Place, Record> records_;
    ShareFigures figures_;
};

}  // namespace

void check_share_groups(const History& history, HistoryVerdict& verdict) {
    for (std::uint32_t group = 0; group < history.header.groups; ++group)
        verdict.share_groups.push_back(ShareGroupChecker(history, group, verdict).run());
}

}  // namespace walrus::harness
