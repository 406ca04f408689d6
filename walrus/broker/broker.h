// Broker: topics as the servers of both protocols see them; cluster_broker.h is behind it.
//
// A topic has one or more partitions, each a sequence of records.  What is stored are Kafka's
// record batches (records/record_batch.h); a PUT of the text protocol is a batch of
// one record, with the payload as its value.
//
// Everything here is called on the loop and calls back on the loop, once for each call; the
// callback may run before the call returns.  A call whose answer must wait does not block.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"
#include "walrus/base/strong.h"
#include "walrus/broker/counters.h"
#include "walrus/broker/partition/waiting_room.h"
#include "walrus/broker/types.h"

namespace walrus::broker {

class EndReader;
class GroupRouter;
class ShareGroups;
class TransactionCoordinator;
struct TransactionalCommit;

using WatchId = std::uint64_t;  // 0 is none.

// Where a topic of this name is made, it shows what groups commit (offsets_feed.h).
inline constexpr std::string_view kOffsetsTopic = "__consumer_offsets";

// Makes bytes last as long as the result.  Null: they have to be copied.
using KeepBytes = std::function<std::shared_ptr<const void>(Bytes)>;

// The records of one partition, on the loop of the shard that owns them.  The object is freed once
// the topic is deleted and all pending callbacks have run.  To use it in a later iteration of the
// loop, hold a reference from shared_from_this().  After the deletion, calls fail with kNotFound.
class Partition : public std::enable_shared_from_this<Partition> {
public:
    virtual ~Partition() = default;

    virtual ReadableOffsets readable_offsets() const = 0;
    // Returns Kafka's leader epoch.
    virtual std::int32_t client_epoch() const = 0;
    virtual bool is_led_here() const = 0;

    // Validates one complete batch and appends it after the batches of earlier calls.  `keep` can
    // extend the lifetime of the bytes; otherwise they are copied before this returns.  The append
    // waits under backpressure; see Broker::room().
    virtual void append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                             AppendCallback done) = 0;
    // Like append_kept(), but always copies the bytes.
    void append(Bytes batch, Acks acks, AppendCallback done) {
        const KeepBytes copy = [](Bytes) { return nullptr; };
        append_kept(batch, copy, {acks}, done);
    }

    // Reads whole batches, starting with the batch that contains `from`, up to about `max_bytes`.
    // Returns at least one batch unless `from` is the high watermark.  Once `reader` has expired,
    // reading stops and `done` is not called.
    virtual void fetch_for(std::weak_ptr<const void> reader, Offset from, std::uint64_t max_bytes,
                           FetchCallback done) = 0;
    // Like fetch_for(), for a caller that lives as long as the partition.
    void fetch(Offset from, std::uint64_t max_bytes, FetchCallback done) {
        fetch_for(weak_from_this(), from, max_bytes, std::move(done));
    }
    // Like fetch_for(), but stops at the last stable offset and lists the aborted transactions.
    virtual void fetch_committed(std::weak_ptr<const void> reader, Offset from,
                                 std::uint64_t max_bytes, FetchCallback done) = 0;

    // Returns false if a fetch at `from` would wait for object storage.  It then starts the
    // download, and the callbacks of watch_changes() run when that has ended.
    virtual bool prepare_fetch(Offset from, std::uint64_t max_bytes) = 0;

    // Decides where a consumer in `rack` should read `from` (KIP-392).
    virtual ReadRoute route_read(Offset from, std::string_view rack) = 0;
    // Like fetch_for() or fetch_committed(), on a broker that is not the leader.  It returns only
    // records that the ack quorum has.  kNotLeader: only the leader can serve this fetch.
    virtual void fetch_as_follower(std::weak_ptr<const void> reader, Offset from,
                                   std::uint64_t max_bytes, FollowerRead options,
                                   FetchCallback done) = 0;

