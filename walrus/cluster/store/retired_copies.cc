#include "walrus/cluster/store/retired_copies.h"

#include <utility>

#include "walrus/base/assert.h"

namespace walrus::replica_store {
namespace {

constexpr int kReadEndBits = 12;

std::size_t read_end_slot(const StreamName& stream, std::uint64_t length) {
    constexpr std::uint64_t kGoldenRatio = 0x9E37'79B9'7F4A'7C15;
    std::uint64_t hash = 0;
    for (const std::uint64_t part : {stream.key.topic, stream.key.segment, length})
        hash = (hash ^ part) * kGoldenRatio;
    return hash >> (64 - kReadEndBits);
}

}  // namespace

RetiredCopy::RetiredCopy(SavedCopy saved, CopyLog* in_log)
    : log(in_log),
      life(saved.stream.life),
      stream_end(saved.upto),
      promised(saved.promised),
      end(saved.trusted) {
    saved.index.coarsen();
    const std::vector<Place>& places = saved.index.places();
    // An old stream without a life can hold earlier replicas before the first place.
    if (places.size() > 1 || !saved.index.cuts().empty() || life == 0) {
        std::string encoded = saved.index.encode();
        encoded.shrink_to_fit();
        encoded_index_ = std::make_unique<const std::string>(std::move(encoded));
    } else if (!places.empty()) {
        latest_ms_ = places.front().latest_ms;
    }
}

CopyIndex RetiredCopy::index() const {
    if (encoded_index_ != nullptr) {
        Result<CopyIndex> decoded = CopyIndex::decode(as_bytes(*encoded_index_));
        WALRUS_ASSERT(decoded);
        return *std::move(decoded);
    }
    CopyIndex index;
    if (end.length > 0) index.add({}, Offset{}, latest_ms_);
    return index;
}

SavedCopy RetiredCopy::saved(const cluster::SegmentKey& key) const {
    return {.state = SavedState::kRetired,
            .stream = {key, life},
            .upto = stream_end,
            .promised = promised,
            .trusted = end,
            .index = index()};
}

void ReadEnds::note(const StreamName& stream, const Place& next) {
    ends_.resize(std::size_t{1} << kReadEndBits);
    ends_[read_end_slot(stream, next.length)] = {stream, next.length, next.at};
}

std::optional<Offset> ReadEnds::find(const StreamName& stream, std::uint64_t length) const {
    if (ends_.empty()) return std::nullopt;
    const End& end = ends_[read_end_slot(stream, length)];
    if (end.stream != stream || end.length != length) return std::nullopt;
    return end.at;
}

}  // namespace walrus::replica_store
