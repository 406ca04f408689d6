#include "walrus/cluster/segments/sealing/tail_copier.h"

#include <algorithm>

#include "walrus/base/coverage_mark.h"
#include "walrus/cluster/segments/message_fields.h"

namespace walrus::cluster {

void TailCopier::start(Output& out) {
    if (done() || failed()) return;
    step_ = Step::kProbing;
    // Without batches, at the end: the answer is a gap, or the proof that the target has it all.
    const AppendRequest probe{.key = job_.key,
                              .epoch = job_.epoch,
                              .first = job_.end.length,
                              .prev_chain = job_.end.chain,
                              .recovery = true};
    out.messages.push_back({job_.self, job_.target.node, probe});
}

bool TailCopier::tick(std::uint32_t ticks, Output& out) {
    if (step_ == Step::kProbing && probes_.tick(1, kMaxBackoff / 2)) start(out);
    if (step_ != Step::kReading && step_ != Step::kAppending) return false;
    waited_ticks_ += ticks;
    if (waited_ticks_ < job_.timeout_ticks * backoff_) return false;
    // The backoff is never reset: on a slow path, every later piece would be sent twice as well.
    backoff_ = std::min(2 * backoff_, kMaxBackoff);
    ++timeouts_;
    // Paced copies have a common limit on the bytes in flight.  The copies of a failover have none,
    // so their pieces can wait for a link much longer than the timeout.
    if (step_ == Step::kReading && !job_.is_paced) {
        waited_ticks_ = 0;
        const ReadRequest probe{.key = job_.key, .epoch = job_.epoch, .first = source_probe()};
        out.messages.push_back({job_.self, job_.source.node, probe});
        return false;
    }
    start(out);
    return true;
}

// The reply repeats the position, and the codec rejects one from kMaxPosition on.
std::uint64_t TailCopier::source_probe() const {
    return kMaxPosition / 2 + reads_;
}

void TailCopier::append_state(std::string& out) const {
    wire::Writer writer(out);
    writer(job_.target, position_, static_cast<std::uint8_t>(step_));
}

void TailCopier::continue_at(std::uint64_t position, Output& out) {
    position_ = position;
    step_ = Step::kPaused;
    if (!job_.is_paced) read_piece(job_.max_bytes, out);
}

void TailCopier::read_piece(std::uint64_t max_bytes, Output& out) {
    reached<"a failover copies the tail of a segment">();
    step_ = Step::kReading;
    ++reads_;
    probes_.reset();
    waited_ticks_ = 0;
    const ReadRequest request{
        .key = job_.key, .epoch = job_.epoch, .first = position_, .max_bytes = max_bytes};
    out.messages.push_back({job_.self, job_.source.node, request});
}

void TailCopier::on(NodeId from, const AppendReply& reply, Output& out) {
    const bool ours = from == job_.target.node && reply.disk == job_.target.disk &&
                      reply.epoch == job_.epoch && !done() && !failed();
    if (!ours) return;
    switch (reply.status) {
        case AppendStatus::kFenced:
        case AppendStatus::kSealed:
        case AppendStatus::kCorrupt:
        case AppendStatus::kFailed: step_ = Step::kFailed; return;
        case AppendStatus::kUnknown: return;
        case AppendStatus::kGap:
            if (step_ == Step::kProbing || reply.length > position_) continue_at(reply.length, out);
            return;
        case AppendStatus::kOk: break;
    }
    if (reply.verified_length == job_.end.length && reply.durable_length >= job_.end.length) {
        step_ = Step::kDone;
        return;
    }
    // The answer to an older probe, or to one that proves nothing: ticks ask again.
    if (step_ == Step::kProbing) return;
    if (reply.durable_length >= job_.end.length) return start(out);
    // A piece that came twice is answered before it is durable.  Behind the last one there is
    // nothing to read, and the source's refusal would end the job.
    if (reply.length <= position_ || reply.length >= job_.end.length) return;
    continue_at(reply.length, out);
}

void TailCopier::on(NodeId from, const ReadReply& reply, Output& out) {
    if (step_ == Step::kReading && from == job_.source.node && reply.first == source_probe())
        return start(out);
    // A paused copier takes the late response to a request that has timed out.
    const bool ours = from == job_.source.node && reply.epoch == job_.epoch &&
                      reply.first == position_ &&
                      (step_ == Step::kReading || step_ == Step::kPaused);
    // A source that does not know its replica yet is asked again after the timeout.
    if (!ours || reply.status == ReadStatus::kUnknown) return;
    AppendRequest request{.key = job_.key,
                          .epoch = job_.epoch,
                          .first = reply.first,
                          .prev_chain = reply.prev_chain,
                          .recovery = true,
                          .batches = {}};
    std::uint64_t length = reply.first;
    for (const Batch& batch : reply.batches) {
        length += batch.records;
        if (length > job_.end.length) break;
        request.batches.push_back(batch);
    }
    // Without a batch, the source's boundaries are not those of the end.
    if (reply.status != ReadStatus::kOk || request.batches.empty()) {
        step_ = Step::kFailed;
        return;
    }
    step_ = Step::kAppending;
    waited_ticks_ = 0;
    timeouts_ = 0;
    out.messages.push_back({job_.self, job_.target.node, std::move(request)});
}

}  // namespace walrus::cluster
