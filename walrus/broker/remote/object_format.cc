#include "walrus/broker/remote/object_format.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "walrus/broker/remote/sealed_bytes.h"
#include "walrus/records/batch_copy.h"

namespace walrus::broker {

template <class Io>
void fields(Io& io, wire::Like<Io, RemoteBlock>& v) {
    io(v.end, v.position, v.size_bytes, v.crc, v.latest_ms);
}
template <class Io>
void fields(Io& io, wire::Like<Io, ExtentIndex>& v) {
    io(v.topic, v.base, v.blocks, v.aborted);
}
template <class Io>
void fields(Io& io, wire::Like<Io, FooterEntry>& v) {
    io(v.topic, v.name, v.extent);
}

namespace {

constexpr std::string_view kObjectMagic = "WOBJ";

std::uint64_t later_timestamp(std::uint64_t a, std::uint64_t b) {
    return static_cast<std::int64_t>(a) > static_cast<std::int64_t>(b) ? a : b;
}

// Returns the CRC-32C with which a sealed index ends.
std::uint32_t checksum_of_index(std::string_view sealed) {
    return load_le<std::uint32_t>(as_bytes(sealed).last(sizeof(std::uint32_t)).data());
}

}  // namespace

std::size_t ExtentIndex::block_of(Offset offset) const {
    const auto found = std::ranges::upper_bound(blocks, offset, {}, &RemoteBlock::end);
    return static_cast<std::size_t>(found - blocks.begin());
}

Result<ExtentIndex> decode_extent_index(std::string_view bytes, cluster::TopicId topic,
                                        const cluster::Extent& extent) {
    Result<ExtentIndex> index = unseal_bytes<ExtentIndex>(bytes, "the index");
    if (!index) return index;
    if (extent.checksum != 0 && extent.checksum != checksum_of_index(bytes))
        return Error{Errc::kCorruption,
                     "the object has other records than this cluster uploaded under its key"};
    bool is_sound =
        index->topic == (extent.origin != 0 ? extent.origin : topic) && index->base == extent.base;
    std::uint64_t position = 0;
    Offset end = extent.base;
    for (const RemoteBlock& block : index->blocks) {
        is_sound = is_sound && block.position == position && block.size_bytes > 0 &&
                   std::exchange(end, block.end) < block.end;
        position += block.size_bytes;
    }
    // A restore or a seal may have taken the end of an extent back.
    if (is_sound && position == extent.batch_bytes && end >= extent.end) return index;
    return Error{Errc::kCorruption, "the index belongs to other records"};
}

Status verify_block(const RemoteBlock& block, std::string_view bytes) {
    if (bytes.size() == block.size_bytes && crc32c(as_bytes(bytes)) == block.crc) return {};
    return Error{
        Errc::kCorruption,
        fmt::format("the block before offset {} does not match its checksum", block.end.value)};
}

Status verify_extent(std::string_view bytes, cluster::TopicId topic,
                     const cluster::Extent& extent) {
    if (bytes.size() != extent.size_bytes())
        return Error{Errc::kCorruption, "the object ends within an extent"};
    const auto index = decode_extent_index(bytes.substr(extent.batch_bytes), topic, extent);
    if (!index) return index.error();
    for (const RemoteBlock& block : index->blocks)
        WALRUS_RETURN_IF_ERROR(verify_block(block, bytes.substr(block.position, block.size_bytes)));
    return {};
}

void normalize_aborted(std::vector<records::AbortedRange>& ranges) {
    using Range = records::AbortedRange;
    std::ranges::sort(ranges, {},
                      [](const Range& r) { return std::tuple(r.marker, r.producer, r.first); });
    const auto repeated = std::ranges::unique(
        ranges, {}, [](const Range& r) { return std::pair(r.marker, r.producer); });
    ranges.erase(repeated.begin(), repeated.end());
}

Result<std::vector<FooterEntry>> decode_footer(std::string_view object) {
    if (object.size() < kTrailerBytes || !object.ends_with(kObjectMagic))
        return Error{Errc::kCorruption, "the object has no footer"};
    const std::size_t end = object.size() - kTrailerBytes;
    const std::size_t size_bytes =
        std::min<std::size_t>(end, load_le<std::uint32_t>(as_bytes(object).data() + end));
    return unseal_bytes<std::vector<FooterEntry>>(object.substr(end - size_bytes, size_bytes),
                                                  "the footer");
}

std::uint64_t footer_entry_bytes(std::string_view name) {
    static const std::uint64_t kFixedBytes = [] {
        std::string bytes;
        append_fields(bytes, FooterEntry());
        return bytes.size();
    }();
    return kFixedBytes + name.size();
}

std::uint64_t empty_object_bytes() {
    static const std::uint64_t kBytes = ObjectBuilder(0).finish().size();
    return kBytes;
}

// --- ObjectBuilder ---

ObjectBuilder::ObjectBuilder(std::uint64_t expected_bytes) {
    bytes_.reserve(expected_bytes + expected_bytes / 8);
}

void ObjectBuilder::begin_extent(cluster::TopicId topic, Offset base) {
    index_ = {.topic = topic, .base = base};
    extent_position_ = bytes_.size();
}

void ObjectBuilder::add_batch(const records::RecordBatchView& batch) {
    const auto latest_ms = static_cast<std::uint64_t>(batch.max_timestamp());
    if (is_extent_empty()) {
        index_.base =
            std::min(index_.base, Offset{static_cast<std::uint64_t>(batch.base_offset())});
        leader_epoch_ = batch.leader_epoch();
    }
    if (is_extent_empty() || index_.blocks.back().size_bytes >= kRemoteBlockBytes)
        index_.blocks.push_back(
            {.position = static_cast<std::uint32_t>(bytes_.size() - extent_position_),
             .latest_ms = latest_ms});
    RemoteBlock& block = index_.blocks.back();
    block.end = Offset{static_cast<std::uint64_t>(batch.last_offset()) + 1};
    block.size_bytes += static_cast<std::uint32_t>(batch.size_bytes());
    block.crc = crc32c(batch.bytes(), block.crc);
    block.latest_ms = later_timestamp(block.latest_ms, latest_ms);
    bytes_ += as_text(batch.bytes());
}

Status ObjectBuilder::add_batch_from(const records::RecordBatchView& batch, Offset from) {
    const auto first = static_cast<std::int64_t>(from.value);
    if (batch.base_offset() >= first) {
        add_batch(batch);
    } else if (batch.last_offset() >= first) {
        const Result<std::string> tail = records::batch_tail(batch, first);
        const auto view = tail ? records::RecordBatchView::parse(as_bytes(*tail)) : tail.error();
        if (!view) return Error{Errc::kCorruption, view.error().message};
        add_batch(*view);
    }
    return {};
}

void ObjectBuilder::add_aborted(const std::vector<records::AbortedRange>& ranges) {
    index_.aborted.insert(index_.aborted.end(), ranges.begin(), ranges.end());
}

cluster::Extent ObjectBuilder::end_extent(std::string name, bool is_stable, std::uint64_t wall_ms) {
    normalize_aborted(index_.aborted);
    const std::string index = seal_bytes(index_);
    cluster::Extent extent{
        .base = index_.base,
        .end = index_.blocks.back().end,
        .position = static_cast<std::uint32_t>(extent_position_),
        .batch_bytes = static_cast<std::uint32_t>(bytes_.size() - extent_position_),
        .index_bytes = static_cast<std::uint32_t>(index.size()),
        .leader_epoch = static_cast<std::uint32_t>(leader_epoch_),
        .latest_ms = index_.blocks.front().latest_ms,
        .uploaded_ms = wall_ms,
        .is_stable = is_stable,
        .checksum = checksum_of_index(index)};
    for (const RemoteBlock& block : index_.blocks)
        extent.latest_ms = later_timestamp(extent.latest_ms, block.latest_ms);
    bytes_ += index;
    footer_.push_back({index_.topic, std::move(name), extent});
    begin_extent(index_.topic, extent.end);
    return extent;
}

void ObjectBuilder::discard_extent() {
    bytes_.resize(extent_position_);
    begin_extent(index_.topic, index_.base);
}

std::uint32_t ObjectBuilder::copy_extent(FooterEntry entry, std::string_view bytes) {
    entry.extent.object = 0;
    entry.extent.position = static_cast<std::uint32_t>(bytes_.size());
    bytes_ += bytes;
    return footer_.emplace_back(std::move(entry)).extent.position;
}

std::string ObjectBuilder::finish() && {
    const std::string footer = seal_bytes(footer_);
    bytes_ += footer;
    append_fields(bytes_, static_cast<std::uint32_t>(footer.size()));
    bytes_ += kObjectMagic;
    return std::move(bytes_);
}

}  // namespace walrus::broker
