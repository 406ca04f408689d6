#include "harness/resilience/history/output_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace walrus::harness {
namespace {

// The offsets at which a read returned each record, by its writer and sequence.
using RecordOffsets = std::map<std::pair<std::uint32_t, std::uint64_t>, std::vector<std::uint64_t>>;

RecordOffsets record_offsets(const PollOp& read) {
    RecordOffsets offsets;
    for (const RecordRun& run : read.runs) {
        for (std::uint64_t i = 0; i < run.count; ++i)
            offsets[{run.writer, run.sequence + i}].push_back(run.offset + i);
    }
    return offsets;
}

void check_output_contents(const PollOp& output, const std::string& place,
                           HistoryVerdict& verdict) {
    for (const auto& [kind, offsets] : {std::pair{AnomalyKind::kCorrupt, &output.damaged},
                                        {AnomalyKind::kPhantom, &output.foreign},
                                        {AnomalyKind::kWrongKey, &output.wrong_keys},
                                        {AnomalyKind::kWrongHeader, &output.wrong_headers},
                                        {AnomalyKind::kWrongTimestamp, &output.wrong_timestamps}}) {
        for (const std::uint64_t offset : *offsets)
            verdict.note(kind, 1, fmt::format("offset {} of the output for {}", offset, place));
    }
}

void compare_output(const PollOp& input, const PollOp& output, std::int64_t committed,
                    const std::string& place, HistoryVerdict& verdict) {
    RecordOffsets outputs = record_offsets(output);
    for (const auto& [record, offsets] : record_offsets(input)) {
        const std::size_t count = outputs[record].size();
        const std::uint64_t offset = offsets.front();
        const bool is_committed = static_cast<std::int64_t>(offset) < committed;
        const auto note = [&](AnomalyKind kind, std::uint64_t number) {
            verdict.note(
                kind, number,
                fmt::format("offset {} of {} has {} output(s), and group {} is at offset {}",
                            offset, place, count, *output.group, committed));
        };
        if (count > offsets.size()) {
            note(AnomalyKind::kDuplicateOutput, count - offsets.size());
        } else if (count == 0 && is_committed) {
            note(AnomalyKind::kLostOutput, 1);
        } else if (count > 0 && !is_committed) {
            note(AnomalyKind::kHalfTransaction, 1);
        } else if (count > 0) {
            ++verdict.processed_once;
        } else {
            ++verdict.unprocessed;
        }
    }
}

}  // namespace

void check_outputs(const History& history, HistoryVerdict& verdict) {
    std::map<std::uint32_t, const PollOp*> inputs;
    for (const PollOp& poll : history.polls) {
        if (poll.final_read && poll.reached_end) inputs[poll.topic] = &poll;
    }
    for (const PollOp& output : history.outputs) {
        const auto stored =
            std::ranges::find(history.stored_offsets, *output.group, &StoredOffsets::group);
        if (!output.reached_end || !inputs.contains(output.topic) ||
            stored == history.stored_offsets.end())
            continue;
        const std::string place = partition_name(history.header, output.topic);
        check_output_contents(output, place, verdict);
        compare_output(*inputs[output.topic], output, stored->offsets[output.topic], place,
                       verdict);
    }
}

}  // namespace walrus::harness
