#include "walrus/broker/partition/reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "walrus/broker/call_codec.h"
#include "walrus/broker/remote/remote_reader.h"
#include "walrus/cluster/metadata/segment_list.h"
#include "walrus/records/batch_copy.h"
#include "walrus/records/sparse_writer.h"

namespace walrus::broker {
namespace {

// The segment that holds the offset, or the first behind it.
const cluster::Segment* segment_at(const cluster::Topic& topic, Offset offset) {
    const cluster::Segment* found = cluster::segment_containing(topic, offset);
    while (found != nullptr && found->state == cluster::SegmentState::kSealed &&
           offset >= found->base + found->length) {
        const auto next = topic.segments.upper_bound(found->number);
        found = next == topic.segments.end() ? nullptr : &next->second;
        if (found != nullptr) offset = found->base;
    }
    return found;
}

// One read that goes from copy to copy.
struct Journey {
    Core& core;
    Reading reading;
    std::vector<cluster::NodeId> holders = {};  // Not tried yet; the next one is the last.
    Error error = {Errc::kTimeout,
                   "cannot read records: no broker with a replica of the segment is reachable"};
    member::ReadCallback done = {};
};
using JourneyPtr = std::shared_ptr<Journey>;

void try_next(const JourneyPtr& journey);

void read_remote(Core& core, Reading reading, member::ReadCallback done) {
    const Result<RemoteReader*> remote = RemoteReader::of(core);
    remote ? (*remote)->read(std::move(reading), std::move(done)) : done(remote.error());
}

void on_read(const JourneyPtr& journey, Result<Batches> batches) {
    if (batches && !batches->empty()) return journey->done(std::move(batches));
    if (!batches) journey->error = std::move(batches).error();
    try_next(journey);
}

// After LocalReads::enter().
void read_here(const JourneyPtr& journey) {
    Core& core = journey->core;
    if (core.is_closed) {
        core.reads.leave();
        return journey->done(broker_closed());
    }
    const Reading& reading = journey->reading;
    core.member->read(reading.topic, reading.from, reading.max_bytes,
                      [journey](Result<Batches> batches) {
                          journey->core.reads.leave();
                          on_read(journey, std::move(batches));
                      });
}

Result<Batches> read_answer(const Result<std::string>& bytes) {
    if (!bytes) return bytes.error();
    auto answer = decode_read_answer(*bytes);
    if (!answer) return std::move(answer).error();
    if (answer->error) return *std::move(answer->error);
    return std::move(answer->batches);
}

void try_next(const JourneyPtr& journey) {
    Core& core = journey->core;
    if (core.is_closed) return journey->done(broker_closed());
    if (journey->holders.empty()) {
        const cluster::Topic* const topic = core.topic(journey->reading.topic);
        const Offset from = journey->reading.from;
        // Compaction or tiering was faster.
        if (topic != nullptr && (from < topic->compacted.end || topic->is_remote(from)))
            return read_batches(core, journey->reading, journey->done);
        if (topic != nullptr && RemoteReader::has_copy(core, topic->id, from))
            return read_remote(core, journey->reading, journey->done);
        return journey->done(journey->error);
    }
    const cluster::NodeId holder = journey->holders.back();
    journey->holders.pop_back();
    const Reading& reading = journey->reading;
    if (holder != core.self())
        return core.member->call(
            holder, encode_call(ReadCall{reading.topic, reading.from, reading.max_bytes}),
            core.options.call_timeout_ms,
            [journey](const Result<std::string>& bytes) { on_read(journey, read_answer(bytes)); });
    if (core.reads.enter()) return read_here(journey);
    core.reads.wait(reading.reader, [journey] { read_here(journey); });
}

// Returns an empty batch for offsets that an unclean seal gave up, from `from` towards `end`.
Batches lost_offsets(Offset from, Offset end, cluster::SegmentNumber segment) {
    const auto count = static_cast<std::int32_t>(
        std::min<std::uint64_t>(end - from, records::SparseWriter::kMostOffsets));
    return {{.offset = from,
             .records = static_cast<std::uint32_t>(count),
             .segment = segment,
             .data = Payload(records::gap_batch(0, count))}};
}

// Returns true if the bucket has the offset as the partition's current compaction output has it.
bool has_uploaded_output(Core& core, const Reading& reading) {
    const cluster::Topic* const partition = core.topic(reading.topic);
    if (partition == nullptr || core.options.remote == nullptr ||
        !RemoteReader::has_copy(core, reading.topic, reading.from))
        return false;
    const member::LockedNotes main = core.member->lock_notes();
    const cluster::RemoteLog* const log = main.remote_log(reading.topic);
    return log != nullptr && log->compaction_output == partition->compacted.companion;
}

void read_compacted(Core& core, const cluster::Compacted& compacted, Reading reading,
                    member::ReadCallback done) {
    if (reading.from < compacted.base)
        return done(
            Error{Errc::kOutOfRange,
                  fmt::format("cannot read offset {}: it has been deleted", reading.from.value)});
    const Offset from{reading.from - compacted.base};
    const cluster::Topic* const output = core.topic(compacted.companion);
    const cluster::Segment* const segment =
        output == nullptr ? nullptr : cluster::segment_containing(*output, from);
    if (segment != nullptr && from >= segment->base + segment->length && from < segment->end()) {
        // An unclean seal has given up these records, but the bucket may have them.
        if (RemoteReader::has_copy(core, reading.topic, reading.from))
            return read_remote(core, std::move(reading), std::move(done));
        return done(lost_offsets(reading.from, compacted.base + segment->end().value, 0));
    }
    const Reading in_output{compacted.companion, from, reading.max_bytes, reading.reader};
    read_batches(core, in_output,
                 [&core, reading = std::move(reading), base = compacted.base,
                  done = std::move(done)](Result<Batches> batches) {
                     if (!batches && has_uploaded_output(core, reading))
                         return read_remote(core, reading, done);
                     if (!batches) {
                         // The companion was replaced meanwhile: the topic and its offsets are
                         // still there.
                         const Errc code = batches.error().code;
                         const bool went = code == Errc::kNotFound || code == Errc::kOutOfRange;
                         return done(Error{went ? Errc::kBusy : code, batches.error().message});
                     }
                     for (member::ReadBatch& batch : *batches) {
                         batch.offset = base + batch.offset.value;
                         batch.segment = 0;
                     }
                     done(std::move(batches));
                 });
}

}  // namespace

void read_batches(Core& core, Reading reading, member::ReadCallback done) {
    const cluster::Topic* topic = core.topic(reading.topic);
    if (topic == nullptr)
        return done(Error{Errc::kNotFound, "cannot read records: the topic was deleted"});
    if (reading.from < topic->compacted.end)
        return read_compacted(core, topic->compacted, std::move(reading), std::move(done));
    if (topic->is_remote(reading.from) && reading.from >= topic->trimmed)
        return read_remote(core, std::move(reading), std::move(done));
    const cluster::Segment* segment = segment_at(*topic, reading.from);
    if (segment == nullptr)
        return done(Error{
            Errc::kOutOfRange,
            fmt::format("cannot read offset {}: no segment contains it", reading.from.value)});
    // The bucket may have the records that an unclean seal has given up.
    if (reading.from < segment->base && RemoteReader::has_copy(core, topic->id, reading.from))
        return read_remote(core, std::move(reading), std::move(done));
    const bool is_gap_at_end = reading.from < segment->base && segment == &topic->last() &&
                               core.member->readable_end(topic->id) <= segment->base;
    if (is_gap_at_end) return done(lost_offsets(reading.from, segment->base, segment->number));
    reading.from = std::max(reading.from, segment->base);
    auto journey = std::make_shared<Journey>(Journey{core, std::move(reading)});
    journey->done = std::move(done);
    bool is_here = false;
    for (const cluster::ReplicaId& replica : segment->replicas) {
        const cluster::Node* node = core.state().node(replica.node);
        if (replica.node == core.self())
            is_here = true;
        else if (node != nullptr && node->serves())
            journey->holders.push_back(replica.node);
    }
    if (is_here) journey->holders.push_back(core.self());
    // The list is tried from its end.  An incomplete replica may have a record that no other has.
    std::ranges::stable_partition(
        journey->holders, [&](cluster::NodeId id) { return !segment->has_complete_replica(id); });
    try_next(journey);
}

void read_for_consumer(Core& core, Reading reading, member::ReadCallback done) {
    auto on_read = [&core, id = reading.topic, from = reading.from,
                    done = std::move(done)](Result<Batches>&& batches) {
        if (batches || batches.error().code != Errc::kOutOfRange) return done(std::move(batches));
        const cluster::Topic* const partition = core.topic(id);
        const bool is_retained = partition != nullptr && from >= partition->log_start_offset();
        done(Error{is_retained ? Errc::kBusy : Errc::kOutOfRange, batches.error().message});
    };
    read_batches(core, std::move(reading), std::move(on_read));
}

std::int32_t segment_leader_epoch(const cluster::Topic& partition, Offset offset) {
    const Offset retained = std::max(offset, partition.first().base);
    return static_cast<std::int32_t>(
        cluster::segment_containing(partition, retained)->leader_epoch);
}

std::int32_t leader_epoch_of(const cluster::Topic* partition, const member::ReadBatch& batch) {
    if (partition == nullptr) return kNoClientEpoch;
    if (!is_compacted(batch)) {
        const cluster::Segment* const segment = partition->segment(batch.segment);
        return segment == nullptr ? kNoClientEpoch
                                  : static_cast<std::int32_t>(segment->leader_epoch);
    }
    const auto stored = records::RecordBatchView::parse(as_bytes(batch.data.text()));
    if (stored && stored->leader_epoch() >= 0) return stored->leader_epoch();
    // Compaction below cluster version 5 stores no epochs.  Clients only need epochs that never
    // fall, and this one lies between the original epoch and those of all later records.
    return segment_leader_epoch(*partition, Offset{partition->compacted.end.value - 1});
}

}  // namespace walrus::broker
