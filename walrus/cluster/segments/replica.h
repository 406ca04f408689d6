// Replica: one copy of one segment, as a pure state machine.
//
// Every member of a segment has one, also the leader's node: the leader talks to its own copy as to
// any other.  It keeps the promises of the segment protocol: nothing of an epoch below the promised
// one is stored or answered for, nothing stands behind a gap or on another chain, and every answer
// speaks of durable things only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/cluster/metadata/metadata.h"
#include "walrus/cluster/segments/output.h"
#include "walrus/records/producer_table.h"

namespace walrus::cluster {

// A stored batch without its data.
struct BatchHeader {
    std::uint32_t records = 0;
    ProducerStamp producer = {};
    Mark end = {};  // Behind the batch.

    bool operator==(const BatchHeader&) const = default;
};

// What a copy's store found when the node started.
struct RestoredReplica {
    Epoch promised = {};
    // A boundary at or below the high watermark (0 is one), the producers' state there, and the
    // readable batches behind it.
    Mark trusted = {};
    ProducerTable producers = {};
    std::vector<BatchHeader> tail = {};
    // Above the readable end: damage hides what was there, up to here.
    std::uint64_t claimed_length = 0;
    std::uint64_t last_ticket = 0;  // Of an earlier copy of this run that was removed.
    // The last run ended uncleanly under a policy weaker than kDisk, so answered appends may be
    // missing.
    bool lossy = false;
    // False if the replica was retired: `producers` is empty, and only the batches can tell them.
    bool knows_producers = true;
    // The replica is new, and its segment is sealed.  It may replace one that had promised. Without
    // a stored promise, it would accept the former leader after a restart with old metadata.
    bool must_store_promise = false;
};

// A retired replica that the store found when the broker started.  A replica is retired once it
// holds all of its sealed segment and its producer table is no longer needed (Output::retired).  A
// broker can hold a million of them, so this is all that is restored.
struct RetiredReplica {
    SegmentKey key = {};
    Epoch promised = {};
    Mark end = {};
    bool lossy = false;  // As in RestoredReplica.
};

// One thread at a time.  Writes leave in order as Output::writes; the driver reports them with
// persisted() when they are as durable as they ask for.
class Replica {
public:
    Replica(TopicId topic, const Segment& segment, ReplicaId self, RestoredReplica restored);

    void on(NodeId from, AppendRequest request, Output& out);
    void on(NodeId from, const FenceRequest& request, Output& out);
    void on(NodeId from, const ReadRequest& request, Output& out);
    void on(NodeId from, const ConfirmRequest& request, Output& out);
    void on(NodeId from, const ProducersRequest& request, Output& out);

    // It would store what the leader of `epoch` has behind `before`, and nothing is under way.
    bool takes_direct(Epoch epoch, const Mark& before) const;
    // That is durable, and committed.
    void appended(const DirectAppend& direct, const Batch& batch);

    // All writes up to `ticket` are durable.
    void persisted(std::uint64_t ticket, Output& out);
    // A write failed: this copy answers for nothing any more.  What was durable can still be read.
    void write_failed(Output& out);
    // Not all of it can be read any more.  It keeps its promises and what it has.
    void found_damaged() { damaged_ = true; }
    // This new replica replaces one that a power failure may have removed.  It becomes lossy, and
    // stores its promise so that the store knows it.
    void mark_vanished(Output& out);
    // What it has, as it tells who fences it.
    FenceReply fence_reply(Epoch epoch) const;
    // The metadata has moved on; only the sealed state matters to a copy.
    void update(const Segment& segment, Output& out);

    SegmentKey key() const { return key_; }
    Epoch promised() const { return promised_; }
    const Mark& end() const { return end_; }
    // A boundary that never goes back, and the producers there.
    const Mark& trusted() const { return trusted_; }
    std::uint64_t durable_length() const { return durable_; }
    // One past the last record that may be read by consumers: never taken back.
    std::uint64_t readable_length() const;
    // Returns false from a restart until the records that were found on disk are known to be
    // committed.
    bool has_recovered_high_watermark() const { return high_watermark_ >= restored_length_; }
    // It holds all of the sealed segment and nothing else.
    bool complete() const;
    // It is not the segment it should be: to be dropped and fetched again.
    bool corrupt() const { return corrupt_; }
    bool failed() const { return failed_; }
    bool damaged() const { return damaged_; }
    bool lossy() const { return lossy_; }
    const ProducerTable& producers() const { return producers_; }  // At trusted().
    // Returns false if the replica was retired, and producers() is therefore incomplete.
    bool knows_producers() const { return knows_producers_; }
    void set_producers(ProducerTable producers);
    bool has_writes_in_flight() const { return persisted_ < ticket_ || !waiting_.empty(); }
    std::uint64_t last_ticket() const { return ticket_; }

    // All of the state as bytes: copies with equal bytes behave alike.  For comparing.
    void append_state(std::string& out) const;

private:
    struct AppendWaiting {
        NodeId to = {};
        Epoch epoch = {};
        std::uint64_t verified = {};
    };
    struct FenceWaiting {
        NodeId to = {};
        Epoch epoch = {};

        bool operator==(const FenceWaiting&) const = default;
    };
    struct Waiting {
        std::uint64_t ticket = {};
        std::uint64_t length = {};  // Of the copy once the ticket is durable.
        std::variant<std::monostate, AppendWaiting, FenceWaiting> answer = {};
    };

    AppendStatus admit(const AppendRequest& request) const;
    // Stores what is new of the request, whose batches it takes; false: it contradicts what is
    // here.
    bool store(AppendRequest& request, Output& out);
    bool take_preamble(const Batch& batch);
    Mark mark_behind(const AppendRequest& request, std::size_t index) const;
    void promise(Epoch epoch, Output& out);
    void write(decltype(DiskWrite::operation) operation, Output& out);
    void answer(NodeId to, Epoch epoch, AppendStatus status, std::uint64_t verified, Output& out);
    void answer_fence(NodeId to, Epoch epoch, Output& out);
    // Compares and cuts once the sealed length is known and reached.
    void settle(Output& out);
    void learn_high_watermark(std::uint64_t length);
    // Moves the trusted boundary up to `length`, which the tail reaches.
    void trust(std::uint64_t length);
    // The boundary at `length`, if it is still known.
    std::optional<Mark> mark_at(std::uint64_t length) const;
    Mark durable_mark() const;

    SegmentKey key_;
    ReplicaId self_;
    Durability durability_;
    Offset base_;
    Epoch promised_;
    Mark trusted_;
    ProducerTable producers_;        // At trusted_.
    std::vector<BatchHeader> tail_;  // Between trusted_ and end_.
    Mark end_;
    std::uint64_t durable_ = 0;
    std::uint64_t claimed_ = 0;
    std::uint64_t restored_length_ = 0;
    std::uint64_t high_watermark_ = 0;  // As told; may be beyond end_.
    std::optional<Mark> sealed_;
    std::uint64_t ticket_ = 0;
    std::uint64_t persisted_ = 0;
    std::vector<Waiting> waiting_;  // By ticket.
    bool lossy_ = false;
    bool knows_producers_ = true;
    bool must_store_promise_ = false;
    bool corrupt_ = false;
    bool failed_ = false;
    bool damaged_ = false;
};

}  // namespace walrus::cluster
