// The index of one log file: where a topic's offsets are.  Derived from the log and never believed
// over it; rebuilt by scanning when its file (<number>.idx) is absent or damaged.
//
// While a file is being written its index grows in an IndexBuilder; when the file is left the
// builder becomes a FileIndex, which is stored beside the file and kept in an IndexCache.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/base/strong.h"

namespace walrus::wal {

// A full data frame of a topic; a reader may enter the log there.
struct IndexEntry {
    std::uint32_t topic_id = 0;
    // From `lsn` on, so many bytes hold every frame of the topic before its next entry, and not
    // much else.  0: not known, in indexes of 0.1.0.
    std::uint32_t length = 0;
    Offset offset;
    Lsn lsn;

    Lsn end() const { return lsn + length; }
};

// Where to read a topic: its frames lie close together from `lsn` up to `end`.
struct Stretch {
    Offset offset;  // Of the frame at `lsn`.
    Lsn lsn;
    std::optional<Lsn> end;       // None: not known.
    bool has_one_record = false;  // It is false if that is not known.
};

// Where a topic goes on, stretch by stretch, in one file.
using Stretches = std::vector<Stretch>;

// A data frame as an index needs to know it.
struct IndexedFrame {
    std::uint32_t topic_id = 0;
    Offset offset;
    Lsn lsn;
    Lsn end;
    bool is_short = false;  // It continues the frame before it, so nobody may enter there.
    std::uint32_t record_count = 1;
};

// What a file knows about a topic that existed when the file was left.
struct IndexTopic {
    std::uint32_t topic_id = 0;
    std::uint32_t entry_count = 0;  // Of this topic in this file.
    std::uint32_t first_entry = 0;  // In the entries, which are sorted by topic and offset.
    Offset end_offset;              // The topic's log end when the file was left.
    // Bytes ever appended to the topic by then.  A sparse index counts only those in its own file.
    std::uint64_t end_bytes = 0;
    // In a sparse index, the topic's previous records are this many WAL files before the first file
    // of the volume.  0 means that this is not known.
    std::uint32_t previous_distance = 0;
};

// A left file's index.  Immutable, so any thread may read it.
class FileIndex {
public:
    FileIndex(std::uint64_t number, std::uint32_t epoch, std::uint64_t left_wall_ms,
              std::vector<IndexTopic> topics, std::vector<IndexEntry> entries,
              bool is_sparse = false);

    // Returns true if the index lists only the topics that have records in its file, as in a log
    // with a topic catalog.  Other indexes list all topics that existed.
    bool is_sparse() const { return is_sparse_; }
    // Returns a copy of a sparse index in which each topic has the given previous_distance.
    std::shared_ptr<const FileIndex> with_links(
        const std::function<std::uint64_t(std::uint32_t topic_id)>& previous_distance) const;

    std::uint64_t number() const { return number_; }
    std::uint32_t epoch() const { return epoch_; }  // Of the file's header.
    std::uint64_t left_wall_ms() const { return left_wall_ms_; }
    const std::vector<IndexTopic>& topics() const { return topics_; }

    // Returns null if the index does not list the topic.
    const IndexTopic* find(std::uint32_t topic_id) const;
    // Of one of topics(), in order.
    std::span<const IndexEntry> entries(const IndexTopic& topic) const {
        return std::span(entries_).subspan(topic.first_entry, topic.entry_count);
    }
    // Puts into `out` the stretches from the last entry at or before `offset` on, until they hold
    // `bytes` or are many.  False: the file has no such frame of the topic.
    bool locate(std::uint32_t topic_id, Offset offset, std::uint64_t bytes, Stretches& out) const;
    std::uint64_t memory_bytes() const;
    // Same topics, totals and entries as one made from the log, whenever the file was left.  An
    // index of 0.1.0 has fewer entries; each must lead to a place of the topic.
    bool agrees_with(const FileIndex& rebuilt) const;

    std::vector<std::byte> encode() const;
    // kCorruption for anything but what encode() made for this file and epoch.
    static Result<std::shared_ptr<const FileIndex>> decode(Bytes bytes, std::uint64_t number,
                                                           std::uint32_t epoch);

private:
    std::uint64_t number_;
    std::uint32_t epoch_;
    std::uint64_t left_wall_ms_;
    std::vector<IndexTopic> topics_;  // Sorted by topic_id.
    std::vector<IndexEntry> entries_;
    bool is_sparse_;
};

// The index of the file that is being written.  The shard's lock guards it.
class IndexBuilder {
public:
    explicit IndexBuilder(std::uint64_t number, std::size_t expected_entries = 8192)
        : number_(number) {
        nodes_.reserve(expected_entries);
    }

    std::size_t entry_count() const { return nodes_.size(); }

    std::uint64_t number() const { return number_; }
    // Notes a data frame.  Sparse: it belongs to the topic's last entry while that begins less than
    // kAnchorInterval before it, unless it is large and far from the frames there.  `chain` is the
    // topic's slot for this builder.
    struct Chain {
        std::uint64_t file = ~std::uint64_t{0};
        std::uint32_t last = 0;    // 1 + position of the topic's last entry.
        std::uint32_t totals = 0;  // 1 + position of the topic's totals.
    };
    void add(Chain& chain, const IndexedFrame& frame);
    bool locate(const Chain& chain, Offset offset, std::uint64_t bytes, Stretches& out) const;
    // Sorts the entries under the topics' totals as of now.
    std::shared_ptr<const FileIndex> finish(std::uint32_t epoch, std::uint64_t left_wall_ms,
                                            std::vector<IndexTopic> topics) &&;
    // Sorts the entries into a sparse index.
    std::shared_ptr<const FileIndex> finish_sparse(std::uint32_t epoch,
                                                   std::uint64_t left_wall_ms) &&;

private:
    // An entry among those of its topic.  Numbers are 1 + position; 0: none.
    struct Node {
        IndexEntry entry;
        std::uint32_t previous = 0;
        std::uint32_t next = 0;
        // An entry further back, so that a search takes a logarithm of steps (a skew-binary
        // ancestor); the first one's is itself.
        std::uint32_t jump = 0;
        std::uint32_t depth = 0;  // Entries before it.
    };
    const Node& node(std::uint32_t number) const { return nodes_[number - 1]; }
    std::uint32_t jump_from(std::uint32_t previous) const;
    std::vector<IndexEntry> entries() const;

    std::uint64_t number_;
    std::vector<Node> nodes_;
    std::vector<IndexTopic> totals_;  // One for each topic with records in this file.
};

// Indexes of left files, up to a budget of bytes; the least recently used go first.  Thread-safe.
class IndexCache {
public:
    explicit IndexCache(std::uint64_t budget_bytes) : budget_(budget_bytes) {}

    std::shared_ptr<const FileIndex> find(std::uint64_t number);
    void insert(std::shared_ptr<const FileIndex> index);
    void erase(std::uint64_t number);

private:
    using Recent = std::list<std::shared_ptr<const FileIndex>>;
    std::mutex mutex_;
    std::uint64_t budget_;
    std::uint64_t used_ = 0;
    Recent recent_;  // Most recently used first.
    std::unordered_map<std::uint64_t, Recent::iterator> by_number_;
};

}  // namespace walrus::wal