    // Calls once when the high watermark has passed `offset`, or the topic is gone; the partition
    // is there until then.
    virtual WatchId watch(Offset offset, std::function<void()> readable) = 0;
    // Like watch(), but also calls when the leader epoch may have changed.
    // It also works on a follower.
    virtual WatchId watch_changes(Offset offset, std::function<void()> changed) = 0;
    virtual void unwatch(WatchId watch) = 0;

    // The first record at or after `timestamp_ms`.  What is before its offset, or before the high
    // watermark when there is none, is older, however timestamps rise and fall.
    virtual void offset_at(std::int64_t timestamp_ms, TimeCallback done) = 0;
    // Reports the offset before which all records have expired (partition/expiry.h).
    virtual void find_expired(ExpiryTimes times, OffsetCallback done) = 0;
    // Finds the leader epoch in which `offset` was appended.  Reports kNoClientEpoch on failure.
    virtual void leader_epoch_at(Offset offset, EpochCallback done) = 0;

    // The high watermark, not older than this call: whatever was acknowledged before, by any node,
    // lies below it.  Who is the only one to append knows it at once.
    virtual void end_offset(OffsetCallback done) = 0;
    // The last stable offset, as fresh as that.
    virtual void stable_offset(OffsetCallback done) = 0;

    // Fails with kNotLeader.
    virtual void list_producers(ProducersCallback done) = 0;
};

// What the main loop knows of a partition: its metadata, and the offsets that its shard has
// published.  Work that needs more goes to the shard with call().
class PartitionView {
public:
    virtual ~PartitionView() = default;

    virtual PartitionInfo info() const = 0;
    // Returns the part of info() that a Metadata response needs: the leader, its epochs and the
    // lists of replicas.
    virtual PartitionInfo replica_info() const = 0;
    virtual bool is_led_here() const = 0;
    virtual Assignment assignment() const = 0;
    // Deletes the records before `offset`, which must not exceed the high watermark.
    virtual void delete_records(Offset offset, StatusCallback done) = 0;
    // Does the same for retention, which has chosen `offset` at this PartitionInfo::config_version.
    // kBusy: the config has changed since then, or is changing.
    virtual void expire_records(Offset offset, std::uint64_t config_version,
                                StatusCallback done) = 0;
    // Returns a reference that keeps the view valid in later iterations of the loop.
    virtual std::shared_ptr<PartitionView> kept() = 0;

    // Runs `work(Partition&, arguments..., reply)` on the partition's loop.  `work` may be a method
    // of Partition, and must call `reply` once.  `done` gets the reply on the main loop, when
    // info() has the offsets that `work` saw.  `work` and `arguments` must own only plain data.
    template <class Reply, class Work, class... Arguments>
    void call(Work work, std::function<void(Reply)> done, Arguments... arguments) {
        const auto result = std::make_shared<std::optional<std::decay_t<Reply>>>();
        run_on_shard(
            [=](Partition& partition, const std::function<void()>& finish) {
                std::invoke(work, partition, arguments..., [result, finish](Reply reply) {
                    result->emplace(std::forward<Reply>(reply));
                    finish();
                });
            },
            [result, done = std::move(done)] { done(std::move(**result)); });
    }
    // Calls Partition::fetch(), or Partition::fetch_committed() if `is_committed` is set.
    void read(Offset from, std::uint64_t max_bytes, bool is_committed, FetchCallback done) {
        const auto work = [=](Partition& partition, FetchCallback reply) {
            if (!is_committed) return partition.fetch(from, max_bytes, std::move(reply));
            partition.fetch_committed(partition.weak_from_this(), from, max_bytes,
                                      std::move(reply));
        };
        call(work, std::move(done));
    }

protected:
    // Its second argument ends the work.
    using ShardWork = std::function<void(Partition&, const std::function<void()>&)>;
    virtual void run_on_shard(ShardWork work, std::function<void()> done) = 0;
};

// Texts that the cluster keeps for its servers, under the names of notes.h.
class Notebook {
public:
    virtual ~Notebook() = default;

