// Shard: one log with its topics.  Ties writer, table, index and readers together; the facade
// (wal.cc) picks the shard and checks what callers pass in.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "walrus/base/plausible_time.h"
#include "walrus/base/ring_queue.h"
#include "walrus/wal/catalog/topic_catalog.h"
#include "walrus/wal/catalog/volume_finder.h"
#include "walrus/wal/keeper.h"
#include "walrus/wal/left_file.h"
#include "walrus/wal/log_files.h"
#include "walrus/wal/read/log_index.h"
#include "walrus/wal/read/topic_reader.h"
#include "walrus/wal/rewrite/sort_plan.h"
#include "walrus/wal/rewrite/sorter.h"
#include "walrus/wal/rewrite/volume_uses.h"
#include "walrus/wal/space.h"
#include "walrus/wal/topic_table.h"
#include "walrus/wal/wal.h"
#include "walrus/wal/write/deliveries.h"
#include "walrus/wal/write/log_writer.h"

namespace walrus::wal {

struct ShardConfig {
    const Options* options = nullptr;  // Seams resolved; outlives the shard.
    std::uint32_t number = 0;
    std::string directory;
    std::uint64_t file_size = 0;
    bool direct = false;
    bool mapped = false;
    bool uring = false;
    // Called before the directory gets its first sorted file.
    std::function<Status()> allow_sorted;
    // Raises the directory to format 3.
    std::function<Status()> allow_catalog;
    bool has_catalog = false;  // The directory has format 3 already.
};

// Transfers of a log in flight at a time.
inline constexpr std::size_t kQueueDepth = 4;
// Readers that wait for the next read of their topic.
inline constexpr std::size_t kIdleReaders = 8;

// Thread-safe.  Methods are those of the facade, which documents them.
class Shard final : public LogOwner, private Chores {
public:
    using Admission = LogWriter::Admission;

    static Result<std::unique_ptr<Shard>> open(ShardConfig config);
    ~Shard() override;
    Status close();

    Result<Offset> append(std::string_view topic, const BatchSource& source);
    Result<Ticket> append_async(std::string_view topic, const BatchSource& source,
                                AckCallback callback, Admission admission = Admission::kData);
    Status wait(Lsn end);
    Status sync();

    Result<RecordBatch> read(std::string_view topic, ReadOptions options, std::uint64_t max_bytes,
                             std::uint64_t max_records);
    Result<RecordBatch> read_at(std::string_view topic, Offset offset, std::uint64_t max_bytes,
                                bool memory_only = false);
    Result<bool> wait_for(std::string_view topic, Offset offset, std::uint64_t timeout_ms);

    Result<Offset> position(std::string_view topic, std::string_view consumer);
    Status commit(std::string_view topic, std::string_view consumer, Offset offset);
    Status seek(std::string_view topic, std::string_view consumer, Offset offset);
    Status delete_cursor(std::string_view topic, std::string_view consumer);
    Result<std::map<std::string, Offset>> cursors(std::string_view topic);

    Status create_topic(std::string_view topic);
    Status delete_topic(std::string_view topic);
    // Stages the deletion.  It is acknowledged when wait_deleted() returns for the result.
    Result<Lsn> start_deleting(std::string_view topic);
    Status wait_deleted(Lsn end);
    Result<Offset> end_offset(std::string_view topic);
    Status for_each_topic(const std::function<Status(const TopicInfo&)>& visit);
    Result<TopicInfo> topic(std::string_view topic);
    Status mark(std::string_view topic, bool clean);
    Status truncate_head(std::string_view topic, Offset offset);
    Status set_retention(std::string_view topic, const Retention& retention);
    Result<std::uint64_t> run_retention();
    Result<std::unique_ptr<Driver>> make_driver(std::function<void()> wake);
    void add_stats(Stats& to);
    Status space() const;
    void request_catalog();
    bool has_catalog() const { return has_catalog_; }

private:
    // What becomes readable or durable when the log is so up to `end`.
    struct Pending {
        TopicPtr topic;
        Lsn end;
        Offset offset;
        std::uint64_t group = 0;
    };
    struct ControlFrame {
        ControlKind kind = ControlKind::kNone;
        Offset operand;  // Its meaning is the kind's.
        Bytes body;
    };
    struct Appended {
        Offset first_offset;
        Lsn end;
        std::uint64_t group = 0;
    };

