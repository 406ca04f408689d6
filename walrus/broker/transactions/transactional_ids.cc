#include "walrus/broker/transactions/transactional_ids.h"

#include <algorithm>
#include <utility>

#include "walrus/broker/notes.h"
#include "walrus/broker/transactions/transaction.h"

namespace walrus::broker {
namespace {

// Eviction keeps this much of the metadata free for consumer groups and transactions to grow.
constexpr std::uint64_t kFreeBytes = 4 << 20;
// Other metadata entries cannot push the limit below this size.
constexpr std::uint64_t kMinLimitBytes = 1 << 20;
// The ids of one slice must fit into a command, which has 128 KiB with the smallest WAL files.
constexpr std::uint64_t kSliceBytes = 64 << 10;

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

void TransactionalIds::added(std::string_view name, const Candidate& candidate) {
    ++count_;
    bytes_ += id_bytes(name, candidate.producer);
    oldest_first_.push(candidate);
}

void TransactionalIds::removed(std::string_view name, cluster::ProducerId producer) {
    count_ = minus_or_zero(count_, 1);
    bytes_ = minus_or_zero(bytes_, id_bytes(name, producer));
}

std::uint64_t TransactionalIds::limit_bytes(const cluster::ClusterState& state) const {
    const std::uint64_t other_bytes = minus_or_zero(state.data().notes_bytes, bytes_);
    const std::uint64_t left = minus_or_zero(cluster::kMaxNotesBytes - kFreeBytes, other_bytes);
    return std::min(max_bytes_, std::max(left, kMinLimitBytes));
}

// Eviction starts below the limit, so that a request for a new id seldom has to wait for it.
std::uint64_t TransactionalIds::target_bytes(const cluster::ClusterState& state) const {
    const std::uint64_t limit = limit_bytes(state);
    return limit - limit / 32;
}

bool TransactionalIds::is_expired(const Candidate& candidate, std::uint64_t wall_ms) const {
    return minus_or_zero(wall_ms, candidate.last_used_ms) >= expiration_ms_;
}

bool TransactionalIds::has_work(const cluster::ClusterState& state, std::uint64_t wall_ms) const {
    return has_candidates() &&
           (bytes_ >= target_bytes(state) || is_expired(oldest_first_.top(), wall_ms));
}

std::vector<TransactionalIds::Removal> TransactionalIds::take_removable(
    const cluster::ClusterState& state, std::uint64_t wall_ms,
    const std::function<bool(const std::string&)>& is_in_use) {
    std::vector<Removal> removals;
    const std::uint64_t target = target_bytes(state);
    std::uint64_t bytes_left = bytes_;
    for (std::size_t examined = 0; examined < kSliceIds && has_candidates(); ++examined) {
        const Candidate oldest = oldest_first_.top();
        const bool expired = is_expired(oldest, wall_ms);
        if ((!expired && bytes_left < target) || bytes_ - bytes_left >= kSliceBytes) break;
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
