// Proposals: commands of this node that somebody waits for.
//
// A proposal may be lost on its way, so it is made again until it is applied here or its time is
// over: a command is answered from memory the second time (cluster/metadata/dedup_table.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "walrus/cluster/member/member.h"
#include "walrus/cluster/metadata/command.h"
#include "walrus/raft/raft.h"

namespace walrus::member {

// All on the loop.
class Proposals {
public:
    // `client` is this run's boot id.
    explicit Proposals(std::uint64_t client) : client_(client) {}

    // Unless `leader_term` is 0, the command is proposed only while this broker leads that term.
    void add(cluster::CommandBody body, std::uint64_t deadline_ms, ProposeCallback done,
             raft::Term leader_term = 0);
    // Nobody waits for it: made once.
    void propose_once(raft::Raft& raft, cluster::CommandBody body);

    // Passes a slice of the due proposals to Raft, in order.  Returns true if the caller should
    // call again in the next event-loop iteration.
    bool make(raft::Raft& raft);
    // Somebody else leads: what was made may be lost.  Returns true if any proposal is open.
    bool make_all_again();
    void applied(const raft::Entry& entry, const cluster::CommandResult& result);
    void tick(std::uint64_t now_ms, const raft::Raft& raft);

    // What was decided since the last call, for the callers to be told.
    std::vector<std::function<void()>> take_decided();

private:
    struct Open {
        Payload command;
        std::uint64_t deadline_ms = 0;
        ProposeCallback done;
        raft::Term leader_term = 0;
        std::uint32_t doublings = 0;  // Of the time before the command is forwarded again.
        bool due = true;
        raft::Proposed made = {};
        std::uint64_t made_tick = 0;
        // The end of the local log when the proposal became overdue, or 0 if it is not overdue.
        raft::Index overdue_at = 0;
    };

    // Returns true if the proposal has to be made again.
    bool check_lost(std::uint64_t sequence, Open& open, const raft::Raft& raft) const;
    void decide(std::map<std::uint64_t, Open>::iterator which,
                Result<cluster::CommandResult> result);

    const std::uint64_t client_;
    std::uint64_t sequence_ = 0;
    std::uint64_t ticks_ = 0;
    std::uint64_t first_due_ = 1;         // No proposal with a lower sequence is due.
    std::uint64_t last_applied_ = 0;      // The highest sequence that was applied.
    std::uint64_t progress_tick_ = 0;     // When last_applied_ last rose.
    std::map<std::uint64_t, Open> open_;  // By sequence.
    std::vector<std::function<void()>> decided_;
};

}  // namespace walrus::member
