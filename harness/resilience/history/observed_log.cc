#include "harness/resilience/history/observed_log.h"

namespace walrus::harness::observed {

void TopicLog::note_read_back(const PollOp& poll, const History& history) {
    read_back_ns = poll.end_ns;
    if (history.header.rules < 5) return;
    for (const PollOp& before : history.polls) {
        if (!before.final_read || !before.reached_end || before.topic != poll.topic ||
            before.node != poll.node)
            continue;
        if (!ids_before_crash) ids_before_crash.emplace();
        for (const auto& [offset, id] : contents_of(before)) ids_before_crash->insert(id);
    }
}

}  // namespace walrus::harness::observed
