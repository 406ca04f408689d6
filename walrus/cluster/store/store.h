// ReplicaStore: the disk under a node's copies of segments, on the engine's logs.
//
//   write(DiskWrite) -> records -> log of its class, one engine topic per copy -> take_done()
//   plan() + read()  <- the batches behind a boundary, for peers and consumers
//   open() -> take_restored(): every copy with its promises, after a restart
//   next_checkpoint() -> write_checkpoint(): so that open() reads the end of the log only
//
// Each copy is a stream of records (record.h) that a crash cuts to a prefix.  The stream is never
// rewritten: a cut is a record too, and readers pass over what it made void.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/base/ring_queue.h"
#include "walrus/cluster/segments/output.h"
#include "walrus/cluster/segments/segment_node.h"
#include "walrus/cluster/store/adopted.h"
#include "walrus/cluster/store/checkpoint.h"
#include "walrus/cluster/store/copy_index.h"
#include "walrus/cluster/store/copy_log.h"
#include "walrus/cluster/store/found.h"
#include "walrus/cluster/store/record.h"
#include "walrus/cluster/store/replica_limit.h"
#include "walrus/cluster/store/retired_copies.h"
#include "walrus/cluster/store/store_wals.h"
#include "walrus/cluster/store/write_turns.h"
#include "walrus/wal/wal.h"

namespace walrus::replica_store {

struct Options {
    std::string directory;      // Of this store alone.
    std::uint64_t cluster = 0;  // Drawn when the cluster was made; never 0.
    cluster::NodeId node = cluster::kNobody;
    std::uint64_t file_size_bytes = 256 << 20;
    std::uint64_t ring_size_bytes = 64 << 20;  // A batch takes at most a quarter of it.
    wal::ReadCache* read_cache = nullptr;      // As in wal::Options.
    std::uint64_t read_ahead_bytes = 4 << 20;  // As in wal::Options.
    std::uint32_t sort_percent = 10;           // As in wal::Options.
    std::uint64_t rewrite_backlog_bytes = 0;   // As in wal::Options.
    std::uint64_t sync_interval_ms = 200;      // For the durability class os-interval.
    wal::Backend backend = wal::Backend::kAuto;
    wal::Threading threading = wal::Threading::kBackground;
    std::uint64_t max_replicas = kDefaultMaxSegmentReplicas;  // Per durability class.
    // So much is written between two checkpoints, and read again after a crash; more when a
    // checkpoint takes more than a sixteenth of it.
    std::uint64_t checkpoint_every_bytes = 32 << 20;
    // open() reads every copy whole and changes no checkpoint: for who wants to see each batch.
    bool reads_everything = false;
    // The time of the latest record in a batch's data; null, or kAnyTime: it is not known.
    std::int64_t (*latest_ms)(std::string_view data) = nullptr;
    // Where adopted logs are, and who made a batch in them.  "": they are left alone, and what they
    // hold cannot be read.
    std::string adopted_directory = {};
    StampOf stamp_of = nullptr;
    // Called when take_done() has something or the store failed, and when drive() has something to
    // do: by the engine's threads, or inside the calls, but for those of a store that is driven.
    // Must not block or call the store.
    std::function<void()> on_progress;

    // The seams; null means the real one.  They must outlive the store.
    env::Env* env = nullptr;
    Clock* clock = nullptr;
    Random* random = nullptr;
    bool sparse_files = false;             // See wal::Options.
    std::uint64_t disk_reserve_bytes = 0;  // See DiskBudget.
};

// The WAL records that hold a replica.  `log` lives as long as the store.
struct StoredRange {
    wal::Wal* log = nullptr;
    std::string topic = {};
    Offset begin = {};
    Offset end = {};
};

// Memory that a write takes until it is durable, about.
std::uint64_t cost_bytes(const cluster::DiskWrite& write);

// Up to where the machine of a copy trusts it (cluster::RestoredReplica), and its producers there.
struct Trusted {
    cluster::Mark end = {};
    const cluster::ProducerTable* producers = nullptr;
};
// Nothing: there is no such machine (yet).
using FindTrusted = std::function<std::optional<Trusted>(const cluster::SegmentKey&)>;
// Of the node's copies; it outlives the result.
FindTrusted trusted_by(const cluster::SegmentNode& node);

// One thread for each part, but for the reads, drop() and write_checkpoint().  Nothing waits for
// the disk but open(), stop_driving(), flush(), close(), maintain(), drop(), read() and
// write_checkpoint().
//
// Failure: after the first failed write status() is an error, nothing more becomes durable and the
// process must end; the next open() decides what survived.  A full disk is no such failure: writes
// wait for space, in order, and go on with retry().  Nor is a WAL that can hold no further replica:
// the writes of new replicas are deferred until retry() finds capacity, and all others continue.
class ReplicaStore {
public:
    // Recovers, or makes a new store under a new disk id where there is none.
    // kInvalidArgument: an option cannot be, or it belongs to another cluster or node.  kBusy: it
    // is open elsewhere.  kCorruption: what was promised is damaged; replace the node.
    static Result<std::unique_ptr<ReplicaStore>> open(Options options);

