// TopicCatalog: the topics of a log of format 3, as of the beginning of one WAL file.
//
// The catalog is stored as a journal with one group of entries for each closed WAL file, so writing
// it costs what has changed.  Recovery loads it and replays the WAL files from next_file() on.  The
// stored format is in walrus/spec/wal_format.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "walrus/base/compact_map.h"
#include "walrus/base/result.h"
#include "walrus/base/strong.h"
#include "walrus/wal/journal_file.h"
#include "walrus/wal/read/log_index.h"

namespace walrus::wal {

struct CatalogTopic {
    std::uint32_t id = 0;
    std::string name = {};
    Offset log_end = {};
    std::uint64_t end_bytes = 0;
    // All records of the topic were written to the WAL files from `first_file` to `last_file`.
    std::uint64_t first_file = 0;
    std::uint64_t last_file = 0;
};

// The topics that were created and deleted while one WAL file was written.
struct TopicChanges {
    std::vector<CatalogTopic> created;
    std::vector<std::uint32_t> deleted;
};

// Thread-safe, except that only one thread at a time may call load() or commit().  The other
// methods never wait for the disk.
class TopicCatalog {
public:
    // A topic gets a waypoint, which names a WAL file and an offset, once per this many bytes.
    static constexpr std::uint64_t kWaypointBytes = 512 << 10;

    TopicCatalog(env::Env& env, std::string directory);

    // Reads the stored catalog up to its last complete group.  Without a file the catalog stays
    // empty.  Unless `read_only` is set, what was read is durable on return.
    Status load(bool read_only);
    // Adds the closed and durable WAL file of `index`, which must be next_file() unless the catalog
    // is empty.  The change is durable on return.  After a failure nothing has changed in memory,
    // and the call may be repeated.
    Status commit(const FileIndex& index, const TopicChanges& changes);

    // Returns true if no WAL file has been committed.
    bool empty() const { return next_file_ == 0; }
    // Returns the first WAL file that did not begin with the topic table.
    std::uint64_t first_file() const { return first_file_; }
    // Returns the first WAL file whose changes the catalog lacks.
    std::uint64_t next_file() const { return next_file_; }
    // Returns the highest id that a topic has had in the committed files, or 0.
    std::uint32_t highest_id() const { return highest_id_; }
    const std::string& path() const { return journal_.path(); }

    std::size_t size() const;
    bool contains(std::uint32_t id) const;
    std::optional<CatalogTopic> find(std::uint32_t id) const;
    std::optional<CatalogTopic> find(std::string_view name) const;
    // Returns the topics with ids in [from, to).
    std::vector<CatalogTopic> list(std::uint64_t from, std::uint64_t to) const;
    // Returns a WAL file that has records of the topic, at or after the file with `offset`.  The
    // files between these two have less than kWaypointBytes of the topic.
    std::optional<std::uint64_t> file_at_or_after(std::uint32_t id, Offset offset) const;

private:
    struct Entry {
        Offset log_end;
        std::uint64_t end_bytes = 0;
        std::uint64_t first_file = 0;
        std::uint64_t last_file = 0;
        std::string text;  // The length of the name in one byte, the name, and the waypoints.

        std::string_view name() const;
        std::string_view waypoints() const;
    };
    struct NameHash {
        std::uint32_t hash = 0;
        std::uint32_t id = 0;
    };

    static CatalogTopic describe(std::uint32_t id, const Entry& entry);
    // Writes the entries of all topics.
    Status write_topics(const JournalFile::Write& write) const;
    // Applies one entry of the journal.  kCorruption: the entry is malformed or impossible.
    Status apply(Bytes body);
    // Each of these applies one item from the front of `left`.  Returns false if it is invalid.
    bool apply_topic(Bytes& left);
    bool apply_deleted(Bytes& left);
    bool apply_appended(Bytes& left);
    bool apply_commit(Bytes& left);

    JournalFile journal_;
    std::uint64_t rewritten_bytes_ = 0;  // The size of the journal after its last rewrite.
    std::atomic<std::uint64_t> first_file_ = 0;
    std::atomic<std::uint64_t> next_file_ = 0;
    std::atomic<std::uint32_t> highest_id_ = 0;

    // The thread in commit() is the only writer, so it reads these without the mutex.
    mutable std::mutex mutex_;
    CompactMap<std::uint32_t, Entry> topics_;
    // The number of buckets is bounded, so growth never pauses a lookup for a large rehash.
    std::unordered_map<std::uint16_t, std::vector<NameHash>> names_;
};

}  // namespace walrus::wal