    // Rises whenever a text may have changed.  0: this node has not caught up since its start, and
    // what it would read may have been taken back long ago.
    virtual std::uint64_t edition() const = 0;
    // "": there is none.  Valid for this turn of the loop.
    virtual std::string_view read(std::string_view name) const = 0;
    // Of the texts whose names begin with `prefix`, the rest of those.
    virtual std::vector<std::string> names(const std::string& prefix) const = 0;
    // `edit` makes the next text of the present one, and runs again when somebody else was faster.
    // Durable when answered.  kTooLarge.  kTimeout: the edit was applied once, or not at all.
    using Edit = std::function<Result<std::string>(std::string_view)>;
    virtual void write(std::string name, Edit edit, StatusCallback done) = 0;
    // Does the same for several texts in one command.  `edit` returns them by name, and must
    // include `guard`.  It runs again if that text has changed meanwhile.
    using Texts = std::map<std::string, std::string>;
    virtual void write_all(std::string guard, std::function<Result<Texts>()> edit,
                           StatusCallback done) = 0;
    // Returns a number that changes whenever the text is written, or 0 if there is no such text.
    virtual std::uint64_t version(std::string_view name) const = 0;
    // Returns the cluster's max_metadata_bytes.
    virtual std::uint64_t metadata_limit_bytes() const = 0;
    // Waits until this broker has applied every metadata command that was committed before the
    // call.  kTimeout: no controller has responded.
    virtual void read_barrier(StatusCallback done) = 0;
};

// Where a partition is served.
struct PartitionRoute {
    std::uint64_t id = 0;
    std::uint32_t shard = 0;
    std::uint32_t loop = 0;
};

// The part of the broker that each event loop has for serving Produce, Fetch and ListOffsets.  It
// finds the loop of any partition, and gives access to the partitions of its own loop.
class LoopBroker {
public:
    virtual ~LoopBroker() = default;

    // Applies the metadata that the main loop has handed to this loop's shards.  Call it before
    // serving a request, because the client may already know that metadata.  It can run the
    // callbacks of partitions, and must not be called from one.
    virtual void catch_up() = 0;
    // Returns nothing if there is no such topic or partition.
    virtual std::optional<PartitionRoute> route(std::string_view topic, std::int32_t partition) = 0;
    // Returns null if there is no such topic.  The result is valid until the next call.
    virtual const std::string* topic_name(const TopicUuid& uuid) = 0;
    // As Broker::room().
    virtual WaitingRoom& room() = 0;

    // --- for a route that leads to this loop ---
    // Returns null if the partition has been deleted.
    virtual Partition* find(const PartitionRoute& route) = 0;
    // Returns the leader, its client epoch and the offsets that the metadata has.  The replicas are
    // listed only if this broker is not the leader.
    virtual PartitionInfo offset_info(const PartitionRoute& route) = 0;
    // Returns the transactional id that has this producer id, or "".
    virtual std::string transactional_id(const PartitionRoute& route, std::int64_t producer) = 0;
    virtual bool knows_controller(const PartitionRoute& route) = 0;
    // Returns null unless another broker leads the partition and is reachable.
    virtual std::shared_ptr<const CurrentLeader> other_leader(const PartitionRoute& route) = 0;
};

class Broker {
public:
    virtual ~Broker() = default;

    // Creates the LoopBroker of `loops[index]`, which only that loop may use.  `loops` must start
    // with the main loop, and include those of all shards.  The broker must outlive the result.
    virtual std::unique_ptr<LoopBroker> attach(const std::vector<net::Loop*>& loops,
                                               std::uint32_t index) = 0;

