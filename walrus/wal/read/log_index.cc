#include "walrus/wal/read/log_index.h"

#include <algorithm>
#include <string>

#include "walrus/base/crc32c.h"
#include "walrus/base/defect.h"
#include "walrus/wal/format.h"

namespace walrus::wal {
namespace {

// Stored form: header, topics, entries, checksum over all before it.  Little-endian.
constexpr std::uint64_t kIndexMagic = 0x3158444E494C4157;        // "WALINDX1" in file order.
constexpr std::uint64_t kSparseIndexMagic = 0x3258444E494C4157;  // "WALINDX2"
constexpr std::size_t kHeaderSize = 48;
constexpr std::size_t kTopicSize = 32;
constexpr std::size_t kEntrySize = 24;
// Less than this between two frames is read along; a frame that is smaller gets no entry for
// itself.
constexpr std::uint64_t kNear = 4 << 10;
// How far ahead a reader is told.
constexpr std::uint64_t kLongestStretch = 8 << 20;
constexpr std::size_t kMostStretches = 64;

bool is_near(Lsn end, Lsn next) {
    return next <= end + kNear;
}

// Whether the frame is found by its topic's last entry.
bool belongs_to(const IndexEntry& last, const IndexedFrame& frame) {
    if (frame.is_short) return true;
    if (frame.lsn - last.lsn >= kAnchorInterval) return false;
    return is_near(last.end(), frame.lsn) || frame.end - frame.lsn < kNear;
}

std::uint32_t length_between(Lsn begin, Lsn end) {
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(end - begin, 0xFFFF'FFFF));
}

// The stretches from `entry` on; `next` gives the topic's entries behind it, one after another, and
// then null.
template <typename Next>
void follow(const IndexEntry* entry, std::uint64_t bytes, const Next& next, Stretches& out) {
    out.clear();
    std::uint64_t held = 0;
    while (entry != nullptr) {
        Stretch& stretch = out.emplace_back(entry->offset, entry->lsn);
        if (entry->length == 0) return;
        Lsn end = entry->end();
        for (entry = next();
             entry != nullptr && is_near(end, entry->lsn) && end - stretch.lsn < kLongestStretch;
             entry = next())
            end = entry->end();
        stretch.end = end;
        stretch.has_one_record = entry != nullptr && entry->offset == stretch.offset + 1;
        held += end - stretch.lsn;
        if (held >= bytes || out.size() >= kMostStretches) return;
    }
}

bool by_topic_and_offset(const IndexEntry& a, const IndexEntry& b) {
    return a.topic_id != b.topic_id ? a.topic_id < b.topic_id : a.offset < b.offset;
}

}  // namespace

FileIndex::FileIndex(std::uint64_t number, std::uint32_t epoch, std::uint64_t left_wall_ms,
                     std::vector<IndexTopic> topics, std::vector<IndexEntry> entries,
                     bool is_sparse)
    : number_(number),
      epoch_(epoch),
      left_wall_ms_(left_wall_ms),
      topics_(std::move(topics)),
      entries_(std::move(entries)),
      is_sparse_(is_sparse) {
    // A stored index is sorted already.
    if (!std::ranges::is_sorted(topics_, {}, &IndexTopic::topic_id))
        std::ranges::sort(topics_, {}, &IndexTopic::topic_id);
    if (!std::ranges::is_sorted(entries_, by_topic_and_offset))
        std::sort(entries_.begin(), entries_.end(), by_topic_and_offset);
    // Entries of topics that are gone stay unreachable: no IndexTopic points at them.
    std::size_t at = 0;
    for (IndexTopic& topic : topics_) {
        while (at < entries_.size() && entries_[at].topic_id < topic.topic_id) ++at;
        topic.first_entry = static_cast<std::uint32_t>(at);
        while (at < entries_.size() && entries_[at].topic_id == topic.topic_id) ++at;
        topic.entry_count = static_cast<std::uint32_t>(at - topic.first_entry);
    }
}

std::shared_ptr<const FileIndex> FileIndex::with_links(
    const std::function<std::uint64_t(std::uint32_t topic_id)>& previous_distance) const {
    auto linked = std::make_shared<FileIndex>(*this);
    // A distance that is too short only makes a search visit more files.
    for (IndexTopic& topic : linked->topics_)
        topic.previous_distance = static_cast<std::uint32_t>(
            std::min<std::uint64_t>(previous_distance(topic.topic_id), 0xFFFF'FFFF));
    return linked;
}

const IndexTopic* FileIndex::find(std::uint32_t topic_id) const {
    const auto it = std::lower_bound(
        topics_.begin(), topics_.end(), topic_id,
        [](const IndexTopic& topic, std::uint32_t id) { return topic.topic_id < id; });
    return it != topics_.end() && it->topic_id == topic_id ? &*it : nullptr;
}

bool FileIndex::locate(std::uint32_t topic_id, Offset offset, std::uint64_t bytes,
                       Stretches& out) const {
    const IndexTopic* topic = find(topic_id);
    if (topic == nullptr) return false;
    const std::span<const IndexEntry> all = entries(*topic);
    auto at = std::upper_bound(all.begin(), all.end(), offset,
                               [](Offset o, const IndexEntry& entry) { return o < entry.offset; });
    if (at == all.begin()) return false;
    const IndexEntry& first = *(at - 1);
    const auto next = [&] { return at == all.end() ? nullptr : &*at++; };
    follow(&first, bytes, next, out);
    return true;
}

std::uint64_t FileIndex::memory_bytes() const {
    return sizeof *this + topics_.size() * sizeof(IndexTopic) +
           entries_.size() * sizeof(IndexEntry);
}

bool FileIndex::agrees_with(const FileIndex& rebuilt) const {
    const auto same_topic = [](const IndexTopic& a, const IndexTopic& b) {
        return a.topic_id == b.topic_id && a.end_offset == b.end_offset &&
               a.end_bytes == b.end_bytes;
    };
    const auto same_entry = [](const IndexEntry& a, const IndexEntry& b) {
        return a.topic_id == b.topic_id && a.length == b.length && a.offset == b.offset &&
               a.lsn == b.lsn;
    };
    const auto leads_there = [&](const IndexEntry& entry) {
        Stretches there;
        if (!rebuilt.locate(entry.topic_id, entry.offset, 0, there)) return true;
        const Stretch& stretch = there.front();
        return !stretch.end || (stretch.lsn <= entry.lsn && entry.lsn < *stretch.end);
    };
    if (number_ != rebuilt.number_ || epoch_ != rebuilt.epoch_ ||
        is_sparse_ != rebuilt.is_sparse_ ||
        !std::equal(topics_.begin(), topics_.end(), rebuilt.topics_.begin(), rebuilt.topics_.end(),
                    same_topic))
        return false;
    if (!entries_.empty() && entries_.front().length == 0)
        return std::all_of(entries_.begin(), entries_.end(), leads_there);
    return std::equal(entries_.begin(), entries_.end(), rebuilt.entries_.begin(),
                      rebuilt.entries_.end(), same_entry);
}

std::vector<std::byte> FileIndex::encode() const {
    const std::size_t used =
        kHeaderSize + topics_.size() * kTopicSize + entries_.size() * kEntrySize;
    std::vector<std::byte> bytes(used + sizeof(std::uint32_t));
    std::byte* at = bytes.data();
    store_le(at, is_sparse_ ? kSparseIndexMagic : kIndexMagic);
    store_le(at + 8, number_);
    store_le(at + 16, epoch_);
    store_le(at + 20, kFormatVersion);
    store_le(at + 24, left_wall_ms_);
    store_le(at + 32, std::uint64_t{topics_.size()});
    store_le(at + 40, std::uint64_t{entries_.size()});
    at += kHeaderSize;
    for (const IndexTopic& topic : topics_) {
        store_le(at, topic.topic_id);
        store_le(at + 4, topic.entry_count);
        store_le(at + 8, topic.first_entry);
        store_le(at + 12, topic.previous_distance);
        store_le(at + 16, topic.end_offset.value);
        store_le(at + 24, topic.end_bytes);
        at += kTopicSize;
    }
    for (const IndexEntry& entry : entries_) {
        store_le(at, entry.topic_id);
        store_le(at + 4, entry.length);
        store_le(at + 8, entry.offset.value);
        store_le(at + 16, entry.lsn.value);
        at += kEntrySize;
    }
    store_le(at, crc32c({bytes.data(), used}));
    return bytes;
}

Result<std::shared_ptr<const FileIndex>> FileIndex::decode(Bytes bytes, std::uint64_t number,
                                                           std::uint32_t epoch) {
    const auto damaged = [&](const char* cause) {
        return Error{Errc::kCorruption, index_file_name(number) + ": " + cause};
    };
    if (bytes.size() < kHeaderSize + sizeof(std::uint32_t)) return damaged("too short");
    const std::size_t used = bytes.size() - sizeof(std::uint32_t);
    const std::byte* at = bytes.data();
    const bool is_sparse = load_le<std::uint64_t>(at) == kSparseIndexMagic;
    if (!is_sparse && load_le<std::uint64_t>(at) != kIndexMagic) return damaged("bad magic");
    if (load_le<std::uint32_t>(at + used) != crc32c(bytes.first(used)))
        return damaged("checksum mismatch");
    const bool made_for_it =
        load_le<std::uint64_t>(at + 8) == number && load_le<std::uint32_t>(at + 16) == epoch;
    if (!made_for_it && !mutant_on(Defect::kStaleIndex))
        return damaged("belongs to an earlier use of the recycled WAL file");
    const std::uint64_t left_wall_ms = load_le<std::uint64_t>(at + 24);
    const std::uint64_t topic_count = load_le<std::uint64_t>(at + 32);
    const std::uint64_t entry_count = load_le<std::uint64_t>(at + 40);
    if (topic_count > used / kTopicSize || entry_count > used / kEntrySize ||
        kHeaderSize + topic_count * kTopicSize + entry_count * kEntrySize != used)
        return damaged("the entry counts do not match the file size");
    at += kHeaderSize;
    std::vector<IndexTopic> topics(topic_count);
    for (IndexTopic& topic : topics) {
        topic.topic_id = load_le<std::uint32_t>(at);
        topic.previous_distance = load_le<std::uint32_t>(at + 12);
        topic.end_offset = Offset{load_le<std::uint64_t>(at + 16)};
        topic.end_bytes = load_le<std::uint64_t>(at + 24);
        at += kTopicSize;
    }
    std::vector<IndexEntry> entries(entry_count);
    for (IndexEntry& entry : entries) {
        entry.topic_id = load_le<std::uint32_t>(at);
        entry.length = load_le<std::uint32_t>(at + 4);
        entry.offset = Offset{load_le<std::uint64_t>(at + 8)};
        entry.lsn = Lsn{load_le<std::uint64_t>(at + 16)};
        at += kEntrySize;
    }
    return std::shared_ptr<const FileIndex>(std::make_shared<FileIndex>(
        number, epoch, left_wall_ms, std::move(topics), std::move(entries), is_sparse));
}

std::uint32_t IndexBuilder::jump_from(std::uint32_t previous) const {
    const Node& before = node(previous);
    const Node& once = node(before.jump);
    const Node& twice = node(once.jump);
    return before.depth - once.depth == once.depth - twice.depth ? once.jump : previous;
}

void IndexBuilder::add(Chain& chain, const IndexedFrame& frame) {
    if (chain.file != number_) chain = Chain{number_, 0};
    if (chain.totals == 0) {
        totals_.emplace_back().topic_id = frame.topic_id;
        chain.totals = static_cast<std::uint32_t>(totals_.size());
    }
    IndexTopic& totals = totals_[chain.totals - 1];
    totals.end_offset = frame.offset + frame.record_count;
    totals.end_bytes += frame.end - frame.lsn;
    if (chain.last != 0) {
        IndexEntry& last = nodes_[chain.last - 1].entry;
        if (belongs_to(last, frame)) {
            last.length = length_between(last.lsn, frame.end);
            return;
        }
    }
    if (frame.is_short) return;  // Nobody can come from here to it.
    const auto number = static_cast<std::uint32_t>(nodes_.size() + 1);
    Node added;
    added.entry = {frame.topic_id, length_between(frame.lsn, frame.end), frame.offset, frame.lsn};
    added.previous = chain.last;
    added.jump = number;
    if (chain.last != 0) {
        nodes_[chain.last - 1].next = number;
        added.jump = jump_from(chain.last);
        added.depth = node(chain.last).depth + 1;
    }
    nodes_.push_back(added);
    chain.last = number;
}

bool IndexBuilder::locate(const Chain& chain, Offset offset, std::uint64_t bytes,
                          Stretches& out) const {
    if (chain.file != number_ || chain.last == 0) return false;
    std::uint32_t at = chain.last;
    while (node(at).entry.offset > offset) {
        if (node(at).previous == 0) return false;
        const std::uint32_t jump = node(at).jump;
        at = node(jump).entry.offset > offset ? jump : node(at).previous;
    }
    const IndexEntry& first = node(at).entry;
    const auto next = [&] {
        at = node(at).next;
        return at == 0 ? nullptr : &node(at).entry;
    };
    follow(&first, bytes, next, out);
    return true;
}

std::vector<IndexEntry> IndexBuilder::entries() const {
    std::vector<IndexEntry> entries;
    entries.reserve(nodes_.size());
    for (const Node& each : nodes_) entries.push_back(each.entry);
    return entries;
}

std::shared_ptr<const FileIndex> IndexBuilder::finish(std::uint32_t epoch,
                                                      std::uint64_t left_wall_ms,
                                                      std::vector<IndexTopic> topics) && {
    return std::make_shared<FileIndex>(number_, epoch, left_wall_ms, std::move(topics), entries());
}

std::shared_ptr<const FileIndex> IndexBuilder::finish_sparse(std::uint32_t epoch,
                                                             std::uint64_t left_wall_ms) && {
    return std::make_shared<FileIndex>(number_, epoch, left_wall_ms, std::move(totals_), entries(),
                                       true);
}

std::shared_ptr<const FileIndex> IndexCache::find(std::uint64_t number) {
    const std::lock_guard lock(mutex_);
    const auto it = by_number_.find(number);
    if (it == by_number_.end()) return nullptr;
    recent_.splice(recent_.begin(), recent_, it->second);
    return *it->second;
}

void IndexCache::insert(std::shared_ptr<const FileIndex> index) {
    erase(index->number());
    const std::lock_guard lock(mutex_);
    used_ += index->memory_bytes();
    recent_.push_front(std::move(index));
    by_number_[recent_.front()->number()] = recent_.begin();
    while (used_ > budget_ && recent_.size() > 1) {
        used_ -= recent_.back()->memory_bytes();
        by_number_.erase(recent_.back()->number());
        recent_.pop_back();
    }
}

void IndexCache::erase(std::uint64_t number) {
    const std::lock_guard lock(mutex_);
    const auto it = by_number_.find(number);
    if (it == by_number_.end()) return;
    used_ -= (*it->second)->memory_bytes();
    recent_.erase(it->second);
    by_number_.erase(it);
}

}  // namespace walrus::wal
