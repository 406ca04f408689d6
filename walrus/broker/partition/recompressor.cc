#include "walrus/broker/partition/recompressor.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/broker/partition/partition.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {

void Recompressor::recompress(const cluster::Topic& found, const RecordRules& rules,
                              PendingAppend&& append) {
    if (std::exchange(is_running_, true)) return appender_.hold_back(std::move(append));
    // The callback owns the bytes, so that they are released on this loop.
    const Payload source = append.batch.data;
    auto work = [bytes = as_bytes(source.text()), target = *rules.compression,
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
    auto done = [self = appender_.kept(this), source,
                 number = append.number](Result<std::string>&& batch) {
        self->on_recompressed(number, std::move(batch));
    };
    appender_.hold_back(std::move(append));
    core_.compressions.run(work, std::move(done));
}

void Recompressor::on_recompressed(std::uint64_t number, Result<std::string> batch) {
    is_running_ = false;
    PendingAppends& all = appender_.held();
    const auto held = all.find(number);
    if (held != all.end() && batch) {
        PendingAppend& append = held->second;
        core_.room.add(batch->size());
        core_.room.remove(append.batch.data.size());
        append.batch.data = Payload(*std::move(batch));
        append.deadline_ms = core_.loop.now_ms() + core_.options.patience_ms;
    } else if (held != all.end() && !held->second.is_from_client) {
        // A broker has sized this batch, for example of dead letters, and would only repeat it.
        held->second.keeps_codec = true;
    } else if (held != all.end()) {
        PendingAppends rejected;
        rejected.insert(all.extract(held));
        appender_.refuse(rejected, batch.error());
    }
    appender_.release();
}

}  // namespace walrus::broker