    virtual ClusterDescription cluster() const = 0;
    // Like cluster(), with the progress of each broker as the controller knows it.  The result has
    // no controller if that one does not respond.
    virtual void describe_quorum(std::function<void(const ClusterDescription&)> done) = 0;
    // Reports true once this broker has all metadata that was committed before the call, and each
    // of `leaders` has responded since.  Otherwise it reports false within 50 ms.
    virtual void confirm_leaders(std::set<BrokerId> leaders, std::function<void(bool)> done) = 0;
    // Calls EndReader::open().  Reports of end offsets, lags and sizes must use that reader.
    virtual void open_end_reader(std::function<void(std::shared_ptr<EndReader>)> done) = 0;
    virtual std::vector<std::string> topic_names() const = 0;
    // kNotFound.
    virtual Result<TopicDescription> describe(std::string_view topic) const = 0;
    // Null: there is no such topic or partition.  Allocates nothing.
    virtual PartitionView* find(std::string_view topic, std::int32_t partition) const = 0;
    // Which of all that ever had this name it is.  Zeros: there is none.
    virtual TopicUuid topic_uuid(std::string_view topic) const = 0;
    // Null: there is no such topic.  Valid for this turn of the loop.
    virtual const std::string* topic_name(const TopicUuid& uuid) const = 0;

    // Durable when answered.  kAlreadyExists; kInvalidArgument: a name, number or config that
    // cannot be; kResourceExhausted: too many topics.
    virtual void create_topic(TopicSpec spec, bool validate_only, StatusCallback done) = 0;
    // Returns the partition count, replication factor and configs, defaults included, that
    // create_topic() would give this topic.  Fails as create_topic() does.
    virtual Result<TopicSpec> resolve_new_topic(const TopicSpec& spec) const = 0;
    virtual void delete_topic(std::string_view topic, StatusCallback done) = 0;
    virtual void change_topic(std::string_view topic, TopicChange change, StatusCallback done) = 0;
    // To be entered before an append is begun, or what waits has no bounds.
    virtual WaitingRoom& room() = 0;
    // What who sets such configs should know: which are kept and have no effect, and why.  "":
    // fine.
    virtual std::string config_warning(const std::vector<ConfigEntry>& configs) const = 0;
    virtual BrokerCounters counters() const = 0;
    // Returns the counters of each shard, starting with the main shard.  `topics` is not set.
    virtual std::vector<BrokerCounters> shard_counters() const { return {counters()}; }
    // A number that no producer of this cluster has had.
    virtual void new_producer_id(std::function<void(Result<std::int64_t>)> done) = 0;
    // Null: there are none.
    virtual TransactionCoordinator* transactions() = 0;
    virtual GroupRouter& group_router() = 0;
    virtual Notebook* notebook() = 0;
    virtual ShareGroups* share_groups() = 0;

    // Starts moving the partition to these brokers, where it then stays.  An empty list cancels the
    // move.  kNotFound.  kInvalidArgument: the list is invalid, or there is no move to cancel.
    virtual void assign(const TopicPartition& place, std::vector<BrokerId> nodes,
                        StatusCallback done) = 0;
    // The first of its assigned nodes leads it when this is answered.  kAlreadyExists: it did, or
    // none is assigned.
    virtual void elect_preferred(const TopicPartition& place, StatusCallback done) = 0;

    virtual ReplicaDirectory directory_of(std::string_view topic, std::int32_t partition) const = 0;
    virtual std::vector<std::uint32_t> offline_directories() const = 0;
    // Makes `directory` take this broker's replicas of the partition, present and future.  The
    // request is durable when `done` reports success, and the move continues in the background.
    // kNotFound: there is no such partition.  kIo: one of the two directories is offline.  kBusy:
    // the broker is starting.  kUnsupported: the cluster version is below 5.
    virtual void move_to_directory(const TopicPartition& place, std::uint32_t directory,
                                   StatusCallback done) = 0;
};

// The committed offsets of consumer groups.  Deleting a topic deletes its offsets.  The group "" is
// the shared cursor of the text protocol.
class OffsetStore {
public:
    virtual ~OffsetStore() = default;

