// FetchSession: the partitions that one connection fetches, and what is known about each.
//
// A partition that the consumer has read to its end is idle.  Its loop watches it, and fetches do
// not read it until it changes.  This works with and without a session of the protocol (KIP-227):
//
// - With a session, a request names only the partitions whose fetch offset has moved, and a
// response
//   only those that have news.  A fetch then costs the same beside any number of idle partitions.
// - Without a session, both name all partitions.  An idle one costs only its decoding and encoding.
//
// The session ends with its connection, so no session is ever evicted.  If there is no memory for a
// session, the client is told to send full requests, as with Kafka.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "walrus/base/ticket_table.h"
#include "walrus/net/memory_budget.h"
#include "walrus/node/kafka/fetching/fetch_reply.h"

namespace walrus::node::kafka {

struct FetchEntry {
    // Its name or id is that of the request.  A topic that is named by id gets its name when read.
    protocol::kafka::FetchTopic* topic = nullptr;
    protocol::kafka::FetchPartition asked = {};
    std::uint64_t ticket = 0;
    std::uint64_t rank = 0;  // In a session, partitions with a lower rank are read first.
    // The log start offset, last stable offset and high watermark that a session's client knows.
    std::array<std::int64_t, 3> reported = {-1, -1, -1};
    FetchPart found = {};         // It keeps its offsets from one fetch to the next.
    Offset next = {};             // This is where the next read starts.
    std::uint64_t gap_bytes = 0;  // The cost of this fetch's reads that found no record.
    std::uint64_t last_turn = 0;  // These two belong to BacklogTurns.
    std::int64_t timestamp_ms = 0;
    std::optional<std::uint32_t> watching_loop = {};
    bool is_listed = false;
    bool is_at_end = false;    // The last read reached the end, and left a watch.
    bool has_changed = false;  // The partition may have changed since the last read started.
    bool is_full = false;      // More records are ready, but do not fit into this response.
    bool stays_with_leader = false;

    bool is_idle() const {
        return is_at_end && !has_changed && std::cmp_equal(asked.fetch_offset, next.value);
    }
};

// Used on the connection's loop.
class FetchSession {
public:
    // `unwatch` is called for an entry that is about to be dropped and has a watching loop.
    FetchSession(const std::shared_ptr<net::MemoryBudget>& budget,
                 std::function<void(const FetchEntry&)> unwatch)
        : budget_(*budget),
          memory_(budget, net::MemoryKind::kFetchSessions),
          unwatch_(std::move(unwatch)) {}
    ~FetchSession() { close(); }
    FetchSession(const FetchSession&) = delete;
    FetchSession& operator=(const FetchSession&) = delete;

    // Applies a request.  After an error, the fetch must have no partitions.
    protocol::kafka::ErrorCode begin_fetch(const protocol::kafka::FetchRequest& request,
                                           bool names_topics_by_id, std::size_t max_partitions);
    // Returns the partitions that the response may include, in the order in which they are served.
    const std::vector<FetchEntry*>& listed() const { return listed_; }
    // Returns true if the session has idle partitions that are not listed.
    bool has_unlisted() const { return id() != 0 && listed_.size() < tickets_.size(); }
    // Returns null if the entry has been dropped.
    FetchEntry* find(std::uint64_t ticket);
    // Notes that a partition has changed.  Returns true if it belongs to the current fetch.
    bool note_change(FetchEntry& entry);
    // Makes the next fetch read all partitions.
    void note_all_changed();
    // Notes that the entry's result is about to be sent.  Returns false if the response omits it.
    bool record_result(FetchEntry& entry);
    void end_fetch();

    // Returns 0 if there is no session.
    std::int32_t id() const { return next_epoch_ == 0 ? 0 : last_id_; }

private:
    struct Topic {
        protocol::kafka::FetchTopic identity;
        std::unordered_map<std::int32_t, FetchEntry> entries;
    };

    // Returns the key of a topic of the request in `topics_`.
    std::string_view key_of(const auto& topic) const {
        return names_topics_by_id_ ? as_text(Bytes(topic.id)) : std::string_view(topic.name);
    }
    void list(FetchEntry& entry);
    // Adds or updates the partitions of the request, and lists them.
    void add_partitions(const protocol::kafka::FetchRequest& request);
    // Removes the partitions that the client no longer wants.
    void forget(const std::vector<protocol::kafka::FetchForgottenTopic>& topics);
    // Prepares the removal of an entry.
    void retire(const FetchEntry& entry);
    // Applies the request's changes to a session.  Returns false if it would be too large.
    bool update(const protocol::kafka::FetchRequest& request, std::size_t max_partitions);
    void drop_unlisted();
    void close();

    const net::MemoryBudget& budget_;  // `memory_` keeps it alive.
    net::MemoryLease memory_;
    const std::function<void(const FetchEntry&)> unwatch_;
    std::map<std::string, Topic, std::less<>> topics_;
    TicketTable<FetchEntry*> tickets_;
    std::vector<FetchEntry*> listed_;
    bool names_topics_by_id_ = false;
    bool has_long_name_ = false;  // No topic can have that name, and the budget does not cover it.
    std::int32_t last_id_ = 0;
    std::int32_t next_epoch_ = 0;
    std::uint64_t last_rank_ = 0;
};

}  // namespace walrus::node::kafka
