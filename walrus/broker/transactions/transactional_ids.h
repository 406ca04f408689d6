// TransactionalIds: counts the transactional ids in the metadata, and chooses the ids to expire and
// to evict.  It holds 16 bytes per id and reads everything else from the metadata.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <queue>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

// A number of transactional ids, and their size.  That excludes the partitions and offsets of
// unfinished transactions, so that a few large transactions cannot displace other applications.
struct IdUsage {
    std::uint64_t count = 0;
    std::uint64_t bytes = 0;

    void operator+=(const IdUsage& more) { *this = {count + more.count, bytes + more.bytes}; }
    void operator-=(const IdUsage& less) {
        *this = {count - std::min(count, less.count), bytes - std::min(bytes, less.bytes)};
    }
    bool exceeds(const IdUsage& target) const {
        return count > target.count || bytes >= target.bytes;
    }
};

// When the ids of one coordinating broker expire, and how many it keeps.
class IdLimits {
public:
    IdLimits(std::uint64_t expiration_ms, std::uint64_t max_ids, std::uint64_t max_bytes)
        : expiration_ms_(expiration_ms), max_ids_(max_ids), max_bytes_(max_bytes) {}

    // Returns `max_bytes`, or less if the memory limit allows less.
    std::uint64_t max_bytes(const cluster::ClusterState& state) const;
    // Returns true if another id needs an eviction.
    bool is_full(const cluster::ClusterState& state, const IdUsage& used) const;
    // Returns the usage that evictions must reach.  `needs_space`: a new id waits for them.
    IdUsage target(const cluster::ClusterState& state, const IdUsage& used, bool needs_space) const;
    bool is_expired(std::uint64_t last_used_ms, std::uint64_t wall_ms) const;

    // These two return log lines.
    std::string describe_rejection(const cluster::ClusterState& state, const IdUsage& used,
                                   const std::string& name) const;
    std::string describe_eviction(const cluster::ClusterState& state, const IdUsage& used,
                                  const std::string& name, std::uint64_t last_used_ms,
                                  std::uint64_t wall_ms, std::uint64_t evictions) const;

private:
    // Returns the number of ids that max_transactional_ids and the memory limit allow.
    std::uint64_t max_count(const cluster::ClusterState& state) const;

    std::uint64_t expiration_ms_;
    std::uint64_t max_ids_;
    std::uint64_t max_bytes_;
};

// Used by one thread at a time.
class TransactionalIds {
public:
    // One call of take_removable() examines at most this many ids.
    static constexpr std::size_t kSliceIds = 256;
    // One call of load_slice() reads at most this many ids.
    static constexpr std::size_t kLoadSliceIds = 4096;

    struct Candidate {
        std::uint64_t last_used_ms = 0;  // The id may have been used again since.
        cluster::ProducerId producer = 0;

        auto operator<=>(const Candidate&) const = default;
    };
    struct Removal {
        Candidate candidate;
        std::string name;
        cluster::Index version = 0;  // The version of the id's metadata entry when it was chosen.
        bool is_expired = false;     // If false, the id is evicted for lack of space.
    };

    explicit TransactionalIds(const IdLimits& limits) : limits_(limits) {}

    // Counts the next ids of the metadata, and reports those with an unfinished transaction.  Ids
    // may be added between the slices.  Nothing expires or is evicted before the last slice.
    void load_slice(const cluster::ClusterState& state,
                    const std::function<void(const std::string&)>& on_unfinished);
    bool is_loaded() const { return !next_to_load_.has_value(); }

    // Records that the metadata has gained or lost an id with this producer id.
    void added(std::string_view name, const Candidate& candidate);
    void removed(std::string_view name, cluster::ProducerId producer);
    void clear() { *this = TransactionalIds(limits_); }

    const IdUsage& usage() const { return used_; }
    const IdLimits& limits() const { return limits_; }
    // Returns true if another id may be added.  Otherwise take_removable() makes space for it.
    bool request_space(const cluster::ClusterState& state);

    // Returns false if every id is known to be in use.
    bool has_candidates() const { return !oldest_first_.empty(); }
    // Returns true if take_removable() has an id to examine.
    bool has_work(const cluster::ClusterState& state, std::uint64_t wall_ms) const;
    // Chooses the next ids to remove, least recently used first.  The caller reports each of them
    // with removed() or put_back().  An id that is in use is set aside until release().
    std::vector<Removal> take_removable(const cluster::ClusterState& state, std::uint64_t wall_ms,
                                        const std::function<bool(const std::string&)>& is_in_use);
    void put_back(const Removal& removal) { oldest_first_.push(removal.candidate); }
    // Records that the id is no longer in use.
    void release(const std::string& name);

private:
    // Returns true if load_slice() has passed the id.
    bool is_counted(std::string_view name) const { return !next_to_load_ || name < *next_to_load_; }

    IdLimits limits_;
    std::optional<std::string> next_to_load_ = std::string();  // Not set after the last slice.
    bool needs_space_ = false;  // request_space() has failed, and no id was removed since.
    IdUsage used_;
    // Invariant: each id is in one of these two, or is being removed.  A deque grows without
    // copying millions of candidates in one event-loop iteration.
    std::priority_queue<Candidate, std::deque<Candidate>, std::greater<>> oldest_first_;
    std::map<std::string, Candidate> in_use_;
};

}  // namespace walrus::broker
