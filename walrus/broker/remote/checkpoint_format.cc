#include "walrus/broker/remote/checkpoint_format.h"

#include <algorithm>
#include <array>

#include "walrus/broker/remote/sealed_bytes.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::broker {

template <class Io>
void fields(Io& io, wire::Like<Io, CheckpointExtent>& v) {
    io(v.extent, v.object_bytes);
}
template <class Io>
void fields(Io& io, wire::Like<Io, CheckpointPartition>& v) {
    io(v.id, v.name, v.config, v.leader_epoch, v.start, v.end, v.extents, v.compacted_end);
    io(v.aborted, v.cursors);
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
void fields(Io& io, wire::Like<Io, Manifest>& v) {
    io(v.id, v.wall_ms, v.next_topic, v.next_producer, v.parts, v.entries);
}

void append_entry(std::string& out, const CheckpointEntry& entry) {
    append_fields(out, entry);
}

Result<std::vector<CheckpointEntry>> decode_entries(std::string_view bytes) {
    std::vector<CheckpointEntry> entries;
    wire::Reader reader(as_bytes(bytes), kEmbeddedMetadataVersion);
    while (reader.ok() && reader.left() > 0) reader(entries.emplace_back());
    if (!reader.ok()) return Error{Errc::kCorruption, "an entry is malformed"};
    return entries;
}

std::string encode(const Manifest& manifest) {
    return seal_bytes(manifest);
}

Result<Manifest> decode_manifest(std::string_view bytes) {
    return unseal_bytes<Manifest>(bytes, "the manifest");
}

}  // namespace walrus::broker
