#include "walrus/broker/transactions/logs/transaction_mover.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/transactions/logs/logged_transactions.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kIdMoveRetryMs = 250;
// A slice examines this many ids of all logs.  It copies at most the next two amounts, so that its
// deletions fit into a command, which has 128 KiB with the smallest WAL files.
constexpr std::size_t kExaminedIds = 8'192;
constexpr std::size_t kMovedIds = 256;
constexpr std::size_t kMovedNameBytes = 32 << 10;

}  // namespace

struct TransactionMover::Slice {
    std::string first_after;
    std::string last;  // It is empty in the last slice.
    bool has_leftovers = false;
    std::size_t running = 1;
    bool has_failed = false;
    cluster::SetNotes deletions = {};
};

void TransactionMover::stop(std::uint32_t log) {
    logs_.at(log).has_copied_all = false;
    logs_.at(log).scope.restart();
}

void TransactionMover::move_after(std::uint32_t log, const std::string& after, bool has_leftovers) {
    const auto slice = std::make_shared<Slice>(after, "", has_leftovers);
    std::vector<std::string> names;
    std::size_t examined = 0;
    std::size_t name_bytes = 0;
    const auto& notes = core_.state().data().notes;
    for (auto at = notes.upper_bound(transaction_note(after));
         at != notes.end() && at->first.starts_with(kTransactionNotes) && slice->last.empty();
         ++at) {
        const std::string_view name = std::string_view(at->first).substr(kTransactionNotes.size());
        if (cluster::coordinator_log_number(name) == log)
            name_bytes += names.emplace_back(name).size();
        if (++examined == kExaminedIds || names.size() == kMovedIds ||
            name_bytes >= kMovedNameBytes)
            slice->last = name;
    }
    const auto on_copied =
        logs_[log].scope.guard([this, log, slice](ErrorCode error, const Transactor&) {
            slice->has_failed = slice->has_failed || error != ErrorCode::kNone;
            if (--slice->running == 0) delete_copied(log, *slice);
        });
    slice->running += names.size();
    for (const std::string& name : names) {
        const auto rule = [slice, name](Transaction& transaction, cluster::ProducerId) {
            if (transaction.is_unfinished() && transaction.serial < kFirstLoggedSerial) {
                reached<"an unfinished transaction moves to a coordinator log">();
                slice->has_leftovers = true;
            } else {
                slice->deletions.notes.push_back({transaction_note(name), ""});
                slice->deletions.notes.push_back({open_transaction_note(name), ""});
            }
            return ErrorCode::kNone;
        };
        transactions_.submit(name, {.rule = rule, .done = on_copied, .awaits_markers = false});
    }
    on_copied(ErrorCode::kNone, Transactor());
}

void TransactionMover::delete_copied(std::uint32_t log, const Slice& slice) {
    const auto move_later = [this, log](const std::string& after, bool has_leftovers,
                                        std::uint64_t delay_ms) {
        core_.later(logs_[log].scope.guard([=, this] { move_after(log, after, has_leftovers); }),
                    delay_ms);
    };
    if (slice.has_failed) return move_later(slice.first_after, slice.has_leftovers, kIdMoveRetryMs);
    if (slice.last.empty()) logs_[log].has_copied_all = true;
    const auto go_on = [move_later, last = slice.last](bool has_leftovers) {
        if (!last.empty()) return move_later(last, has_leftovers, 1);
        if (has_leftovers) move_later("", false, kIdMoveRetryMs);
    };
    if (slice.deletions.notes.empty()) return go_on(slice.has_leftovers);
    core_.member->propose(slice.deletions,
                          logs_[log].scope.guard([go_on, has_leftovers = slice.has_leftovers](
                                                     const Result<cluster::CommandResult>& result) {
                              go_on(has_leftovers || !result || !result->applied());
                          }));
}

void TransactionMover::forget_producer(cluster::ProducerId producer) {
    if (producer == 0 || log_in_producer_id(producer)) return;
    forgotten_.push_back(producer);
    if (!std::exchange(is_deleting_producers_, true)) core_.later([this] { delete_producers(); });
}

void TransactionMover::delete_producers() {
    is_deleting_producers_ = !forgotten_.empty() && !core_.is_closed;
    if (!is_deleting_producers_) return;
    cluster::SetNotes command;
    std::vector<cluster::ProducerId> sent;
    for (; !forgotten_.empty() && sent.size() < cluster::kMaxNotesPerCommand; forgotten_.pop_back())
        command.notes.push_back({producer_note(sent.emplace_back(forgotten_.back())), ""});
    core_.member->propose(
        std::move(command), [this, alive = std::weak_ptr(core_.alive),
                             sent = std::move(sent)](const Result<cluster::CommandResult>& result) {
            if (alive.expired()) return;
            if (!result) forgotten_.append_range(sent);
            core_.later([this] { delete_producers(); }, result ? 0 : kIdMoveRetryMs);
        });
}

}  // namespace walrus::broker
