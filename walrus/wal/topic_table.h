// TopicTable: what a shard knows about its topics and their cursors.  Pure: the shard's lock guards
// it, and recovery rebuilds it by applying the log's frames in order.
//
// Every log file begins with the whole table (kSnapshot frames), so recovery needs no other file.
// In a log of format 3 the files begin with an empty snapshot instead.  The table then holds only
// the topics that have changed in recent files, and takes the others from the TopicCatalog.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/base/strong.h"
#include "walrus/wal/catalog/topic_catalog.h"
#include "walrus/wal/frame.h"
#include "walrus/wal/options.h"
#include "walrus/wal/read/log_index.h"

namespace walrus::wal {

struct CursorState {
    Offset committed;               // Where the log says it stands.
    Offset position;                // Where the next read begins.  The shard's lock guards both.
    std::uint32_t unpersisted = 0;  // Records read since `committed` was last written.
    // Held across a checkpointing read, so that concurrent readers take turns.
    std::mutex reading;
};

struct TopicState {
    std::uint32_t id = 0;
    std::string name;
    bool deleted = false;
    bool clean = true;
    Offset log_start;
    Offset log_end;
    Offset readable;                // High watermark.  Invariant: log_start <= readable <= log_end.
    Offset durable;                 // Invariant: durable <= log_end.
    std::uint64_t end_bytes = 0;    // Frame bytes appended since the topic began.
    std::uint64_t start_bytes = 0;  // Of them, those before log_start, as far as known.
    std::optional<Retention> retention;
    std::map<std::string, std::shared_ptr<CursorState>, std::less<>> cursors;
    IndexBuilder::Chain chain;
};

using TopicPtr = std::shared_ptr<TopicState>;

// What an index needs to know of a data frame.
inline IndexedFrame indexed(const Frame& frame) {
    const FrameHeader& header = frame.header;
    return {header.topic_id,         header.first_offset, header.lsn,
            header.lsn + frame.size, frame.is_short,      header.record_count};
}

class TopicTable {
public:
    // For a topic that only the catalog has, find() returns a copy, which must not be changed.
    TopicPtr find(std::string_view name) const;
    TopicPtr find(std::uint32_t id) const;
    // Returns a topic that is about to change, or null.  It stays in the table until evict().  The
    // plain pointer is valid under the lock only.
    TopicState* load(std::string_view name);
    TopicPtr load(std::uint32_t id);
    // Returns nothing if the topic does not exist.
    std::optional<Offset> log_start(std::uint32_t id) const;
    // Visits the topics with ids in [from, to).
    void visit(std::uint64_t from, std::uint64_t to,
               const std::function<void(const TopicState&)>& visit) const;
    std::size_t size() const { return size_; }
    // Returns all topics, except those that only the catalog has.
    const std::map<std::uint32_t, TopicPtr>& all() const { return by_id_; }

    std::uint32_t next_id() const { return next_id_; }
    TopicPtr create(std::uint32_t id, std::string_view name);
    void erase(std::uint32_t id);
    std::shared_ptr<CursorState> cursor(TopicState& topic, std::string_view consumer);
    void erase_cursor(TopicState& topic, std::string_view consumer);

    // --- snapshot ---
    // Upper bound of the log bytes that write_snapshot() will take.
    std::uint64_t snapshot_bytes() const;
    // Calls emit(flags, count, body) for each frame, at least once.
    using EmitSnapshot = std::function<void(std::uint8_t flags, std::uint32_t count, Bytes body)>;
    void write_snapshot(std::uint64_t wall_ms, const EmitSnapshot& emit) const;
    std::vector<IndexTopic> index_topics() const;
    // The same for the empty snapshot of a log with a catalog.
    static std::uint64_t empty_snapshot_bytes();
    static void write_empty_snapshot(std::uint64_t wall_ms, const EmitSnapshot& emit);
    // Finishes the index of the file whose frames the table has followed to the end.
    std::shared_ptr<const FileIndex> finish_index(IndexBuilder&& builder, std::uint32_t epoch,
                                                  std::uint64_t left_wall_ms) const;

