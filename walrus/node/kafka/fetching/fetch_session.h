// FetchSession: the incremental fetch session (KIP-227) of one connection.
//
// A request names only the partitions whose fetch offset has moved, and a response only those that
// have news.  A partition that the consumer has read to its end is idle.  The session watches it,
// and fetches skip it until it changes.  So a fetch costs the same beside any number of idle
// partitions.
//
// The session ends with its connection, so no session is ever evicted.  If there is no memory for a
// session, the client is told to send full requests, as with Kafka.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <tuple>
#include <vector>

#include "walrus/base/lookup_cache.h"
#include "walrus/broker/broker.h"
#include "walrus/node/kafka/fetching/fetch_reply.h"
#include "walrus/node/kafka/fetching/redirections.h"
#include "walrus/node/kafka/memory/fetch_memory.h"

namespace walrus::node::kafka {

// Used on the event loop.
class FetchSession {
public:
    using Topics = std::vector<protocol::kafka::FetchTopic>;

    explicit FetchSession(const std::shared_ptr<net::MemoryBudget>& budget)
        : budget_(*budget), memory_(budget, net::MemoryKind::kFetchSessions) {}
    ~FetchSession() { close(); }
    FetchSession(const FetchSession&) = delete;
    FetchSession& operator=(const FetchSession&) = delete;

    // Makes `request` name all partitions that are not idle, the least recently served one first.
    // After an error it names none.  Call this before topic ids are resolved to names.  Until the
    // next request, `on_woken` is called whenever take_woken() has something new.
    protocol::kafka::ErrorCode complete(protocol::kafka::FetchRequest& request,
                                        std::size_t max_partitions, std::function<void()> on_woken);
    // Counts the calls of complete(), so that a pipelined fetch can tell if it is the newest.
    std::uint64_t request_count() const { return request_count_; }
    bool has_idle_partitions() const { return active_count_ + woken_.size() < known_.size(); }
    // Returns the idle partitions that have changed since complete() or the previous call.
    Topics take_woken();

    // Notes what a fetch has found, and returns true if the response must include it.  If `at_end`
    // is not null, the consumer has read that partition to its end, and the partition becomes idle.
    bool record_result(const protocol::kafka::FetchTopic& topic, const FetchPart& part,
                       broker::Partition* at_end);

    // Makes all partitions active again every few seconds.  No watch reports a new log start
    // offset, a changed ACL, or a follower that has lost contact.  Call this before complete().
    void recheck_idle_partitions(std::uint64_t now_ms);
    Redirections& redirections() { return redirections_; }
    // Returns the time of the connection's first Fetch request.
    std::uint64_t first_fetch_ms() const { return first_fetch_ms_; }

    // Returns 0 if there is no session.
    std::int32_t id() const { return next_epoch_ == 0 ? 0 : last_id_; }
    // The history belongs to the connection, with or without a session.
    FetchHistory& history() { return history_; }

private:
    using Key = std::tuple<std::int32_t, protocol::kafka::Uuid, std::string>;
    struct Entry {
        protocol::kafka::FetchPartition asked;
        std::uint64_t rank = 0;  // Partitions with a lower rank are read first.
        // The log start offset, last stable offset and high watermark that the client knows.
        std::array<std::int64_t, 3> reported = {-1, -1, -1};
        broker::WatchId watch = 0;  // Not 0 while the partition is idle.
        std::weak_ptr<broker::Partition> watched = {};
        const Key* key = nullptr;
        bool is_active = false;
        bool is_listed = false;
    };
    using Entries = std::vector<Entry*>;

    static Key key_of(const auto& topic, std::int32_t index) {
        return {index, topic.id, topic.id == protocol::kafka::Uuid{} ? topic.name : ""};
    }
    // Returns the key's number for `recent_`.
    static std::uint64_t number_of(const Key& key);
    // Sorts `entries` by rank, and returns their partitions in that order.
    static Topics to_topics(Entries& entries);
    Entry* find(const Key& key) { return recent_.find(known_, key, number_of(key)); }
    // Stops watching a partition and makes it active.
    void activate(Entry& entry);
    // Removes the partitions that are no longer active from listed_.
    void prune_list();
    // Removes the partitions that the client no longer wants.  `woken_` must be empty.
    void forget(const std::vector<protocol::kafka::FetchForgottenTopic>& topics);
    static void stop_watching(Entry& known);
    // Applies the request's changes.  Returns false if the session would be too large.
    bool update(const protocol::kafka::FetchRequest& request, std::size_t max_partitions);
    // Moves an idle partition that has changed to woken_.
    void wake(Entry& entry);
    void close();

    const net::MemoryBudget& budget_;  // `memory_` keeps it alive.
    net::MemoryLease memory_;
    FetchHistory history_;
    Redirections redirections_;
    std::uint64_t first_fetch_ms_ = 0;
    std::uint64_t next_recheck_ms_ = 0;
    std::map<Key, Entry> known_;  // Each entry is either active, idle or in woken_.
    LookupCache<Key, Entry> recent_;
    Entries listed_;  // The active entries, and those that were active since the last request.
    Entries woken_;
    std::size_t active_count_ = 0;
    std::function<void()> on_woken_;
    std::int32_t last_id_ = 0;
    std::int32_t next_epoch_ = 0;
    std::uint64_t last_rank_ = 0;
    std::uint64_t request_count_ = 0;
};

}  // namespace walrus::node::kafka
