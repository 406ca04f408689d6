// ExtentCache: downloads and keeps the indexes and blocks that one event loop reads.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/remote/object_format.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

// Downloads in flight count against the memory limit.  A block that was downloaded but not read yet
// is evicted only after some seconds, so many readers wait for memory instead of wasting downloads.
// Used on the loop.  `core` must outlive it, and must have an object store.
class ExtentCache {
public:
    struct Entry;
    using BlockList = std::list<std::pair<Entry*, std::size_t>>;

    struct Block {
        Payload bytes = {};  // It is empty unless the block is loaded.
        bool is_loading = false;
        bool was_read = false;
        std::uint64_t loaded_ms = 0;
        BlockList::iterator place = {};  // It is valid while there are bytes.

        bool is_loaded() const { return bytes.size() > 0; }
        bool is_missing() const { return !is_loaded() && !is_loading; }
    };
    struct Entry {
        cluster::TopicId topic = 0;
        cluster::Extent extent = {};
        std::shared_ptr<const ExtentIndex> index = {};
        std::vector<Block> blocks = {};  // It has one for each block of the index.
        std::uint32_t downloads = 0;     // The number in flight.
        std::optional<Error> error = {};
        std::uint64_t failed_ms = 0;
        std::uint64_t used_ms = 0;
    };
    // Reading ahead leaves a part of the memory to readers that wait.
    enum class Need : std::uint8_t { kNow, kAhead };

    // Calls `on_download` with the partition whenever a download has ended.
    ExtentCache(Core& core, std::function<void(cluster::TopicId)> on_download);

    // The result is valid until the next sweep().
    Entry& open(cluster::TopicId topic, const cluster::Extent& extent);
    // Returns true shortly after a failed download.  No other one must be started meanwhile.
    bool is_backing_off(const Entry& entry) const;

    // These two start a download.  They return false if there is no memory for it.  The index of a
    // small extent comes together with its blocks.
    bool load_index(Entry& entry, Need need);
    bool load_blocks(Entry& entry, std::size_t first, std::size_t end, Need need);
    void note_read(Entry& entry, std::size_t block);
    // Keeps only a few of the blocks that have been read.  A lone reader does not need them again,
    // and reusing their memory costs much less than touching new pages.
    void drop_read_blocks();

    // Frees the extents that have not been used for a while.
    void sweep();
    bool empty() const { return entries_.empty(); }
    // Waits for running downloads, and discards their results.
    void close() { jobs_.stop(); }

private:
    struct Download {
        std::shared_ptr<const ExtentIndex> index = {};
        std::size_t first = 0;
        std::vector<Payload> blocks = {};
    };

    // Evicts blocks until `bytes` more fit, and then counts them.
    bool reserve(cluster::TopicId topic, std::uint64_t bytes, Need need);
    // Evicts recent unread blocks of the partition, so that no reader waits for its own read-ahead.
    // Evicts nothing, and returns false, if they have less than `bytes`.
    bool evict_read_ahead(cluster::TopicId topic, std::uint64_t bytes);
    void evict(Entry& entry, std::size_t block);
    void finish(Entry& entry, Download download);
    // Decides whether the error is the object's fault, and passes it to the readers.
    void fail(Entry& entry, Error error);
    bool is_current(const Entry& entry) const;

    Core& core_;
    RemoteContext& remote_;
    const std::function<void(cluster::TopicId)> on_download_;
    std::map<std::tuple<cluster::ObjectId, std::uint32_t, cluster::TopicId>, Entry> entries_;
    BlockList unread_;  // In the order of their arrival.
    BlockList read_;    // The least recently read block is the first.
    std::uint64_t used_bytes_ = 0;
    std::uint64_t read_bytes_ = 0;  // The size of the blocks in `read_`.
    member::Jobs jobs_;
};

}  // namespace walrus::broker
