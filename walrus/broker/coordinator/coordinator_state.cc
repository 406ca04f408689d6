#include "walrus/broker/coordinator/coordinator_state.h"

#include <algorithm>
#include <utility>

#include "walrus/base/wire.h"

namespace walrus::broker {

// One record of a batch that is too large for a single record.
struct CoordinatorFragment {
    Offset offset = {};
    Offset load_from = {};
    Offset first = {};  // The offset of the batch.
    bool is_last = false;
    std::string bytes = {};
};

template <class Io>
void fields(Io& io, wire::Like<Io, CoordinatorBatch>& batch) {
    io(batch.offset, batch.load_from, batch.changes);
}
template <class Io>
void fields(Io& io, wire::Like<Io, CoordinatorFragment>& fragment) {
    io(fragment.offset, fragment.load_from, fragment.first, fragment.is_last, fragment.bytes);
}

namespace {

constexpr std::uint8_t kCoordinatorBatchKind = 1;
constexpr std::uint8_t kCoordinatorFragmentKind = 2;
constexpr const char* kCoordinatorRecord = "record of a coordinator log";
// A snapshot begins when the log is this many times the state, plus the slack.  That bounds the
// time for loading, and snapshots are at most a third of the bytes written.
constexpr std::uint64_t kSnapshotFactor = 3;
constexpr std::uint64_t kSnapshotSlackBytes = 8 << 10;

std::size_t coordinator_entry_bytes(std::string_view key, std::string_view value) {
    return 2 * sizeof(std::uint32_t) + key.size() + value.size();
}

}  // namespace

std::vector<std::string> encode(const CoordinatorBatch& batch, Offset earlier_load_from) {
    std::vector<std::string> records;
    std::string bytes = wire::encode(kCoordinatorBatchKind, batch);
    if (bytes.size() <= kCoordinatorFragmentBytes) {
        records.push_back(std::move(bytes));
        return records;
    }
    for (std::size_t at = 0; at < bytes.size(); at += kCoordinatorFragmentBytes) {
        const bool is_last = at + kCoordinatorFragmentBytes >= bytes.size();
        records.push_back(wire::encode(
            kCoordinatorFragmentKind,
            CoordinatorFragment{batch.offset + records.size(),
                                is_last ? batch.load_from : earlier_load_from, batch.offset,
                                is_last, bytes.substr(at, kCoordinatorFragmentBytes)}));
    }
    return records;
}

// Both kinds of records begin with the same two fields.
Result<std::optional<Offset>> load_from_of(std::string_view record, Offset offset) {
    wire::Reader reader(as_bytes(record));
    std::uint8_t kind = 0;
    Offset expected;
    Offset load_from;
    reader(kind, expected, load_from);
    if (!reader.ok() || (kind != kCoordinatorBatchKind && kind != kCoordinatorFragmentKind))
        return wire::malformed(kCoordinatorRecord);
    return expected == offset ? std::optional(load_from) : std::nullopt;
}

std::string_view CoordinatorState::get(const std::string& key) const {
    if (const auto changed = changes_.find(key); changed != changes_.end()) return changed->second;
    const auto found = entries_.find(key);
    return found == entries_.end() ? std::string_view() : found->second;
}

std::vector<std::string> CoordinatorState::keys(const std::string& prefix) const {
    std::vector<std::string> found;
    for (const auto& [key, value] : committed(prefix))
        if (!changes_.contains(key)) found.push_back(key);
    const auto unchanged = static_cast<std::ptrdiff_t>(found.size());
    for (auto at = changes_.lower_bound(prefix);
         at != changes_.end() && at->first.starts_with(prefix); ++at)
        if (!at->second.empty()) found.push_back(at->first);
    std::ranges::inplace_merge(found, found.begin() + unchanged);
    return found;
}

bool CoordinatorState::has_key(const std::string& prefix) const {
    const auto has_it = [&](const auto& map) {
        const auto first = map.lower_bound(prefix);
        return first != map.end() && first->first.starts_with(prefix);
    };
    return has_it(entries_) || has_it(changes_);
}

void CoordinatorState::put(std::string key, std::string value) {
    if (get(key) == value) return;
    changed_bytes_ += coordinator_entry_bytes(key, value);
    changes_.insert_or_assign(changes_.end(), std::move(key), std::move(value));
}

void CoordinatorState::apply(CoordinatorBatch batch) {
    load_from_ = batch.load_from;
    // The keys ascend and are often adjacent, so the previous position usually saves the search.
    auto at = entries_.end();
    for (auto& [key, value] : batch.changes) {
        if (at == entries_.end() || at->first != key) at = entries_.lower_bound(key);
        const bool existed = at != entries_.end() && at->first == key;
        const bool exists = !value.empty();
        if (!existed && !exists) continue;
        if (!existed) at = entries_.emplace_hint(at, key, std::string());
        const bool is_changed = at->second != value;
        if (existed) size_bytes_ -= coordinator_entry_bytes(key, at->second);
        if (exists) size_bytes_ += coordinator_entry_bytes(key, value);
        at->second.swap(value);
        at = exists ? std::next(at) : entries_.erase(at);
        if (is_changed && observer_) observer_(key, int{exists} - int{existed});
    }
}

Status CoordinatorState::replay_batch(std::string_view bytes, Offset offset) {
    auto batch =
        wire::decode<CoordinatorBatch>(kCoordinatorBatchKind, as_bytes(bytes), kCoordinatorRecord);
    if (!batch) return batch.error();
    if (batch->offset == offset) apply(*std::move(batch));
    return {};
}

Status CoordinatorState::replay(std::string_view record, Offset offset) {
    log_bytes_ += record.size();
    if (!record.starts_with(static_cast<char>(kCoordinatorFragmentKind)))
        return replay_batch(record, offset);
    const auto fragment = wire::decode<CoordinatorFragment>(kCoordinatorFragmentKind,
                                                            as_bytes(record), kCoordinatorRecord);
    if (!fragment) return fragment.error();
    if (fragment->offset != offset) return {};
    if (fragment->first == offset) fragments_ = {offset, offset};
    if (fragment->first != fragments_.first || offset != fragments_.next) return {};
    fragments_.next = offset + 1;
    fragments_.bytes += fragment->bytes;
    if (!fragment->is_last) return {};
    return replay_batch(std::exchange(fragments_, {}).bytes, fragment->first);
}

std::vector<std::string> CoordinatorState::take_records(Offset offset) {
    if (changes_.empty() && !snapshot_) return {};
    if (!snapshot_ && log_bytes_ > kSnapshotFactor * size_bytes_ + kSnapshotSlackBytes)
        snapshot_ = Snapshot{.start = offset};
    const bool ends_snapshot = snapshot_ && add_snapshot_slice();
    in_flight_ = {offset, ends_snapshot ? snapshot_->start : load_from_,
                  std::exchange(changes_, {})};
    changed_bytes_ = 0;
    std::vector<std::string> records = encode(in_flight_, load_from_);
    for (const std::string& record : records) {
        log_bytes_ += record.size();
        if (snapshot_) snapshot_->log_bytes += record.size();
    }
    if (ends_snapshot) log_bytes_ = std::exchange(snapshot_, {})->log_bytes;
    return records;
}

void CoordinatorState::commit() {
    apply(std::exchange(in_flight_, {}));
}

// A key that changes after the pass has left it is in a later batch anyway.  The slice grows with
// the changes, so that the pass ends before large commits have multiplied the log.
bool CoordinatorState::add_snapshot_slice() {
    const std::size_t slice_bytes = std::max(kCoordinatorBatchBytes, changed_bytes_);
    auto at = entries_.lower_bound(snapshot_->next_key);
    for (std::size_t bytes = 0; at != entries_.end() && bytes < slice_bytes; ++at) {
        bytes += coordinator_entry_bytes(at->first, at->second);
        changes_.insert(*at);
    }
    if (at == entries_.end()) return true;
    snapshot_->next_key = at->first;
    return false;
}

}  // namespace walrus::broker
