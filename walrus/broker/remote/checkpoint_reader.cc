#include "walrus/broker/remote/checkpoint_reader.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/base/crc32c.h"

namespace walrus::broker {

Result<std::vector<CheckpointId>> list_checkpoints(objectstore::ObjectStore& store) {
    const auto names = objectstore::list_all(store, kCheckpointsFolder);
    if (!names) return names.error();
    std::vector<CheckpointId> ids;
    for (const std::string& name : *names)
        if (const auto parsed = parse_remote_name(name);
            parsed && parsed->kind == RemoteName::Kind::kManifest && !parsed->is_unfinished)
            ids.push_back(parsed->id);
    return ids;
}

Result<Manifest> read_manifest(objectstore::ObjectStore& store, CheckpointId id) {
    const Result<std::string> bytes = store.get(manifest_key(id), {});
    if (!bytes) return bytes.error();
    Result<Manifest> manifest = decode_manifest(*bytes);
    if (manifest && manifest->id != id) return Error{Errc::kCorruption, "the manifest was renamed"};
    return manifest;
}

Status for_each_entry(objectstore::ObjectStore& store, const Manifest& manifest,
                      const std::function<void(CheckpointEntry)>& visit) {
    for (std::size_t part = 0; part <= manifest.parts.size(); ++part) {
        const bool is_inline = part == manifest.parts.size();
        const std::string key = part_key(manifest.id, part);
        const Result<std::string> content = is_inline ? manifest.entries : store.get(key, {});
        if (!content) return content.error();
        if (!is_inline && (content->size() != manifest.parts[part].size_bytes ||
                           crc32c(as_bytes(*content)) != manifest.parts[part].crc))
            return Error{Errc::kCorruption, fmt::format("{} does not match its checksum", key)};
        auto entries = decode_entries(*content, manifest.version);
        if (!entries) return entries.error();
        for (CheckpointEntry& entry : *entries) visit(std::move(entry));
    }
    return {};
}

}  // namespace walrus::broker
