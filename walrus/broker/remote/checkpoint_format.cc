#include "walrus/broker/remote/checkpoint_format.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "walrus/broker/remote/sealed_bytes.h"
#include "walrus/cluster/metadata/topics/partition_names.h"

namespace walrus::broker {

template <class Io>
void fields(Io& io, wire::Like<Io, CheckpointExtent>& v) {
    io(v.extent, v.object_bytes);
}
template <class Io>
void fields(Io& io, wire::Like<Io, CheckpointPartition>& v) {
    io(v.id, v.name, v.config, v.leader_epoch, v.start, v.end, v.extents, v.compacted_end);
    io(v.aborted, v.cursors);
    if (io.version() >= 8) io(v.incomplete_reason);
}
template <class Io>
void fields(Io& io, wire::Like<Io, CheckpointNote>& v) {
    io(v.name, v.text);
}
template <class Io>
void fields(Io& io, wire::Like<Io, CheckpointPart>& v) {
    io(v.size_bytes, v.crc);
}
template <class Io>
void fields(Io& io, wire::Like<Io, IncompletePartition>& v) {
    io(v.name, v.reason);
}
template <class Io>
void fields(Io& io, wire::Like<Io, Manifest>& v) {
    io(v.id, v.wall_ms, v.next_topic, v.next_producer, v.parts, v.entries);
    if (io.version() >= 8)
        io(v.end_index, v.partition_count, v.size_bytes, v.incomplete_count, v.incomplete);
}

std::string describe_incomplete(std::uint64_t count,
                                const std::vector<IncompletePartition>& listed) {
    const std::size_t shown = std::min<std::size_t>(listed.size(), 5);
    std::string text;
    for (const IncompletePartition& each : std::span(listed).first(shown)) {
        const auto name =
            cluster::parse_cluster_topic(each.name).value_or(cluster::PartitionName{each.name});
        text += fmt::format("{}partition {}-{} ({})", text.empty() ? "" : ", ", name.topic,
                            name.partition, each.reason);
    }
    return count > shown ? fmt::format("{} and {} more", text, count - shown) : text;
}

void append_entry(std::string& out, const CheckpointEntry& entry, std::uint8_t version) {
    wire::Writer(out, embedded_version(version))(entry);
}

Result<std::vector<CheckpointEntry>> decode_entries(std::string_view bytes, std::uint8_t version) {
    std::vector<CheckpointEntry> entries;
    wire::Reader reader(as_bytes(bytes), embedded_version(version));
    while (reader.ok() && reader.left() > 0) reader(entries.emplace_back());
    if (!reader.ok()) return Error{Errc::kCorruption, "an entry is malformed"};
    return entries;
}

std::string encode(const Manifest& manifest) {
    return seal_bytes(manifest, manifest.version);
}

Result<Manifest> decode_manifest(std::string_view bytes) {
    Result<Manifest> manifest = unseal_bytes<Manifest>(bytes, "the manifest", kCheckpointFormat3);
    if (manifest) manifest->version = static_cast<std::uint8_t>(bytes.front());
    return manifest;
}

}  // namespace walrus::broker