    // Commits the offsets, which are durable when `done` reports success.  The commit is not
    // atomic: after an error, some of the offsets may have been stored.  A commit or a deletion
    // also discards the offsets that open transactions hold for the same group and partitions.
    virtual void commit(std::string_view group, std::vector<OffsetCommit> offsets,
                        StatusCallback done) = 0;
    virtual std::optional<CommittedOffset> committed(std::string_view group, std::string_view topic,
                                                     std::int32_t partition) const = 0;
    // Everything of a group, in the order of topic and partition.
    virtual std::vector<OffsetCommit> of_group(std::string_view group) const = 0;
    // Adds a bounded number of the group's offsets to `page`, starting at `position`, which is 0 at
    // first.  Returns the position of the next page, or nothing after the last page.
    virtual std::optional<std::uint64_t> read_page(std::string_view group, std::uint64_t position,
                                                   std::vector<OffsetCommit>& page) const = 0;
    virtual bool has_offsets(std::string_view group) const = 0;
    // The next three concern the groups whose state this broker has.
    // Returns the number of committed offsets, in constant time.
    virtual std::uint64_t offset_count() const = 0;
    // Returns all groups that have offsets.  On the event loop of a server, use group_after().
    virtual std::vector<std::string> groups() const = 0;
    // Returns the first group after `after` that has offsets or persisted metadata.  For a short
    // time, it may also return a group whose only offsets were in a deleted topic.
    virtual std::optional<std::string> group_after(std::string_view after) const = 0;
    // Returns the partitions in which an unfinished transaction holds an offset of the group, or
    // nothing while that is unknown.
    virtual std::optional<std::set<std::pair<std::string, std::int32_t>>> unstable(
        std::string_view group) const = 0;
    virtual bool has_pending_offsets(std::string_view group) const = 0;
    // Adds offsets to the producer's open transaction; see TransactionCoordinator::add_offsets().
    virtual void commit_in_transaction(TransactionalCommit commit) = 0;
    virtual void forget_group(std::string_view group, StatusCallback done) = 0;
    // Of a group in these places; what it has not committed is fine.
    virtual void forget_offsets(std::string_view group, std::vector<TopicPartition> places,
                                StatusCallback done) = 0;
    // Deletes the offsets, except those that a transaction has pending, and reports their number.
    // Fails with kBusy if one of them or the group's metadata changes between this call and the
    // deletion.
    virtual void expire_offsets(std::string_view group, const std::vector<TopicPartition>& places,
                                std::function<void(const Result<std::size_t>&)> done) = 0;
    // Returns true if the release that created the cluster had offset expiry, so that no user
    // expects offsets to stay.
    virtual bool expires_by_default() const = 0;

    // What the coordinator of a group must know after a restart, in bytes of its own; "": nothing,
    // and forget_group() ends it, too.  Durable when answered.
    virtual void keep_group(std::string_view group, std::string image, StatusCallback done) = 0;
    virtual std::string kept_group(std::string_view group) const = 0;
    // Appends to the metadata.  A coordinator's
    // first write, and its first write after an error, must be keep_group().  With empty `bytes`,
    // this only waits for the earlier writes.
    virtual void append_group(std::string_view group, std::string_view bytes,
                              StatusCallback done) = 0;

    // To be called before committed() is relied upon to give each record out once: from then on
    // nobody else moves this position, or commits of this store fail.
    virtual void acquire(std::string_view group, std::string_view topic, std::int32_t partition,
                         StatusCallback done) = 0;
    // These three fail with kNotLeader if another broker is in charge, and with kBusy while this
    // one is loading.
    // Succeeds if this broker is the controller and has applied all earlier commands.
    virtual Status controls() const = 0;
    virtual Status coordinates(std::string_view group) const = 0;
    // Succeeds if group_after() finds all groups that a client needs from this broker for a list.
    virtual Status lists_groups() const = 0;
    // Returns true while the group or some of its offsets are being deleted or reset.
    virtual bool has_running_operation(std::string_view group) const = 0;
};

}  // namespace walrus::broker