    explicit Shard(ShardConfig config);

    // --- LogOwner ---
    std::uint64_t roll_bytes() override {
        return has_catalog_ ? TopicTable::empty_snapshot_bytes() : table_.snapshot_bytes();
    }
    void entered_file(std::uint64_t left) override;
    void progressed() override;
    bool deliver(std::size_t at_most) override { return deliveries_.deliver(at_most); }
    void poisoned(const Error& cause) override;

    // --- Chores (shard_chores.cc) ---
    bool has_index_to_store() override;
    void store_left_indexes(MutexLock& lock) override;
    Result<std::uint64_t> try_retention() override;
    Result<bool> try_sorting(bool space_only) override;
    void store_index(const FileIndex& index);

    // --- topic catalog (catalog/shard_catalog.cc) ---
    // Raises the directory to format 3 if that was requested.  The next file uses the catalog.
    Status adopt_catalog();
    // Fails with kUnsupported in a log of format 3.
    Status check_no_catalog(std::string_view topic) const;
    // Stores the sparse index of a durable file, adds the file to the catalog, and drops the topics
    // from the table that have not changed since.  Without the lock.
    Status commit_to_catalog(const FileIndex& index);
    // Returns true if the volume must be neither deleted nor rewritten yet.  Under the lock.
    bool is_needed_for_recovery(const Volume& volume) const;
    // As locate(), in the files that the catalog has.  Returns false if the offset is older.
    Result<bool> locate_by_catalog(const Volumes& volumes, std::uint32_t topic_id, Offset offset,
                                   std::uint64_t bytes, Stretches& out);

    // --- opening (shard.cc) ---
    Status recover_and_start();
    Result<std::unique_ptr<env::MappedRing>> recover_log(struct RecoveredLog& recovered);
    Status begin_reign(MutexLock& lock);
    LogFilesConfig files_config() const;
    Status make_first_file(std::optional<Lsn>& unfilled);
    void stage_snapshot();
    std::uint64_t calendar_ms() {  // Under the lock.
        return calendar_.at(options_.clock->wall_ms(), options_.clock->monotonic_ns() / 1'000'000);
    }
    bool threaded() const { return config_.options->threading == Threading::kBackground; }

    // --- appending (shard.cc) ---
    Result<Appended> append_locked(MutexLock& lock, std::string_view topic,
                                   const BatchSource& source, bool waits,
                                   Admission admission = Admission::kData);
    Result<TopicState*> find_or_create(MutexLock& lock, std::string_view topic,
                                       std::uint64_t more_bytes,
                                       Admission admission = Admission::kData);
    // Fails with kResourceExhausted if the log cannot hold a further topic.
    Status check_topic_limits(std::string_view topic) const;
    // Removes a topic whose deletion was staged.
    void erase_topic(std::uint32_t id);
    Result<Appended> stage_control(MutexLock& lock, TopicState& topic, const ControlFrame& frame);
    // Stages the frame, applies `change` under the same lock and waits for the acknowledgement.
    Status control(MutexLock& lock, TopicState& topic, const ControlFrame& frame,
                   const std::function<void()>& change);
    void note_pending(TopicState& topic, Lsn end, std::uint64_t group);
    bool too_much_outstanding(std::uint64_t bytes) const {
        return !deliveries_.empty() &&
               deliveries_.bytes() + bytes > options_.limits.max_outstanding_bytes;
    }
    Status wait_outstanding(MutexLock& lock, std::uint64_t bytes);

    // --- reading (shard_read.cc) ---
    Result<TopicPtr> existing(std::string_view topic);
    Result<RecordBatch> read_records(const TopicPtr& topic, Offset from, const ReadLimit& limit);
    std::unique_ptr<TopicReader> take_reader(std::uint32_t topic_id, Offset from, bool fresh);
    void put_reader(std::unique_ptr<TopicReader> reader);
    // Frees the read buffers if nothing has been read since the previous call.
    void free_idle_read_buffers();
    Status locate(std::uint32_t topic_id, Offset offset, std::uint64_t bytes, Stretches& out);
    Status locate_in_memory(std::uint32_t topic_id, Offset offset, std::uint64_t bytes,
                            Stretches& out);
    Result<std::shared_ptr<const FileIndex>> index_of(std::uint64_t number, bool cache = true);
    // Everything before the file that is written.
    Volumes left_volumes();
    // Position of the first of them that ends behind the topic's offset; their number if none does.
    Result<std::size_t> find_volume(std::span<const Volume> left, std::uint32_t topic_id,
                                    Offset offset);
    Result<std::shared_ptr<CursorState>> cursor_of(TopicState& topic, std::string_view consumer);
    Status check_range(const TopicState& topic, Offset offset) const;
    TopicInfo info(const TopicState& topic) const;