    // Whose store is there.  kNotFound: none.  kCorruption: its identity is damaged.
    static Result<Identity> identify(const Options& options);

    // Stops; what take_done() has not reported may be lost, as in a crash.
    ~ReplicaStore();
    // Makes everything durable, with a checkpoint of it, and stops.  The last part closes the WALs.
    Status close(const FindTrusted& find = {});

    cluster::DiskId disk() const { return identity_.disk; }
    // What open() found, for SegmentNode; once.
    std::map<cluster::SegmentKey, cluster::RestoredReplica> take_restored();
    // Returns the retired replicas that open() found, sorted by key; once.  take_restored() does
    // not contain them.  Call it before the first write() or retire().
    std::vector<cluster::RetiredReplica> take_retired();
    // Takes the result of SegmentNode::take_vanished_replicas(), and ignores the replicas of other
    // stores.  The last part to call it waits for the disk.  See StoreWals::lost_power().
    Status record_vanished(const std::vector<cluster::SegmentKey>& keys);
    // Returns the partitions of which the store has a replica.  It visits every replica.
    std::set<cluster::TopicId> partitions() const;
    // Bytes of copies that open() read.
    std::uint64_t restored_bytes() const { return restored_bytes_; }

    // --- parts (parts.cc) ---
    // Moves these partitions to a new part of the store, for another thread.  All parts share the
    // WALs, the checkpoint file and the limit on replicas.  The caller must write a partition only
    // through one part.  `on_progress` can be called until the last part is destroyed.
    // It must precede take_restored(), take_retired() and all writes of all parts.
    std::unique_ptr<ReplicaStore> split_off(const std::vector<cluster::TopicId>& partitions,
                                            std::function<void()> on_progress);
    // Returns the partitions that split_off() cannot move.
    std::set<cluster::TopicId> immovable_partitions() const;
    // Returns true for the part that open() has returned.  It reports what all parts have in
    // common.
    bool is_first_part() const { return adopted_ != nullptr; }
    std::uint32_t part_count() const { return shared_->parts; }
    const Options& options() const { return options_; }

    // For a store without copies.  Durable when it returns; the copies are there with the next
    // open(), until when nobody may use the logs.
    Status adopt(const Adoption& adoption);

    // Allows the formats of cluster version 3 from now on, which older releases cannot open.  It
    // does not block.  Call it regularly, because each WAL is changed when it can be.
    void allow_version3();

    // Shrinks a replica that Output::retired has listed to about 100 bytes of memory.  The replica
    // can still be read, written and removed.  The next checkpoint makes the retirement durable, so
    // after a crash the replica may be in take_restored() again.  An unknown key is ignored.
    void retire(const cluster::SegmentKey& key);

    void write(cluster::DiskWrite write);
    // True: it is as durable as its class says.  False: write() has to take it.
    bool write_now(const cluster::DirectAppend& direct, const cluster::Batch& batch);
    // Writes that became durable since the last call, in the order of each copy's; until the next
    // call.  Those of weaker classes are there at once.
    const std::vector<Done>& take_done();
    bool has_done() const;
    // What promises in logs of weaker classes wait for, unless flush() is called.
    std::optional<CopyLog::Sync> next_sync();
    // Advances by one tick, and returns for how many ticks some WAL has completed none of its
    // pending writes.  Waiting for disk space does not count.
    std::uint32_t tick_stall();
    // Tries again what found no space.
    void retry();
    bool out_of_space() const { return !space_; }
    // kNoSpace, with the cause, while writes wait for space.
    const Status& space() const { return space_; }
    // Lets removals and promises overtake the writes of other replicas that wait for space.  The
    // waiting writes of a removed replica are discarded, and their cost is reported with the
    // removal.
    void submit_urgent_writes();
    // All parts share these two.
    StoreWals& wals() const { return shared_->wals; }
    const DiskBudget& budget() const { return shared_->wals.budget(); }

