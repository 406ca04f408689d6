// TailCopier: brings one target's copy of a segment up to a known end, from one source.
//
// Pure; used by seal coordinators (holders) and repairers (new copies).  It asks the target where
// it is, reads the next piece from the source, appends it, and ends with the target's own word
// that it holds everything up to the end on the same chain.  Each piece is requested once, unless
// it does not arrive within the timeout.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/base/backoff.h"
#include "walrus/cluster/segments/output.h"

namespace walrus::cluster {

class TailCopier {
public:
    // The timeout doubles each time that it expires, up to this factor.
    static constexpr std::uint32_t kMaxBackoff = 8;

    struct Job {
        NodeId self = kNobody;
        SegmentKey key = {};
        Epoch epoch = {};
        ReplicaId source = {};
        ReplicaId target = {};
        Mark end = {};
        std::uint64_t max_bytes = std::uint64_t{1} << 20;
        std::uint32_t timeout_ticks = 10;  // For reading a piece, and again for storing it.
        // If true, the owner requests each piece with read_piece(), so that it can throttle them.
        bool is_paced = false;
    };

    explicit TailCopier(const Job& job) : job_(job) {}

    // Asks the target where it is.
    void start(Output& out);
    // Lets `ticks` pass.  Returns true if a piece has timed out and is started again.
    bool tick(std::uint32_t ticks, Output& out);
    void on(NodeId from, const AppendReply& reply, Output& out);
    void on(NodeId from, const ReadReply& reply, Output& out);

    // Returns true if a paced copier waits for read_piece().
    bool wants_piece() const { return step_ == Step::kPaused; }
    void read_piece(std::uint64_t max_bytes, Output& out);

    const Job& job() const { return job_; }
    // The target holds [0, end) durably and on the right chain.
    bool done() const { return step_ == Step::kDone; }
    // Target or source cannot do it: another chain, a failed disk, a newer epoch.
    bool failed() const { return step_ == Step::kFailed; }
    // Returns the number of timeouts since a piece last arrived.
    std::uint32_t timeouts() const { return timeouts_; }

    // All of the state as bytes, except for the timers.  For comparing.
    void append_state(std::string& out) const;

private:
    enum class Step : std::uint8_t { kProbing, kPaused, kReading, kAppending, kDone, kFailed };

    // Makes the piece at `position` the next one, and requests it unless the copier is paced.
    void continue_at(std::uint64_t position, Output& out);
    // Returns a position beyond any segment that identifies the current read.  The source rejects a
    // read of it after sending the piece, so a rejection without the piece shows a loss.
    std::uint64_t source_probe() const;

    Job job_;
    Backoff probes_;  // It counts calls of tick().
    std::uint64_t reads_ = 0;
    Step step_ = Step::kProbing;
    std::uint64_t position_ = 0;  // Where the current piece starts.
    std::uint32_t waited_ticks_ = 0;
    std::uint32_t backoff_ = 1;
    std::uint32_t timeouts_ = 0;
};

}  // namespace walrus::cluster
