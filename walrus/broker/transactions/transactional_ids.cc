#include "walrus/broker/transactions/transactional_ids.h"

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
    ++count_;
    bytes_ += id_bytes(name, candidate.producer);
    oldest_first_.push(candidate);
}

void TransactionalIds::removed(std::string_view name, cluster::ProducerId producer) {
    if (!is_counted(name)) return;
    needs_space_ = false;
    count_ = minus_or_zero(count_, 1);
    bytes_ = minus_or_zero(bytes_, id_bytes(name, producer));
}

std::uint64_t TransactionalIds::max_bytes(const cluster::ClusterState& state) const {
    return std::min({max_bytes_, kMaxIdBytes, cluster::metadata_limit_bytes(state.data()) / 4});
}

// The ids' bytes and the overhead of their two entries each get a quarter of the metadata limit.
// Old ids are thus evicted before new ids or consumer groups are rejected.
std::uint64_t TransactionalIds::max_count(const cluster::ClusterState& state) const {
    return std::min(max_ids_, cluster::metadata_limit_bytes(state.data()) / 4 /
                                  (2 * cluster::kEntryOverheadBytes));
}

bool TransactionalIds::request_space(const cluster::ClusterState& state) {
    if (!is_loaded() || (count_ < max_count(state) && bytes_ < max_bytes(state))) return true;
    needs_space_ = true;
    return false;
}

// Exactly `max_ids` ids are all kept.  An id beyond that number evicts up to a slice, so that the
// next new ids do not have to wait.
std::uint64_t TransactionalIds::target_count(const cluster::ClusterState& state) const {
    const std::uint64_t max_ids = max_count(state);
    if (count_ + (needs_space_ ? 1 : 0) <= max_ids) return max_ids;
    return minus_or_zero(max_ids, std::clamp<std::uint64_t>(max_ids / 32, 1, kSliceIds));
}

// Eviction starts below the limit, so that a request for a new id seldom has to wait for it.
std::uint64_t TransactionalIds::target_bytes(const cluster::ClusterState& state) const {
    const std::uint64_t limit = max_bytes(state);
    return limit - limit / 32;
}

bool TransactionalIds::is_expired(const Candidate& candidate, std::uint64_t wall_ms) const {
    if (mutant_on(Mutant::kIdsNeverExpire)) return false;
    if (mutant_on(Mutant::kIdsExpireEarly)) wall_ms += expiration_ms_ / 2;
    return minus_or_zero(wall_ms, candidate.last_used_ms) >= expiration_ms_;
}

bool TransactionalIds::has_work(const cluster::ClusterState& state, std::uint64_t wall_ms) const {
    return is_loaded() && has_candidates() &&
           (count_ > target_count(state) || bytes_ >= target_bytes(state) ||
            is_expired(oldest_first_.top(), wall_ms));
}

std::vector<TransactionalIds::Removal> TransactionalIds::take_removable(
    const cluster::ClusterState& state, std::uint64_t wall_ms,
    const std::function<bool(const std::string&)>& is_in_use) {
    std::vector<Removal> removals;
    const std::uint64_t target = target_bytes(state);
    const std::uint64_t excess_ids = minus_or_zero(count_, target_count(state));
    std::uint64_t bytes_left = bytes_;
    for (std::size_t examined = 0; examined < kSliceIds && has_candidates(); ++examined) {
        const Candidate oldest = oldest_first_.top();
        const bool expired = is_expired(oldest, wall_ms);
        const bool is_in_excess = removals.size() < excess_ids || bytes_left >= target;
        if ((!expired && !is_in_excess) || bytes_ - bytes_left >= kIdSliceBytes) break;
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
            bytes_left = minus_or_zero(bytes_left, id_bytes(name, oldest.producer));
        }
    }
    return removals;
}

void TransactionalIds::release(const std::string& name) {
    if (const auto released = in_use_.extract(name)) oldest_first_.push(released.mapped());
}

}  // namespace walrus::broker