    // --- the limit on replicas (replica_limit.h) ---
    ReplicaUsage usage() const;
    bool has_replica(const cluster::SegmentKey& key) const {
        return copies_.contains(key) || retired_.find(key) != nullptr;
    }
    // Returns true if batches may start a further replica in the durability class `kept`.
    bool has_capacity(cluster::Durability kept, ReplicaOrigin origin) const;
    // The cost of the writes that wait for capacity.
    std::uint64_t deferred_bytes() const { return deferred_bytes_; }
    // Returns the replicas that have a stream but no batch.  It visits every replica.
    std::vector<cluster::SegmentKey> empty_replicas() const;

    // From now on the calling thread writes the log itself, which saves waking others: drive() has
    // to be called after write(), when event_fd() is readable and after on_progress; maintain() and
    // flush() must not be.  False: this log cannot be written so, and goes on as before.
    bool start_driving() { return disk_log().start_driving(); }
    // Waits for what is in flight.  Fine when it is not driven.
    void stop_driving() { disk_log().stop_driving(); }
    int event_fd() const { return disk_log().event_fd(); }
    // Starts writing and notices what is durable.
    void drive();
    // A log has no room for the moment, and nothing may tell when it has: drive() again soon.
    bool waits_for_room() const { return !waiting_.empty() && !out_of_space(); }
    // By the names of their classes.  They cover all parts.
    std::vector<std::pair<std::string, wal::Stats>> log_stats() const {
        return shared_->wals.stats();
    }
    // Waits until everything submitted is durable.  With Threading::kInline nothing becomes durable
    // otherwise.
    Status flush();
    // Gives the space of removed copies back; dropped(drop(take_garbage())) does it elsewhere.
    Status maintain();
    Garbage take_garbage();
    // Any thread.
    Dropped drop(const Garbage& garbage) const;
    void dropped(const Dropped& result);
    Status status() const;

    // Call it often.  Now and then it takes down what has changed, a little with each call, and
    // then gives what write_checkpoint() is to write and checkpoint_written() to be told of.
    std::optional<Checkpoint> next_checkpoint(const FindTrusted& find);
    // Any thread.  A failure costs time at the next start, and nothing else.
    Status write_checkpoint(const Checkpoint& checkpoint) const;
    void checkpoint_written(const Checkpoint& checkpoint, const Status& written);

    // Batches of the copy from `first`, a boundary below its durable length: at least one, at most
    // `max_bytes` of data unless one alone is more.  kNotFound: there is no such copy.
    Result<ReadPlan> plan(const cluster::SegmentKey& key, std::uint64_t first,
                          std::uint64_t max_bytes) const;
    // Any thread.  kOutOfRange: `first` is no boundary of the copy, or beyond what is durable.
    Result<Found> read(const ReadPlan& plan) const { return look(plan, false); }
    // Never waits: kBusy when the first batch is not in memory.
    Result<Found> read_recent(const ReadPlan& plan) const { return look(plan, true); }
    // Who reads on from there need not look for it.
    void note_end(const cluster::SegmentKey& key, const Place& next);
    // All at once, for SegmentNode::read_done().
    cluster::DiskReadDone read(const cluster::DiskRead& request) const;
    // Returns nothing if there is no such replica.
    std::optional<CopyIndex> index(const cluster::SegmentKey& key) const;
    std::optional<StoredRange> stored_range(const cluster::SegmentKey& key) const;

private:
    struct Copy {
        StreamName stream = {};
        CopyLog* log = nullptr;
        std::string topic = {};                              // Its name there.
        std::shared_ptr<const AdoptedStretch> adopted = {};  // Null: its batches are in the stream.
        CopyIndex index = {};
        std::array<Place, 4> ends = {};  // Of late reads.
        std::size_t next_end = 0;

        // As the stream was sent; for the checkpoint.
        Offset end = {};  // Of the stream.
        cluster::Epoch promised = {};
        cluster::Mark base = {};                      // A boundary, and
        std::vector<cluster::BatchHeader> tail = {};  // all behind it.
        std::uint64_t unsaved_bytes = 0;  // Appended to the stream since its checkpoint entry.
        bool is_listed = false;           // In Saving::unsaved or Saving::taking.
        bool was_retired = false;         // It gets no checkpoint entry until it is retired again.

