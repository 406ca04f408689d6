#include "walrus/cluster/segments/copy_proof.h"

namespace walrus::cluster {
namespace {

constexpr std::uint32_t kPatienceTicks = 3;

}  // namespace

CopyProof::CopyProof(const Job& job) : job_(job), at_{.chain = chain_start(job.key, job.end)} {}

void CopyProof::read(Output& out) const {
    if (done() || failed_) return;
    const ReadRequest request{
        .key = job_.key, .epoch = job_.epoch, .first = at_.length, .max_bytes = job_.max_bytes};
    out.messages.push_back({job_.self, job_.source.node, request});
}

void CopyProof::tick(Output& out) {
    silent_ticks_ = at_.length == seen_ ? silent_ticks_ + 1 : 0;
    seen_ = at_.length;
    if (silent_ticks_ == kPatienceTicks) failed_ = true;
    if (silent_ticks_ > 0) read(out);
}

void CopyProof::on(NodeId from, const ReadReply& reply, Output& out) {
    const bool ours = from == job_.source.node && reply.key == job_.key &&
                      reply.epoch == job_.epoch && reply.first == at_.length;
    if (!ours || done() || failed_) return;
    failed_ = reply.status != ReadStatus::kOk || reply.prev_chain != at_.chain;
    if (failed_) return;
    const Mark before = at_;
    for (const Batch& batch : reply.batches) {
        if (at_.length >= job_.end.length) break;
        at_ = mark_after(at_, batch);
    }
    failed_ = at_ == before || (at_.length >= job_.end.length && !done());
    read(out);
}

}  // namespace walrus::cluster
