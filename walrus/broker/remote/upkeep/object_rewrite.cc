#include "walrus/broker/remote/upkeep/object_rewrite.h"

#include <algorithm>
#include <map>
#include <utility>

#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/object_format.h"

namespace walrus::broker {
namespace {

// Returns true unless the index proves that the extent has no batches after its end.
bool has_tail(const LiveExtent& live, std::string_view index_bytes) {
    const auto index = decode_extent_index(index_bytes, live.topic, live.extent);
    return !index || index->blocks.back().end > live.extent.end;
}

// Returns true if the live extents and the footer fill the object.
bool is_clean_object(objectstore::ObjectStore& store, const RewriteSource& source) {
    std::map<std::uint32_t, std::uint64_t> sizes;  // Restored topics can share an extent.
    for (const LiveExtent& each : source.extents) {
        if (each.start > each.extent.base) return false;
        const objectstore::ByteRange index{
            std::uint64_t{each.extent.position} + each.extent.batch_bytes, each.extent.index_bytes};
        if (each.may_have_tail &&
            has_tail(each, store.get(object_key(source.object), index).value_or("")))
            return false;
        sizes[each.extent.position] = each.extent.size_bytes();
    }
    const Result<std::string> trailer =
        store.get(object_key(source.object),
                  objectstore::ByteRange{source.size_bytes - kTrailerBytes, kTrailerBytes});
    if (!trailer) return false;
    std::uint64_t used_bytes = kTrailerBytes + load_le<std::uint32_t>(as_bytes(*trailer).data());
    for (const auto& [position, size_bytes] : sizes) used_bytes += size_bytes;
    return used_bytes == source.size_bytes;
}

// Adds the records from `live.start` on as a new extent.  `bytes` have been verified.
Result<cluster::Extent> copy_trimmed(const LiveExtent& live, std::string_view bytes,
                                     ObjectBuilder& builder) {
    const cluster::Extent& old = live.extent;
    const auto index = decode_extent_index(bytes.substr(old.batch_bytes), live.topic, old);
    if (!index) return index.error();
    builder.begin_extent(live.topic, std::max(live.start, old.base));
    builder.add_aborted(index->aborted);
    for (std::string_view rest = bytes.substr(0, old.batch_bytes); !rest.empty();) {
        const auto batch = records::RecordBatchView::parse(as_bytes(rest));
        if (const Status added = batch ? builder.add_batch_from(*batch, live.start) : batch.error();
            !added) {
            builder.discard_extent();
            return added.error();
        }
        if (batch->last_offset() + 1 >= client_offset(old.end)) break;
        rest.remove_prefix(batch->size_bytes());
    }
    if (builder.is_extent_empty()) return Error{Errc::kCorruption, "the extent ends too early"};
    cluster::Extent trimmed = builder.end_extent(live.name, old.is_stable, old.uploaded_ms);
    trimmed.end = old.end;
    return trimmed;
}

Result<cluster::ExtentMove> copy_live(const LiveExtent& live, std::string_view object,
                                      ObjectBuilder& builder) {
    const cluster::Extent& extent = live.extent;
    const std::string_view bytes =
        object.substr(std::min<std::size_t>(object.size(), extent.position), extent.size_bytes());
    WALRUS_RETURN_IF_ERROR(verify_extent(bytes, live.topic, extent));
    if (live.start <= extent.base &&
        !(live.may_have_tail && has_tail(live, bytes.substr(extent.batch_bytes))))
        return cluster::ExtentMove{live.topic, extent,
                                   builder.copy_extent({live.topic, live.name, extent}, bytes)};
    const Result<cluster::Extent> trimmed = copy_trimmed(live, bytes, builder);
    if (!trimmed) return trimmed.error();
    return cluster::ExtentMove{live.topic, extent, trimmed->position, *trimmed};
}

}  // namespace

Result<RewrittenObject> rewrite_objects(objectstore::ObjectStore& store,
                                        const std::vector<RewriteSource>& sources) {
    std::uint64_t live_bytes = 0;
    for (const RewriteSource& source : sources)
        for (const LiveExtent& live : source.extents) live_bytes += live.extent.size_bytes();
    ObjectBuilder builder(live_bytes);
    RewrittenObject result;
    for (const RewriteSource& source : sources) {
        if (source.may_be_clean && is_clean_object(store, source)) continue;
        std::uint64_t end = 0;
        for (const LiveExtent& live : source.extents)
            end = std::max(end, live.extent.position + live.extent.size_bytes());
        std::string bytes(end, '\0');
        const MutableBytes buffer = std::as_writable_bytes(std::span(bytes));
        // The checksums decide which extents of a damaged object are usable.
        if (const Status read = read_object(store, source.object, 0, {&buffer, 1});
            !read && !is_damage(read.error()))
            return read.error();
        for (const LiveExtent& live : source.extents) {
            if (const Result<cluster::ExtentMove> move = copy_live(live, bytes, builder))
                result.command.moves.push_back(*move);
            else
                result.damaged.push_back({live.topic, live.extent});
        }
    }
    result.bytes = std::move(builder).finish();
    return result;
}

}  // namespace walrus::broker
