// TransactionalIds: counts the transactional ids in the metadata, and chooses the ids to expire and
// to evict.  It holds 16 bytes per id and reads everything else from the metadata.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <queue>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::broker {

// Used by one thread at a time.
class TransactionalIds {
public:
    // One call of take_removable() examines at most this many ids.
    static constexpr std::size_t kSliceIds = 256;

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

    TransactionalIds(std::uint64_t expiration_ms, std::uint64_t max_bytes)
        : expiration_ms_(expiration_ms), max_bytes_(max_bytes) {}

    // Records that the metadata has gained or lost an id with this producer id.
    void added(std::string_view name, const Candidate& candidate);
    void removed(std::string_view name, cluster::ProducerId producer);
    void clear() { *this = TransactionalIds(expiration_ms_, max_bytes_); }

    std::uint64_t count() const { return count_; }
    // Excludes the partitions and offsets of unfinished transactions, so that a few large
    // transactions cannot displace the ids of other applications.
    std::uint64_t bytes() const { return bytes_; }
    // Returns `max_bytes`, or less if the other metadata entries leave less space than that.
    std::uint64_t limit_bytes(const cluster::ClusterState& state) const;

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
    // Returns the size above which ids are evicted.
    std::uint64_t target_bytes(const cluster::ClusterState& state) const;
    bool is_expired(const Candidate& candidate, std::uint64_t wall_ms) const;

    std::uint64_t expiration_ms_;
    std::uint64_t max_bytes_;
    std::uint64_t count_ = 0;
    std::uint64_t bytes_ = 0;
    // Invariant: each id is in one of these two, or is being removed.
    std::priority_queue<Candidate, std::vector<Candidate>, std::greater<>> oldest_first_;
    std::map<std::string, Candidate> in_use_;
};

}  // namespace walrus::broker
