// FetchRound: one call to each loop for some partitions of a fetch, and the merging of the results.
#pragma once

#include <algorithm>
#include <deque>
#include <memory>
#include <variant>
#include <vector>

#include "walrus/node/kafka/context.h"
#include "walrus/node/kafka/fetching/backlog_turns.h"
#include "walrus/node/kafka/fetching/fetch_session.h"
#include "walrus/node/kafka/fetching/redirections.h"
#include "walrus/node/kafka/fetching/shard_reads.h"
#include "walrus/node/kafka/memory/fetch_memory.h"

namespace walrus::node::kafka {

// Earlier versions of Fetch carry other batches than we store.
inline constexpr std::int16_t kFirstFetchVersion = 4;

inline std::uint64_t not_negative(std::int64_t value) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(value, 0));
}

// The state of the Fetch request that a connection is serving.
struct FetchProgress {
    struct ByteCounts {
        std::uint64_t left = 0;    // The response may still take this many.
        std::uint64_t wanted = 0;  // This many are worth a response.
        std::uint64_t found = 0;
        std::uint64_t ready = 0;  // It exceeds `found` if some partition has more than fits.
    };
    struct Flags {
        bool has_error = false;
        bool must_hurry = false;        // The request no longer waits for anything.
        bool is_over_quota = false;     // The response has no records.
        bool is_out_of_memory = false;  // The response gets no further records.
        bool needs_memory = false;      // A round without memory has seen that there are records.
        bool has_gaps = false;          // Some partition's gap_bytes is not 0.
        bool is_gap_limit_reached = false;
        bool awaits_leader_write = false;  // An acknowledged record was not readable yet.
    };

    FetchProgress(const LoopService& service, std::function<void()> on_memory_granted)
        : memory(service.memory, std::move(on_memory_granted), service.shared.parts.read_cache) {}

    Call call;
    protocol::kafka::FetchRequest request;
    FetchMemory memory;
    BacklogTurns turns;
    ByteCounts bytes;
    Flags flags;
    std::uint64_t deadline_ms = 0;
    std::deque<FetchEntry*> unread;     // These partitions must be read before the response.
    std::vector<FetchEntry*> changed;   // These are read again only if the request would wait.
    std::shared_ptr<const void> alive;  // It is replaced for each request.
};

// Used on the connection's loop, for one round after the other.
class FetchRound {
public:
    FetchRound(LoopService& service, FetchHandler& handler, ConnectionId connection,
               FetchProgress& fetch);

    // Starts to read the first unread partitions.  Returns false if the fetch must wait for memory.
    bool start();
    // Starts a round without reads.  It ends when all changes that other loops know have arrived.
    void start_barrier();
    void note_return() { --running_calls_; }
    bool is_running() const { return running_calls_ > 0; }
    // Adds the results of the finished round to the fetch.  Returns the cost, in partitions.
    std::size_t collect();

private:
    // A partition of the round, and its position in the calls.
    struct Slot {
        FetchEntry* entry = nullptr;
        std::uint32_t loop = 0;
        std::uint32_t read = 0;
    };
    enum class Reservation : std::uint8_t { kGranted, kNone, kWaiting };

    Reservation reserve_memory();
    // Returns the round's call to a loop, and creates it if necessary.
    ReadCall& call_to(std::uint32_t loop);
    void send_calls();
    // Returns the number of loops that may read in this round.
    std::size_t affordable_loops();
    std::variant<broker::PartitionRoute, ErrorCode> route_of(FetchEntry& entry);
    // Adds the partition to the call for its loop, or fails it.  Returns false if the partition has
    // to wait for a later round.
    bool add_read(FetchEntry& entry, std::size_t& loops_left);
    // Divides the bytes of the round among the calls.
    void share_bytes();
    // Returns how many more bytes the partition may add to the response.
    std::uint64_t room_for(const FetchEntry& entry) const;

    // The following methods return true if the partition must be read again in this fetch.
    bool merge(FetchEntry& entry, PartitionRead& read);
    bool merge_batches(FetchEntry& entry, PartitionRead& read);
    bool take_records(FetchEntry& entry, PartitionRead& read);
    bool skip_gap(FetchEntry& entry, Offset end, std::uint64_t read_bytes);
    bool redirect(FetchEntry& entry, const PartitionRead& read);

    void fail(FetchEntry& entry, ErrorCode error);
    // Ends the partition with a preferred replica.  Records that were found are sent first.
    void send_away(FetchEntry& entry, broker::BrokerId replica);

    LoopService& service_;
    FetchHandler& handler_;
    const ConnectionId connection_;
    FetchProgress& fetch_;
    const std::uint64_t first_fetch_ms_;
    Redirections redirections_;
    std::vector<std::shared_ptr<ReadCall>> calls_;  // By loop.
    std::vector<bool> was_loop_used_;
    std::vector<Slot> slots_;
    std::size_t running_calls_ = 0;
    bool wants_records_ = false;
    bool is_void_ = false;  // The round's records have lost their memory, and are read again.
};

}  // namespace walrus::node::kafka
