#include "walrus/broker/remote/extent_cache.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/extent_damage.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kWholeExtentBytes = 1 << 20;
constexpr std::uint64_t kUnreadProtectionMs = 10'000;
constexpr std::uint64_t kIdleExtentMs = 60'000;
constexpr std::uint64_t kDownloadBackoffMs = 1'000;

constexpr std::uint64_t kKeptReadBytes = 16 << 20;

// Each block gets its own buffer, so that a response does not keep a whole download alive.
struct BlockBuffers {
    std::vector<Payload> blocks;
    std::vector<MutableBytes> targets;

    void add(std::size_t size_bytes) {
        const auto buffer = std::make_shared_for_overwrite<char[]>(size_bytes);
        blocks.emplace_back(buffer, std::string_view(buffer.get(), size_bytes));
        targets.push_back(std::as_writable_bytes(std::span(buffer.get(), size_bytes)));
    }
};

Result<std::vector<Payload>> split_blocks(std::string_view bytes, const ExtentIndex& index) {
    std::vector<Payload> blocks;
    for (const RemoteBlock& each : index.blocks) {
        if (bytes.empty()) break;
        const std::string_view block = bytes.substr(each.position, each.size_bytes);
        WALRUS_RETURN_IF_ERROR(verify_block(each, block));
        blocks.emplace_back(std::string(block));
    }
    return blocks;
}

}  // namespace

ExtentCache::ExtentCache(Core& core, std::function<void(cluster::TopicId)> on_download)
    : core_(core),
      remote_(*core.options.remote),
      on_download_(std::move(on_download)),
      jobs_(core.loop, remote_.options().run_download) {}

ExtentCache::Entry& ExtentCache::open(cluster::TopicId topic, const cluster::Extent& extent) {
    Entry& entry = entries_[{extent.object, extent.position, topic}];
    entry.topic = topic;
    entry.extent = extent;
    entry.used_ms = core_.loop.now_ms();
    return entry;
}

bool ExtentCache::is_backing_off(const Entry& entry) const {
    return entry.error && core_.loop.now_ms() < entry.failed_ms + kDownloadBackoffMs;
}

// --- memory ---

// A block may be the one that another reader has just waited for.  Evicting it in vain would let
// the two readers block each other for ever.
bool ExtentCache::evict_read_ahead(cluster::TopicId topic, std::uint64_t bytes) {
    constexpr std::size_t kSearchedBlocks = 64;
    std::vector<BlockList::value_type> victims;
    auto at = unread_.rbegin();
    for (std::size_t i = 0; i < kSearchedBlocks && at != unread_.rend() && bytes > 0; ++i, ++at) {
        if (at->first->topic != topic) continue;
        victims.push_back(*at);
        bytes -= std::min<std::uint64_t>(bytes, at->first->blocks[at->second].bytes.size());
    }
    if (bytes > 0) return false;
    for (const auto& [entry, number] : victims) evict(*entry, number);
    return true;
}

bool ExtentCache::reserve(cluster::TopicId topic, std::uint64_t bytes, Need need) {
    const std::uint64_t limit = core_.options.remote_cache_bytes / 4 * (need == Need::kNow ? 4 : 3);
    // A single download may exceed the limit, or a very large batch could never be read.
    while (used_bytes_ + bytes > limit && (used_bytes_ > 0 || need == Need::kAhead)) {
        const BlockList& victims = read_.empty() ? unread_ : read_;
        if (victims.empty()) return false;
        const auto [entry, number] = victims.front();
        const Block& block = entry->blocks[number];
        if (block.was_read || core_.loop.now_ms() >= block.loaded_ms + kUnreadProtectionMs)
            evict(*entry, number);
        else if (need == Need::kAhead ||
                 !evict_read_ahead(topic, std::min(used_bytes_, used_bytes_ + bytes - limit)))
            return false;
    }
    used_bytes_ += bytes;
    return true;
}

void ExtentCache::evict(Entry& entry, std::size_t number) {
    Block& block = entry.blocks[number];
    if (!block.is_loaded()) return;
    used_bytes_ -= block.bytes.size();
    if (block.was_read) read_bytes_ -= block.bytes.size();
    (block.was_read ? read_ : unread_).erase(block.place);
    block = {};
}

void ExtentCache::note_read(Entry& entry, std::size_t number) {
    Block& block = entry.blocks[number];
    if (!block.was_read) read_bytes_ += block.bytes.size();
    read_.splice(read_.end(), std::exchange(block.was_read, true) ? read_ : unread_, block.place);
}

void ExtentCache::drop_read_blocks() {
    while (read_bytes_ > kKeptReadBytes && read_.size() > 1)
        evict(*read_.front().first, read_.front().second);
}

void ExtentCache::sweep() {
    for (auto at = entries_.begin(); at != entries_.end();) {
        Entry& entry = at->second;
        const bool is_idle =
            entry.downloads == 0 && core_.loop.now_ms() >= entry.used_ms + kIdleExtentMs;
        for (std::size_t i = 0; is_idle && i < entry.blocks.size(); ++i) evict(entry, i);
        at = is_idle ? entries_.erase(at) : std::next(at);
    }
}

// --- downloads ---

