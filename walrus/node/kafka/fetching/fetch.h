// Fetch: batches out of partitions, at once or when there are enough.
//
//   reading -> enough, or an error, or no time left -----------------> answering -> sent
//      ^  |                                                                ^
//      |  '-> watching -> waiting -- the time is over, or nobody waits ----'
//      |         |           |
//      '---------'-----------'  of the partitions that have more
//
// Partitions are read one after the other, so that the bytes a client asked for at most are given
// to those it named first.  What comes too short waits for the log to grow, max_wait_ms at most.
// Of thousands of partitions some are done in each turn of the loop (broker/turns.h), so that no
// other client waits for them.
//
// Compaction leaves batches that have no record at or after the fetch offset.  Several clients
// crash or stall on those, so the fetch skips them and reads on until it finds a record
// (broker/partition/fetch_gaps.h).  If there is none, the fetch waits as if the partition had no
// new data, and then returns one empty batch, which moves the consumer's position to the end of the
// log.
//
// Each read draws on the memory budget (memory/fetch_memory.h).  When memory is short, the response
// is smaller than the client allows.  A fetch that has nothing yet waits for its turn to read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "walrus/broker/turns.h"
#include "walrus/node/kafka/context.h"
#include "walrus/node/kafka/fetching/fetch_session.h"
#include "walrus/protocol/kafka/fetch_messages.h"

namespace walrus::node::kafka {

class Fetches {
public:
    Fetches(const Context& context, KafkaCounters& counters,
            std::shared_ptr<net::MemoryBudget> memory, Bytes read_cache);
    ~Fetches();

    // Names the connection whose requests wait.
    using Source = FetchSession*;

    // kInvalidArgument: malformed; the call was not used.
    Status handle(const protocol::kafka::RequestFrame& frame, Call& call, Source source);
    // No request of this connection waits any longer: they are answered with what there is, or,
    // when nobody is there to read that, skipped.
    void answer_now(Source source);
    void forget(Source source);

private:
    struct Pending;
    struct Part;

    void start(Pending& pending);
    // Adds the partitions of the request's topics from `first_topic` on to the current round.
    // Returns the sum of their size limits.
    static std::uint64_t add_parts(Pending& pending, std::size_t first_topic);
    // Adds the idle partitions of the session that have changed to the current round.
    void add_woken_parts(Pending& pending) const;
    // Continues the fetch if it is waiting for records.
    void wake(Pending& pending);
    // Works on it for a turn of the loop at most, as far as it goes without waiting.
    void go_on(Pending& pending);
    // One step, which is added to `work`.  False: it waits for something, or is ready.
    bool step(Pending& pending, std::size_t& work);
    bool read_one(Pending& pending, std::size_t& work);
    // Reserves memory for reading `part`, and returns false if the fetch has to wait for it.  If
    // the response must do without the records, it clears `may_read`.
    bool reserve_read(Pending& pending, const Part& part, bool& may_read);
    // Continues a fetch that waits for memory, if it still does.
    void resume_reading(Pending& pending);
    void watch_one(Pending& pending);
    void answer_one(Pending& pending);
    void end_reading(Pending& pending);
    void keep_news(Pending& pending);
    bool end_watching(Pending& pending);
    bool is_worth_an_answer(const Pending& pending) const;
    bool refuse(Pending& pending, Part& part, protocol::kafka::ErrorCode error);
    // Sends a consumer with a client.rack to a better replica.  Returns false if it stays here.
    bool redirect(Pending& pending, Part& part);
    // Ends the current partition with a preferred replica.  Records that were found are sent first.
    static void send_away(Pending& pending, Part& part, broker::BrokerId replica);
    // Starts to read the current partition, unless a parallel read already has the result.
    void start_read(Pending& pending, const Part& part, std::uint64_t max_bytes);
    // Reads the partition as its leader or as a follower.
    static void read_partition(const Pending& pending, const Part& part, std::uint64_t max_bytes,
                               broker::FetchCallback done);
    // Starts the reads in other shards for the current part and the following ones, so that each
    // shard gets one message.  Returns true if the fetch has to wait for them.
    bool start_parallel_reads(Pending& pending);
    static std::uint64_t room_for(const Pending& pending, const Part& part);
    void on_read(Pending& pending, broker::FetchedBatches batches);
    static void take(Pending& pending, broker::FetchedBatches batches);
    // Continues the current partition at `end`, after a read of `read_bytes` without a record.
    static void skip_gap(Pending& pending, Offset end, std::uint64_t read_bytes);
    // Adds an empty batch for each partition in which only a gap was found.
    static void report_gaps(Pending& pending);
    void on_readable(Pending& pending, std::uint32_t part);
    void answer_soon(Pending& pending);
    void stop_waiting(Pending& pending);
    void send(Pending& pending);
    void release(Pending& pending);
    Pending& take();

    const Context context_;
    KafkaCounters& counters_;
    const std::shared_ptr<net::MemoryBudget> memory_;
    const Bytes read_cache_;
    // What a read reserves.  It follows the largest recent result, because a batch can be larger.
    std::uint64_t read_bytes_ = FetchMemory::kReadBytes;
    broker::Turns turns_;
    std::vector<std::unique_ptr<Pending>> all_;
    std::vector<Pending*> free_;
};

}  // namespace walrus::node::kafka
