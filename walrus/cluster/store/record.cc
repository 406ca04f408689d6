#include "walrus/cluster/store/record.h"

#include <utility>

#include "walrus/records/batch_fields.h"

namespace walrus::replica_store {
namespace {

// Up to kAdopted in the order of Record's alternatives.
enum Kind : std::uint8_t { kIdentity = 1, kPromise, kBatch, kCut, kRemoved, kAdopted, kSummed };

// Of the kinds that are no batch.
template <class Io>
void body(Io& io, wire::Like<Io, Record>& record) {
    if (auto* v = std::get_if<Identity>(&record)) io(v->cluster, v->node, v->disk);
    if (auto* v = std::get_if<cluster::PromiseEpoch>(&record)) io(v->epoch);
    if (auto* v = std::get_if<cluster::CutTo>(&record)) io(v->end);
    if (auto* v = std::get_if<AdoptedStretch>(&record))
        io(v->log, v->topic, v->first, v->kept, v->end, v->producers, v->index);
}

BatchView take_view(Fields& from, std::uint8_t kind) {
    BatchView view{.is_summed = kind == kSummed};
    view.before.length = from.take<std::uint64_t>();
    view.before.bytes = from.take<std::uint64_t>();
    view.before.chain.value = from.take<std::uint64_t>();
    view.records = from.take<std::uint32_t>();
    view.producer.id = from.take<std::uint64_t>();
    view.producer.epoch = from.take<std::uint16_t>();
    view.producer.first_sequence = from.take<std::uint32_t>();
    const auto preamble_size = from.take<std::uint32_t>();
    view.preamble = as_text(from.take_bytes(preamble_size));
    view.data = as_text(from.take_rest());
    return view;
}

Error unknown_record() {
    return {Errc::kCorruption, "replica store: a record has an unknown kind or version"};
}

StoredBatch copy_of(const BatchView& view) {
    return {.before = view.before,
            .batch = {.records = view.records,
                      .producer = view.producer,
                      .preamble = Payload(std::string(view.preamble)),
                      .data = Payload(std::string(view.data)),
                      .is_summed = view.is_summed}};
}

}  // namespace

void append_batch_head(std::string& out, const cluster::Mark& before, const cluster::Batch& batch) {
    const std::size_t size = out.size();
    out.resize(size + kBatchHeaderBytes);
    auto* at = reinterpret_cast<std::byte*>(out.data() + size);
    const auto put = [&at](auto value) {
        store_le(at, value);
        at += sizeof value;
    };
    put(batch.is_summed ? std::uint8_t{kSummed} : std::uint8_t{kBatch});
    put(before.length);
    put(before.bytes);
    put(before.chain.value);
    put(batch.records);
    put(batch.producer.id);
    put(batch.producer.epoch);
    put(batch.producer.first_sequence);
    put(static_cast<std::uint32_t>(batch.preamble.size()));
    out.append(batch.preamble.text());
}

std::string encode(const Record& record) {
    std::string out;
    if (const auto* stored = std::get_if<StoredBatch>(&record)) {
        append_batch_head(out, stored->before, stored->batch);
        return out.append(stored->batch.data.text());
    }
    wire::Writer writer(out);
    writer(static_cast<std::uint8_t>(record.index() + 1));
    if (std::holds_alternative<Identity>(record)) writer(kFormatVersion);
    body(writer, record);
    return out;
}

Result<Record> decode(Bytes bytes) {
    Fields from(bytes);
    Record record;
    bool known = true;
    const auto kind = from.take<std::uint8_t>();
    switch (kind) {
        case kIdentity: known = from.take<std::uint8_t>() == kFormatVersion; break;
        case kPromise: record = cluster::PromiseEpoch{}; break;
        case kBatch:
        case kSummed:
            record = copy_of(take_view(from, kind));
            known = std::get<StoredBatch>(record).batch.records > 0;
            break;
        case kCut: record = cluster::CutTo{}; break;
        case kRemoved: record = cluster::RemoveCopy{}; break;
        case kAdopted: record = AdoptedStretch{}; break;
        default: known = false;
    }
    wire::Reader reader(from.take_rest());
    body(reader, record);
    if (!known || !from.ok() || !reader.done()) return unknown_record();
    return record;
}

Result<std::optional<BatchView>> view_batch(Bytes bytes) {
    Fields from(bytes);
    const auto kind = from.take<std::uint8_t>();
    if (kind != kBatch && kind != kSummed) {
        const Result<Record> other = decode(bytes);
        if (!other) return other.error();
        return std::optional<BatchView>();
    }
    const BatchView view = take_view(from, kind);
    if (view.records == 0 || !from.done()) return unknown_record();
    return std::optional(view);
}

}  // namespace walrus::replica_store
