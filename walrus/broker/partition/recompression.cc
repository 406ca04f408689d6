// The part of PartitionAppender that converts batches to the topic's compression.type.
#include <fmt/format.h>

#include <utility>

#include "walrus/broker/partition/partition_appender.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {

void PartitionAppender::recompress(const cluster::Topic& found, Append&& append) {
    if (std::exchange(is_recompressing_, true)) return hold_back(std::move(append));
    // The callback owns the bytes, so that they are released on this loop.
    const Payload source = append.batch.data;
    auto work = [bytes = as_bytes(source.text()), target = *record_rules_.compression,
                 max_bytes = core_.max_batch_bytes(&found)]() -> Result<std::string> {
        auto batch =
            records::recompressed(*records::RecordBatchView::parse(bytes), target, max_bytes);
        if (batch || batch.error().code != Errc::kTooLarge) return batch;
        return Error{
            Errc::kTooLarge,
            fmt::format("the record batch of {} bytes exceeds max.message.bytes ({}) once it "
                        "is converted to the topic's compression.type; send smaller batches",
                        bytes.size(), max_bytes)};
    };
    auto done = [self = kept(), source, number = append.number](Result<std::string>&& batch) {
        self->on_recompressed(number, std::move(batch));
    };
    hold_back(std::move(append));
    core_.compressions.run(work, std::move(done));
}

void PartitionAppender::on_recompressed(std::uint64_t number, Result<std::string> batch) {
    is_recompressing_ = false;
    const auto held = held_.find(number);
    if (held != held_.end() && batch) {
        Append& append = held->second;
        core_.room.add(batch->size());
        core_.room.remove(append.batch.data.size());
        append.batch.data = Payload(*std::move(batch));
        append.deadline_ms = core_.loop.now_ms() + core_.options.patience_ms;
    } else if (held != held_.end() && !held->second.may_forward) {
        // A broker has sized this batch, for example of dead letters, and would only repeat it.
        held->second.keeps_codec = true;
    } else if (held != held_.end()) {
        Appends rejected;
        rejected.insert(held_.extract(held));
        refuse(rejected, batch.error());
    }
    release();
}

}  // namespace walrus::broker