        const cluster::Mark& last_mark() const { return tail.empty() ? base : tail.back().end; }
    };
    struct SentBatch {
        cluster::BatchHeader header;
        std::int64_t latest_ms;
    };
    // Of the stream: what its frame's heads have up to `head_end`, and the data behind it, which is
    // where it came to this process.
    struct Entry {
        std::size_t head_end = 0;
        Payload data = {};
    };
    struct Frame {
        Done done;  // Ticket 0: more of the same write follows.
        cluster::Durability kept = cluster::Durability::kDisk;
        bool must_last = false;
        std::string heads = {};
        std::vector<Entry> records = {};  // At least one.
        cluster::Mark before = {};
        std::vector<SentBatch> batches = {};                     // One for each record, or none.
        decltype(cluster::DiskWrite::operation) operation = {};  // Without batches.

        void swap_buffers(Frame& other) {
            heads.swap(other.heads);
            records.swap(other.records);
            batches.swap(other.batches);
        }
    };
    struct Removed {
        std::uint64_t frame;
        cluster::SegmentKey key;
        CopyLog* log;
        std::string topic;
        bool was_adopted = false;
    };
    // Of a copy that open() finds.
    struct Restored {
        Copy copy;
        cluster::RestoredReplica replica;
        bool exists = false;
        std::uint64_t read_bytes = 0;

        cluster::Mark end() const {
            return replica.tail.empty() ? replica.trusted : replica.tail.back().end;
        }
    };
    enum class CheckpointPhase { kIdle, kTaking, kTaken, kWriting };
    // The progress towards the next checkpoint.
    struct Saving {
        CheckpointPhase phase = CheckpointPhase::kIdle;
        std::set<cluster::SegmentKey> unsaved;  // Active replicas that changed since their entry.
        std::set<cluster::SegmentKey> taking;   // Those that the next checkpoint still needs.
        std::deque<StreamName> finished;        // Retired or removed, and not in an entry yet.
        Checkpoint next;                        // The entries that are not written yet.
        std::uint64_t next_finished = 0;        // The number of finished replicas in `next`.
        std::uint64_t unsaved_bytes = 0;        // The sum over the active replicas.
        std::uint64_t unwritten_bytes = 0;      // Stream bytes that `next` or `finished` cover.
        std::uint64_t taken_frames = 0;  // `next` covers so many frames of the WAL of class disk.
        std::uint64_t active_bytes = 0;  // The size of the last entries for active replicas.
        std::uint32_t retry_calls = 0;   // Calls until the next attempt.
        std::uint32_t waited_calls = 0;  // Calls since `finished` was empty.
        bool has_version1 = false;       // The checkpoint of an earlier release exists.
    };
    // What a start has read from the checkpoint, except for the retired replicas.
    struct Loaded {
        std::map<cluster::SegmentKey, SavedCopy> active;
        std::set<cluster::SegmentKey> from_version1;
        std::vector<StreamName> lossy;
        std::string fault;  // Why the checkpoint has to be deleted; empty if it is sound.
    };

    // What all parts of a store have in common.
    struct Shared {
        Shared(wal::Options of_disk, const Options& options)
            : wals(std::move(of_disk), options.directory, options.disk_reserve_bytes) {}

        StoreWals wals;
        std::unique_ptr<CheckpointFile> checkpoint_file;
        std::array<std::atomic<std::uint64_t>, 3> replica_counts = {};  // By durability class.
        WriteTurns turns;
        std::uint32_t parts = 1;
        std::atomic<std::uint32_t> closed_parts = 0;
    };

    explicit ReplicaStore(Options options) : options_(std::move(options)) {}

    Status open_log();
    void release_adopted();
    Status read_identity();
    Status write_identity(env::Env& env) const;
    static Error corrupt(const Options& options, const std::string& what);
    std::int64_t latest_ms(std::string_view data) const;

    // parts.cc
    // Adds a writer for each WAL that exists.
    void add_writers();
    // Returns this part's writer for the durability class, and creates the WAL if necessary.
    Result<CopyLog*> writer_for(cluster::Durability durability);
    CopyLog& disk_log() const { return *logs_.front(); }
    bool has_turn() const { return shared_->turns.may_write(&options_.on_progress); }
    // Follows an attempt to submit the waiting frames.
    void pass_turn(bool has_submitted);
    void move_partition(cluster::TopicId id, ReplicaStore& to);

