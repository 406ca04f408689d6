#include "walrus/broker/transactions/transactional_ids.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/broker/mutants.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/transactions/transaction.h"
#include "walrus/cluster/metadata/metadata_size.h"
#include "walrus/cluster/metadata/note_budget.h"

namespace walrus::broker {
namespace {

// The rest of the transactions' budget is for the partitions and offsets of open transactions.
constexpr std::uint64_t kMaxIdBytes = cluster::kTransactionNotesBudgetBytes / 8 * 7;
// The ids of one slice must fit into a command, which has 128 KiB with the smallest WAL files.
constexpr std::uint64_t kIdSliceBytes = 64 << 10;

// Returns the size of the two metadata entries of an id without an unfinished transaction.
std::uint64_t id_bytes(std::string_view name, cluster::ProducerId producer) {
    static const std::size_t state_bytes = encode(Transaction()).size();
    return kTransactionNotes.size() + state_bytes + producer_note(producer).size() +
           2 * name.size();
}

std::uint64_t minus_or_zero(std::uint64_t left, std::uint64_t right) {
    return left - std::min(left, right);
}

}  // namespace

std::uint64_t IdLimits::max_bytes(const cluster::ClusterState& state) const {
    return std::min({max_bytes_, kMaxIdBytes, cluster::metadata_limit_bytes(state.data()) / 4});
}

// The ids' bytes and the overhead of their two entries each get a quarter of the memory limit.  Old
// ids are thus evicted before new ids or consumer groups are rejected.
std::uint64_t IdLimits::max_count(const cluster::ClusterState& state) const {
    return std::min(max_ids_, cluster::metadata_limit_bytes(state.data()) / 4 /
                                  (2 * cluster::kEntryOverheadBytes));
}

bool IdLimits::is_full(const cluster::ClusterState& state, const IdUsage& used) const {
    return used.count >= max_count(state) || used.bytes >= max_bytes(state);
}

// Exactly `max_ids` ids are all kept.  An id beyond that number evicts up to a slice, and eviction
// by size starts below the limit, so that the next new ids need none.
IdUsage IdLimits::target(const cluster::ClusterState& state, const IdUsage& used,
                         bool needs_space) const {
    IdUsage most{max_count(state), max_bytes(state)};
    most -= {0, most.bytes / 32};
    if (used.count + (needs_space ? 1 : 0) > most.count)
        most -= {std::clamp<std::uint64_t>(most.count / 32, 1, TransactionalIds::kSliceIds), 0};
    return most;
}

bool IdLimits::is_expired(std::uint64_t last_used_ms, std::uint64_t wall_ms) const {
    if (mutant_on(Mutant::kIdsNeverExpire)) return false;
    if (mutant_on(Mutant::kIdsExpireEarly)) wall_ms += expiration_ms_ / 2;
    return minus_or_zero(wall_ms, last_used_ms) >= expiration_ms_;
}

std::string IdLimits::describe_rejection(const cluster::ClusterState& state, const IdUsage& used,
                                         const std::string& name) const {
    return fmt::format(
        "cannot create transactional id '{}': this broker coordinates {} ids "
        "(max_transactional_ids is {}) that use {} of {} bytes, and all of them "
        "have open transactions; the client retries until one ends",
        name, used.count, max_ids_, used.bytes, max_bytes(state));
}

std::string IdLimits::describe_eviction(const cluster::ClusterState& state, const IdUsage& used,
                                        const std::string& name, std::uint64_t last_used_ms,
                                        std::uint64_t wall_ms, std::uint64_t evictions) const {
    return fmt::format(
        "evicted transactional id '{}' after {} s without use: this broker coordinates {} ids "
        "(max_transactional_ids is {}) that use {} of {} bytes, and has evicted {} ids since it "
        "started",
        name, minus_or_zero(wall_ms, last_used_ms) / 1000, used.count, max_ids_, used.bytes,
        max_bytes(state), evictions);
}

void TransactionalIds::load_slice(const cluster::ClusterState& state,
                                  const std::function<void(const std::string&)>& on_unfinished) {
    if (!next_to_load_) return;
    const auto& notes = state.data().notes;
    auto at = notes.lower_bound(transaction_note(*next_to_load_));
    next_to_load_.reset();
    for (std::size_t loaded = 0; at != notes.end() && at->first.starts_with(kTransactionNotes);
         ++at, ++loaded) {
        const std::string_view name = std::string_view(at->first).substr(kTransactionNotes.size());
        if (loaded == kLoadSliceIds) {
            next_to_load_ = name;
            return;
        }
        const std::optional<Transaction> stored = decode_transaction(at->second.text);
        if (!stored) continue;
        added(name, {stored->began_ms, stored->producer});
        if (stored->is_unfinished()) on_unfinished(std::string(name));
    }
}

void TransactionalIds::added(std::string_view name, const Candidate& candidate) {
    if (!is_counted(name)) return;
    used_ += {1, id_bytes(name, candidate.producer)};
    oldest_first_.push(candidate);
}

void TransactionalIds::removed(std::string_view name, cluster::ProducerId producer) {
    if (!is_counted(name)) return;
    needs_space_ = false;
    used_ -= {1, id_bytes(name, producer)};
}

bool TransactionalIds::request_space(const cluster::ClusterState& state) {
    if (!is_loaded() || !limits_.is_full(state, used_)) return true;
    needs_space_ = true;
    return false;
}

bool TransactionalIds::has_work(const cluster::ClusterState& state, std::uint64_t wall_ms) const {
    return is_loaded() && has_candidates() &&
           (used_.exceeds(limits_.target(state, used_, needs_space_)) ||
            limits_.is_expired(oldest_first_.top().last_used_ms, wall_ms));
}

std::vector<TransactionalIds::Removal> TransactionalIds::take_removable(
    const cluster::ClusterState& state, std::uint64_t wall_ms,
    const std::function<bool(const std::string&)>& is_in_use) {
    std::vector<Removal> removals;
    const IdUsage target = limits_.target(state, used_, needs_space_);
    IdUsage left = used_;
    for (std::size_t examined = 0; examined < kSliceIds && has_candidates(); ++examined) {
        const Candidate oldest = oldest_first_.top();
        const bool expired = limits_.is_expired(oldest.last_used_ms, wall_ms);
        if ((!expired && !left.exceeds(target)) || used_.bytes - left.bytes >= kIdSliceBytes) break;
        oldest_first_.pop();
        const std::string& name = state.note(producer_note(oldest.producer)).text;
        const Transaction stored = find_transaction(state, name);
        if (stored.producer != oldest.producer) continue;  // The id has a new producer id.
        if (stored.is_unfinished() || is_in_use(name)) {
            in_use_.insert_or_assign(name, oldest);
        } else if (stored.began_ms > oldest.last_used_ms) {
            oldest_first_.push({stored.began_ms, oldest.producer});
        } else {
            removals.push_back({oldest, name, state.note(transaction_note(name)).version, expired});
            left -= {1, id_bytes(name, oldest.producer)};
        }
    }
    return removals;
}

void TransactionalIds::release(const std::string& name) {
    if (const auto released = in_use_.extract(name)) oldest_first_.push(released.mapped());
}

}  // namespace walrus::broker
