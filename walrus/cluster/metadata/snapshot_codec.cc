#include "walrus/cluster/metadata/snapshot_codec.h"

#include "walrus/cluster/metadata/apply/apply.h"
#include "walrus/cluster/metadata/metadata_fields.h"
#include "walrus/cluster/metadata/note_budget.h"
#include "walrus/cluster/metadata/racks.h"
#include "walrus/cluster/metadata/sliced_encoder.h"
#include "walrus/cluster/metadata/stream_decoder.h"

namespace walrus::cluster {

template <class Io>
void fields(Io& io, Like<Io, DedupTable::Entry>& v) {
    io(v.id, v.result);
}

// The table is its entries in order; the index by id follows from them.
template <class Io>
void fields(Io& io, Like<Io, DedupTable>& v) {
    if constexpr (Io::kReading) {
        std::vector<DedupTable::Entry> entries;
        io(entries);
        if (entries.size() > DedupTable::kCapacity) io.fail();
        for (const DedupTable::Entry& entry : entries) {
            if (io.ok() && !v.remember(entry.id, entry.result)) io.fail();
        }
    } else {
        std::vector<DedupTable::Entry> entries;
        entries.reserve(v.entries().size());
        for (const auto& [index, entry] : v.entries()) entries.push_back(entry);
        io(entries);
    }
}

template <class Io>
void fields(Io& io, Like<Io, ClusterData>& v) {
    io(v.applied_index, v.history_hash, v.next_topic, v.next_producer);
    io(v.nodes, v.topics, v.producers, v.dedup);
    if (io.version() >= 3) io(v.notes);
    if (io.version() >= 6) io(v.remote_logs, v.objects);
    if (io.version() >= 7) io(v.topic_records);
    if (io.version() >= 8) io(v.topic_restores);
}

namespace {

// Returns the format version in which both encoders write `data`.
std::uint8_t version_to_write(const ClusterData& data) {
    const ClusterVersion version = version_state(data).current;
    if (version >= kClusterVersion9) return kSnapshotVersion9;
    if (version >= kClusterVersion8) return kBackupSnapshotVersion;
    if (version >= kClusterVersion7) return kTopicSnapshotVersion;
    if (version >= kClusterVersion6) return kRemoteSnapshotVersion;
    return version >= kClusterVersion3 ? kExtendedSnapshotVersion : kSnapshotVersion;
}

Result<ClusterData> decode_stored_fields(const SnapshotSource& source) {
    StreamDecoder io(source);
    if (io.version() < 1 || io.version() > kSnapshotVersion9) io.fail();
    ClusterData data;
    fields(io, data);
    if (io.finish()) return data;
    return io.read_error().value_or(Error{Errc::kCorruption, "cluster codec: malformed snapshot"});
}

}  // namespace

std::string encode(const ClusterData& data) {
    return wire::encode(version_to_write(data), data);
}

SnapshotEncoder::SnapshotEncoder(const ClusterData& data)
    : rest_(std::make_unique<sliced::CapturedValue>()) {
    sliced::Capture io(rest_->first_bytes, rest_->parts, version_to_write(data));
    io(io.version());
    fields(io, data);
}

SnapshotEncoder::~SnapshotEncoder() = default;

std::string SnapshotEncoder::next_slice(std::size_t max_bytes) {
    sliced::Slice slice{.max_bytes = max_bytes};
    slice.bytes.reserve(max_bytes);
    if (rest_ != nullptr && rest_->encode(slice)) rest_.reset();
    return std::move(slice.bytes);
}

Result<ClusterData> decode_snapshot(Bytes bytes) {
    return decode_snapshot([bytes](std::uint64_t position, std::uint64_t max_bytes) {
        return Result<std::string>(std::string(as_text(bytes).substr(position, max_bytes)));
    });
}

Result<ClusterData> decode_snapshot(const SnapshotSource& source) {
    auto data = decode_stored_fields(source);
    if (!data) return data;
    for (const auto& [id, topic] : data->topics) data->topic_ids.emplace(topic.name, id);
    for (const auto& [id, topic] : data->topics)
        data->group_index.add_partition(topic, data->applied_index);
    for (const auto& [name, note] : data->notes) {
        count_note(*data, name, note.text);
        index_rack(*data, name, note.text);
    }
    for (const auto& [id, object] : data->objects) {
        data->object_totals.size_bytes += object.size_bytes;
        data->object_totals.released += object.released != 0 ? 1 : 0;
    }
    for (const auto& [name, record] : data->topic_records)
        data->reserved_partitions += missing_partitions(record);
    if (const auto fault = fault_of(*data)) {
        return Error{Errc::kCorruption, "cluster snapshot: " + *fault};
    }
    return data;
}

}  // namespace walrus::cluster
