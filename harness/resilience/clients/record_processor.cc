#include "harness/resilience/clients/record_processor.h"

#include <utility>

namespace walrus::harness {

Status RecordProcessor::reset() {
    inputs_.clear();
    is_stale_ = false;
    if (producer_ != nullptr) return {};
    auto producer = plan_.make_producer();
    if (!producer) return std::move(producer).error();
    producer_ = std::move(*producer);
    return {};
}

void RecordProcessor::add(const IncomingRecord& record) {
    inputs_.push_back({.partition = record.partition,
                       .offset = record.offset,
                       .timestamp_ms = record.timestamp_ms,
                       .key = std::string(as_text(record.key)),
                       .value = std::string(as_text(record.value)),
                       .stamp = std::string(as_text(record.stamp))});
}

Result<PartitionOffsets> RecordProcessor::process(Ending ending) {
    if (is_stale_)
        return Error{Errc::kFenced, "a rebalance began before the records were processed"};
    PartitionOffsets offsets;
    Status status = write(offsets);
    inputs_.clear();
    if (status && ending != Ending::kAbandon)
        status = producer_->end_transaction(ending == Ending::kCommit);
    if (!status || ending == Ending::kAbandon) producer_.reset();
    if (!status) return status.error();
    if (ending != Ending::kCommit) offsets.clear();
    return offsets;
}

Status RecordProcessor::write(PartitionOffsets& offsets) {
    WALRUS_RETURN_IF_ERROR(producer_->begin_transaction());
    for (const Input& input : inputs_) {
        const OutgoingRecord output{.partition = plan_.first_output + input.partition,
                                    .key = as_bytes(input.key),
                                    .value = as_bytes(input.value),
                                    .stamp = as_bytes(input.stamp),
                                    .timestamp_ms = input.timestamp_ms};
        Status sent = producer_->send(output, *this);
        if (!sent && sent.error().code == Errc::kResourceExhausted && producer_->drain())
            sent = producer_->send(output, *this);
        if (!sent) return sent;
        offsets[input.partition] = input.offset + 1;
    }
    WALRUS_RETURN_IF_ERROR(producer_->send_offsets(offsets, group_metadata_));
    // An abort tests the broker only if the outputs have reached it.
    return producer_->drain();
}

}  // namespace walrus::harness