bool ExtentCache::load_index(Entry& entry, Need need) {
    const cluster::Extent& extent = entry.extent;
    const std::uint64_t batch_bytes =
        extent.size_bytes() <= kWholeExtentBytes ? extent.batch_bytes : 0;
    if (!reserve(entry.topic, batch_bytes, need)) return false;
    ++entry.downloads;
    auto download = [&store = remote_.store(), extent, topic = entry.topic,
                     batch_bytes]() -> Result<Download> {
        BlockBuffers buffers;
        buffers.add(batch_bytes + extent.index_bytes);
        WALRUS_RETURN_IF_ERROR(read_object(store, extent.object,
                                           extent.position + extent.batch_bytes - batch_bytes,
                                           buffers.targets));
        const std::string_view bytes = buffers.blocks.front().text();
        auto index = decode_extent_index(bytes.substr(batch_bytes), topic, extent);
        if (!index) return index.error();
        auto blocks = split_blocks(bytes.substr(0, batch_bytes), *index);
        if (!blocks) return blocks.error();
        return Download{std::make_shared<const ExtentIndex>(*std::move(index)), 0,
                        *std::move(blocks)};
    };
    jobs_.run(std::move(download), [this, &entry, batch_bytes](Result<Download> result) {
        used_bytes_ -= batch_bytes;
        result ? finish(entry, *std::move(result)) : fail(entry, std::move(result).error());
    });
    return true;
}

bool ExtentCache::load_blocks(Entry& entry, std::size_t first, std::size_t end, Need need) {
    const std::vector<RemoteBlock>& blocks = entry.index->blocks;
    const objectstore::ByteRange range{
        std::uint64_t{entry.extent.position} + blocks[first].position,
        blocks[end - 1].position + blocks[end - 1].size_bytes - blocks[first].position};
    if (!reserve(entry.topic, range.size_bytes, need)) return false;
    ++entry.downloads;
    // The loop allocates the buffers, because it has just freed those of earlier blocks.
    BlockBuffers buffers;
    for (std::size_t i = first; i < end; ++i) {
        entry.blocks[i].is_loading = true;
        buffers.add(blocks[i].size_bytes);
    }
    auto download = [&store = remote_.store(), object = entry.extent.object, range,
                     index = entry.index, first,
                     buffers = std::move(buffers)]() -> Result<Download> {
        WALRUS_RETURN_IF_ERROR(read_object(store, object, range.position, buffers.targets));
        for (std::size_t i = 0; i < buffers.blocks.size(); ++i)
            WALRUS_RETURN_IF_ERROR(
                verify_block(index->blocks[first + i], buffers.blocks[i].text()));
        return Download{index, first, buffers.blocks};
    };
    jobs_.run(std::move(download), [this, &entry, range, first, end](Result<Download> result) {
        used_bytes_ -= range.size_bytes;
        for (std::size_t i = first; i < end; ++i) entry.blocks[i].is_loading = false;
        result ? finish(entry, *std::move(result)) : fail(entry, std::move(result).error());
    });
    return true;
}

void ExtentCache::finish(Entry& entry, Download download) {
    --entry.downloads;
    entry.used_ms = core_.loop.now_ms();
    entry.index = std::move(download.index);
    entry.blocks.resize(entry.index->blocks.size());
    std::size_t number = download.first;
    for (Payload& bytes : download.blocks) {
        used_bytes_ += bytes.size();
        entry.blocks[number] = {.bytes = std::move(bytes),
                                .loaded_ms = entry.used_ms,
                                .place = unread_.emplace(unread_.end(), &entry, number)};
        ++number;
    }
    remote_.report("download", {}, entry.used_ms);
    on_download_(entry.topic);
}

bool ExtentCache::is_current(const Entry& entry) const {
    const member::LockedNotes main = core_.member->lock_notes();
    const cluster::RemoteLog* const log = main.remote_log(entry.topic);
    const cluster::Extent* const extent = log == nullptr ? nullptr : log->find(entry.extent.base);
    return extent != nullptr && extent->object == entry.extent.object;
}

void ExtentCache::fail(Entry& entry, Error error) {
    const bool is_damage = broker::is_damage(error);
    auto conclude = [this, &entry, is_damage, error = std::move(error),
                     alive = std::weak_ptr(core_.alive)](const Status& caught_up) {
        if (alive.expired() || core_.is_closed) return;
        --entry.downloads;
        entry.failed_ms = core_.loop.now_ms();
        entry.error = Error{Errc::kIo, error.message};
        const cluster::Topic* const partition = core_.topic(entry.topic);
        if (is_damage && caught_up && partition != nullptr && is_current(entry)) {
            ++remote_.corrupt_reads;
            list_damage(core_, {{entry.topic, entry.extent}});
            entry.error = Error{
                Errc::kCorruption,
                fmt::format("offsets {} to {} of partition {} cannot be read, because the object "
                            "{}/{} is {} ({}); restore the object, or give the records up by "
                            "deleting those before offset {}; a checkpoint may have them in "
                            "another object (see `walrus-cli topics restore --help`)",
                            entry.extent.base.value, entry.extent.end.value - 1, partition->name,
                            remote_.store().url(), object_key(entry.extent.object),
                            error.code == Errc::kNotFound ? "missing" : "corrupt", error.message,
                            entry.extent.end.value)};
        }
        if (!is_damage || entry.error->code == Errc::kCorruption)
            remote_.report("download", *entry.error, entry.failed_ms);
        on_download_(entry.topic);
    };
    // With old metadata, an object that was rightly deleted would look lost.
    is_damage ? core_.member->read_barrier(std::move(conclude)) : conclude(Status());
}

}  // namespace walrus::broker
