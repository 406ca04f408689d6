#include "walrus/cluster/store/copy_index.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "walrus/base/tight_growth.h"
#include "walrus/base/varint.h"

namespace walrus::replica_store {
namespace {

constexpr std::uint64_t kEveryRecords = 1000;

// Extends `place` over `next` if the two are close.  Returns true if `next` is no longer needed.
bool absorb(Place& place, const Place& next) {
    if (next.bytes - place.bytes >= CopyIndex::kCoarseBytes) return false;
    place.latest_ms = std::max(place.latest_ms, next.latest_ms);
    return true;
}

}  // namespace

void CopyIndex::add(const records::Mark& before, Offset at, std::int64_t latest_ms) {
    const bool due = places_.empty() || before.bytes - places_.back().bytes >= kEveryBytes ||
                     before.length - places_.back().length >= kEveryRecords;
    if (!due) {
        places_.back().latest_ms = std::max(places_.back().latest_ms, latest_ms);
        return;
    }
    reserve_tightly(places_, 1);
    places_.push_back({before.length, before.bytes, at, latest_ms});
    if (places_.size() < kFinePlaces + 2) return;
    const auto aged = std::prev(places_.end(), kFinePlaces + 1);
    if (absorb(*std::prev(aged), *aged)) places_.erase(aged);
}

void CopyIndex::coarsen() {
    if (places_.empty()) return;
    auto last = places_.begin();
    for (auto each = std::next(last); each != places_.end(); ++each)
        if (!absorb(*last, *each)) *++last = *each;
    places_.erase(std::next(last), places_.end());
    places_.shrink_to_fit();
}

void CopyIndex::cut(std::uint64_t length, Offset at) {
    std::erase_if(places_, [&](const Place& place) { return place.length >= length; });
    cuts_.push_back({at, length});
}

const Place* CopyIndex::find(std::uint64_t length) const {
    const auto next = std::ranges::upper_bound(places_, length, {}, &Place::length);
    return next == places_.begin() ? nullptr : &*std::prev(next);
}

std::string CopyIndex::encode() const {
    std::string out;
    put_uvarint(out, places_.size());
    Place last{.latest_ms = 0};
    for (const Place& place : places_) {
        put_uvarint(out, place.length - last.length);
        put_uvarint(out, place.bytes - last.bytes);
        put_uvarint(out, place.at.value - last.at.value);
        put_varint(out, static_cast<std::int64_t>(static_cast<std::uint64_t>(place.latest_ms) -
                                                  static_cast<std::uint64_t>(last.latest_ms)));
        last = place;
    }
    put_uvarint(out, cuts_.size());
    for (const Cut& cut : cuts_) {
        put_uvarint(out, cut.at.value);
        put_uvarint(out, cut.length);
    }
    return out;
}

Result<CopyIndex> CopyIndex::decode(Bytes bytes) {
    const Error fault{Errc::kCorruption, "copy index: malformed"};
    bool ok = true;
    const auto next = [&] {
        const auto value = ok ? take_uvarint<std::uint64_t>(bytes) : std::nullopt;
        ok = value.has_value();
        return value.value_or(0);
    };
    CopyIndex index;
    const std::uint64_t places = next();
    Place place{.latest_ms = 0};
    if (places > bytes.size()) return fault;
    index.places_.reserve(places);
    for (std::uint64_t i = 0; i < places && ok; ++i) {
        const Place last = place;
        place.length += next();
        place.bytes += next();
        place.at = place.at + next();
        const auto later = take_varint<std::int64_t>(bytes);
        ok = ok && later.has_value();
        place.latest_ms = static_cast<std::int64_t>(static_cast<std::uint64_t>(last.latest_ms) +
                                                    static_cast<std::uint64_t>(later.value_or(0)));
        const bool ascends = i == 0 || (place.length > last.length && place.at > last.at);
        if (!ascends || place.bytes < last.bytes) return fault;
        index.places_.push_back(place);
    }
    for (std::uint64_t cuts = next(); cuts > 0 && ok; --cuts) {
        const Offset at{next()};
        index.cuts_.push_back({at, next()});
    }
    if (!ok || !bytes.empty()) return fault;
    return index;
}

}  // namespace walrus::replica_store