    // restore.cc
    Status restore();
    void load_checkpoint(Loaded& loaded);
    // Replaces what the checkpoint has said about the replica so far.
    void load_entry(SavedCopy saved, Loaded& loaded);
    // Removes the entry of a stream from what was loaded, and returns it.
    std::optional<SavedCopy> take_entry(const StreamName& stream, Loaded& loaded);
    // Drops the entries of streams that do not exist.
    void drop_unused_entries(const Loaded& loaded);
    Status discard_checkpoint(const std::string& fault);
    Status restore(CopyLog& log, const wal::TopicInfo& topic, Loaded& loaded);
    Result<Restored> restore_copy(CopyLog& log, const StreamName& stream,
                                  const wal::TopicInfo& topic,
                                  std::optional<SavedCopy> saved) const;
    static Status begin_saved(Restored& to, SavedCopy saved);
    Status replay(Restored& to, Offset at, Record record) const;
    Status replay(Restored& to, Offset at, const StoredBatch& stored) const;
    static Status replay(Restored& to, Offset at, const cluster::CutTo& cut);
    static Status replay(Restored& to, AdoptedStretch stretch);
    NeededTopics needed_topics() const;

    void split(const cluster::DiskWrite& write, cluster::StoreBatches& store);
    void submit_waiting();
    void submit_frames();
    Status submit(const Frame& frame, bool is_urgent = false);
    Result<Copy*> copy_for(const cluster::SegmentKey& key, cluster::Durability kept);
    void note_sent(Copy& copy, const Frame& frame, Offset at);
    void add_garbage(Removed removed);
    Result<Found> look(const ReadPlan& plan, bool recent) const;

    // replica_limit.cc
    std::atomic<std::uint64_t>& replica_count(const CopyLog& log);
    // Keeps the frame, and so every later one of its replica, until there is capacity.
    void defer(Frame frame);
    // Submits the deferred writes, replica by replica, until one is deferred again.
    void resume_deferred();

    // retirement.cc
    // Makes a retired replica active for a write.  Returns null if the replica is not retired.
    Copy* reactivate(const cluster::SegmentKey& key);
    void erase_copy(const Copy& copy);

    // checkpoints.cc
    void list_unsaved(Copy& copy, std::uint64_t bytes);
    static bool save(Copy& copy, const FindTrusted& find, std::string& entries);
    // Adds entries of about `max_bytes` to the next checkpoint, for active replicas.
    void take_changes(const FindTrusted& find, std::uint64_t max_bytes);
    // Adds entries for up to `count` retired or removed replicas.
    void take_finished(std::uint64_t count);
    std::uint64_t checkpoint_due_bytes() const;
    // Leaves the phase kIdle if a checkpoint is due.
    void start_checkpoint_if_due();
    void take_active_replicas();
    Checkpoint taken_checkpoint() const;

    const Options options_;
    env::Env* env_ = nullptr;
    Identity identity_;
    std::map<cluster::SegmentKey, Copy> copies_;  // The active replicas.
    RetiredCopies retired_;
    ReadEnds read_ends_;
    std::set<cluster::SegmentKey> adopted_keys_;
    bool has_taken_retired_ = false;
    bool allows_version3_ = false;
    std::map<cluster::SegmentKey, cluster::RestoredReplica> restored_;
    std::uint64_t restored_bytes_ = 0;
    std::uint64_t last_life_ = 0;  // Of a copy that was made; drawn at random at the start.
    RingQueue<Frame> waiting_;     // For space, or for room in the log.
    Frame spare_frame_;            // Empty buffers for the next frame.
    std::vector<Bytes> heads_;     // Of the frame that is being sent.
    std::vector<Bytes> rests_;
    std::string head_;                                // Of write_now().
    std::vector<std::optional<std::uint32_t>> crcs_;  // Of the rests.
    Status space_;
    StallTimer ring_stall_;
    std::map<cluster::SegmentKey, std::vector<Frame>> deferred_;
    std::uint64_t deferred_bytes_ = 0;
    std::vector<Done> done_;  // Of the last take_done().
    std::deque<Removed> garbage_;
    std::multimap<cluster::SegmentKey, CopyLog*> removing_;  // The replicas in garbage_.
    bool needs_release_ = false;                             // Of adopted logs.

    Saving saving_;

    Status health_;
    bool is_closed_ = false;
    std::unique_ptr<AdoptedLogs> adopted_;  // Only the first part has them.
    std::shared_ptr<Shared> shared_;
    std::vector<CopyLog*> logs_;  // This part's writers.  That of class disk is the first.
};

}  // namespace walrus::replica_store
