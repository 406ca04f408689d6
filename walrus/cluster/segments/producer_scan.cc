#include "walrus/cluster/segments/producer_scan.h"

#include <utility>

#include "walrus/base/bytes.h"

namespace walrus::cluster {

void ProducerScan::read(Output& out) const {
    constexpr std::uint64_t kReadBytes = std::uint64_t{1} << 20;
    if (done() || failed_) return;
    out.messages.push_back(
        {self_, self_, ReadRequest{.key = key_, .first = position_, .max_bytes = kReadBytes}});
}

void ProducerScan::on(NodeId from, const ReadReply& reply, Output& out) {
    if (from != self_ || reply.key != key_ || reply.first != position_ || done()) return;
    failed_ = failed_ || reply.status != ReadStatus::kOk || reply.batches.empty();
    for (const Batch& batch : reply.batches) {
        if (failed_ || done()) break;
        if (position_ == 0 && batch.preamble.size() > 0) {
            auto earlier = ProducerTable::decode(as_bytes(batch.preamble.text()));
            failed_ = !earlier;
            if (earlier) producers_ = *std::move(earlier);
        }
        producers_.record(batch.producer, batch.records, base_ + position_);
        position_ += batch.records;
        failed_ = failed_ || position_ > length_;
    }
    read(out);
}

}  // namespace walrus::cluster