    // --- catalog ---
    // Gives an empty table its catalog, which must outlive it.
    void attach(const TopicCatalog& catalog);
    // The changes that follow belong to this WAL file.
    void enter_file(std::uint64_t number) { file_ = number; }
    // The current file begins with an empty snapshot.  The first call hands all existing topics to
    // the catalog, as changes of that file.
    void use_catalog();
    bool uses_catalog() const { return uses_catalog_; }
    // Returns the first file that began with an empty snapshot, if uses_catalog().
    std::uint64_t catalog_from() const { return catalog_from_; }
    // Returns the changes of a closed file that the catalog lacks.
    std::shared_ptr<const TopicChanges> changes_in(std::uint64_t file) const;
    // The next three free memory after the catalog has committed `file`.
    void forget_changes(std::uint64_t file) { changes_.erase(file); }
    void forget_deleted(std::span<const std::uint32_t> ids);
    // Examines `count` topics from the id `from` on, and drops those that have not changed after
    // `file`.  Returns the id at which to continue, or nothing at the end.
    std::optional<std::uint32_t> evict(std::uint64_t file, std::uint32_t from, std::size_t count);

    // --- recovery ---
    // Applies one frame in log order.  kCorruption: the frame contradicts what came before.
    Status apply(const Frame& frame);
    // A complete snapshot was applied; without one the table cannot be trusted.
    bool complete() const { return complete_; }
    // Returns true if the table began at an empty snapshot without a catalog.  It then knows only
    // the topics of the frames that it has applied, and calls them "#id" if it lacks their names.
    bool is_partial() const { return is_partial_; }
    // When the newest file was entered, as its snapshot says.
    std::uint64_t entered_wall_ms() const { return entered_wall_ms_; }

private:
    struct Hash {
        using is_transparent = void;
        std::size_t operator()(std::string_view s) const {
            return std::hash<std::string_view>{}(s);
        }
    };
    static std::uint64_t entry_size(const TopicState& topic);
    static TopicPtr state_of(CatalogTopic topic);
    TopicPtr insert(TopicPtr topic);
    void remove(TopicState& topic);
    // Returns true if a topic that the table lacks has to be looked up in the catalog.
    bool reads_catalog() const { return uses_catalog_ && catalog_ != nullptr; }
    TopicChanges& changes();
    Status apply_empty_snapshot(const Frame& frame);
    Status apply_batch(const Frame& frame);
    Status apply_control(const Frame& frame);
    Status apply_create(const Frame& frame);
    Status apply_snapshot(const Frame& frame);
    Status decode_entry(Bytes& body);

    std::unordered_map<std::string, TopicPtr, Hash, std::equal_to<>> by_name_;
    // An entry of `by_name_`, or null.  An append loads its topic before and after it reserves
    // space, and this saves the second lookup.
    TopicState* last_loaded_ = nullptr;
    std::map<std::uint32_t, TopicPtr> by_id_;
    std::size_t size_ = 0;
    std::uint32_t next_id_ = 1;
    std::uint64_t entry_bytes_ = 0;
    bool complete_ = false;
    std::uint64_t entered_wall_ms_ = 0;
    std::unique_ptr<TopicTable> incoming_;  // A snapshot whose last frame has not come yet.

    const TopicCatalog* catalog_ = nullptr;
    bool uses_catalog_ = false;
    bool is_partial_ = false;
    std::uint64_t catalog_from_ = 0;
    std::uint64_t file_ = 0;
    std::map<std::uint64_t, std::shared_ptr<TopicChanges>> changes_;  // By file.
    std::set<std::uint32_t> deleted_;  // Deleted topics that the catalog may still have.
};

// Body of a kSetRetention frame.
inline constexpr std::size_t kRetentionBodySize = 32;
void encode_retention(const Retention& retention, std::byte* to);

}  // namespace walrus::wal