    // --- giving up (shard_retention.cc) ---
    Result<Offset> retained_from(const TopicState& topic, const Retention& policy);
    Status truncate_by_policy();
    Result<std::uint64_t> retention_pass();  // Under retention_mutex_.
    // Takes the lock for one topic only, so that appends do not wait for a whole index.
    std::optional<Offset> log_start_of(std::uint32_t topic_id);
    Result<bool> is_first_volume_dead();
    Result<std::uint64_t> bytes_before(std::uint32_t topic_id, Offset offset);

    // --- sorting (shard_sort.cc), under retention_mutex_ ---
    // A small step.  False: nothing is worth it.
    Result<bool> sort_some(bool space_only);
    Result<std::optional<SortJob>> plan_sorting(bool space_only);
    // Brings uses_ up to date, or as far as one pass may.  Returns true if it is up to date.
    Result<bool> measure_volumes(std::span<const Volume> volumes, const FileRange& changed);
    Result<SortJob> make_job(const Volumes& sources, std::vector<std::uint64_t> to_read);
    // Fills in the live topics of a job whose sources have sparse indexes.
    Status link_topics(SortJob& job);
    Status put_in_place(const Sorter& sorter);

    const ShardConfig config_;
    const Options& options_;
    DurabilityClass durability_;  // Disk instead of one whose ring takes no stores.
    std::unique_ptr<LogFiles> files_;
    std::unique_ptr<env::MappedRing> ring_;
    std::unique_ptr<LogWriter> writer_;
    std::unique_ptr<CacheLoader> cache_;  // Null without Options::read_cache.
    std::optional<Keeper> keeper_;        // As soon as there is a writer.
    std::shared_ptr<BufferPool> buffers_;
    IndexCache index_cache_;
    TopicCatalog catalog_;
    VolumeFinder finder_;
    std::atomic<bool> has_catalog_;  // The directory has format 3.  It changes under the lock.
    std::atomic<bool> wants_catalog_ = false;
    std::mutex committing_mutex_;  // One file is added to the catalog at a time.

    // Guarded by writer_->mutex().
    TopicTable table_;
    std::unique_ptr<IndexBuilder> builder_;
    std::uint32_t file_epoch_ = 0;  // Of the current file's header.
    std::map<std::uint64_t, std::shared_ptr<LeftFile>> left_;
    RingQueue<Pending> pending_;
    Deliveries deliveries_;
    PlausibleTime calendar_;
    bool reign_pending_ = false;
    bool snapshot_pending_ = false;  // The current file does not begin with one yet.
    std::uint64_t followers_ = 0;
    CondVar follow_;
    std::uint64_t given_up_ =
        0;                    // Truncations and deletions: what may have made a volume worth it.
    FileRange lost_records_;  // Files in which records died since the last plan.
    bool catalog_failed_ = false;  // The next retention pass allows another attempt.
    bool closing_ = false;
    Stats stats_;

    std::mutex readers_mutex_;
    std::vector<std::unique_ptr<TopicReader>> readers_;  // Idle ones, most recently used last.
    bool has_returned_reader_ = false;                   // Since the last free_idle_read_buffers().
    std::mutex storing_mutex_;                           // One index file is written at a time.
    std::mutex retention_mutex_;                         // One retention pass at a time.
    // Guarded by retention_mutex_.
    std::unique_ptr<Sorter> sorter_;
    VolumeUses uses_;
    std::set<std::uint64_t> left_as_it_is_;       // Volumes that could not be sorted.
    std::shared_ptr<const Volumes> planned_for_;  // Nothing was worth it then,
    std::uint64_t planned_given_up_ = 0;          // nor with so much given up.
    std::uint64_t planned_writing_ = 0;           // while this log file was in use.
    bool planned_space_only_ = false;
};

}  // namespace walrus::wal
