#include "walrus/broker/transactions/transaction_coordinator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/log.h"
#include "walrus/broker/call_codec.h"
#include "walrus/broker/core.h"
#include "walrus/broker/mutants.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/transactions/logs/logged_transactions.h"
#include "walrus/broker/transactions/markers.h"
#include "walrus/cluster/metadata/note_budget.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kCoordinatorRetryMs = 20;

using Applied = Result<cluster::CommandResult>;

Error coordinator_changed() {
    return {Errc::kNotLeader,
            "cannot change committed offsets: the coordinator has changed; retry the request"};
}

void log_full_budget(const cluster::ClusterState& state, const std::string& name) {
    const cluster::NoteBudget budget =
        cluster::note_budget(state, cluster::NoteKind::kTransactions);
    // Otherwise, the metadata limit has rejected the change, and the member has logged that.
    if (budget.used_bytes + cluster::kMaxNoteBytes < budget.limit_bytes) return;
    log(LogLevel::kWarn,
        fmt::format("cannot store the transaction of transactional id '{}': the cluster metadata "
                    "has {} of the {} bytes that transactions may use; the client retries until "
                    "other transactions end",
                    name, budget.used_bytes, budget.limit_bytes));
}

}  // namespace

TransactionCoordinator::TransactionCoordinator(MainCore& core)
    : core_(core),
      ids_({core.options.transactional_id_expiration_ms, core.options.max_transactional_ids,
            core.options.transactional_id_bytes}) {}

// --- requests ---

// This does not queue behind the transactions' own steps, which may wait for an offline partition.
// Both sides name the version that they replace, and the side that loses the race starts over.
void TransactionCoordinator::supersede_offsets(std::set<PendingOffsets::Key> keys,
                                               std::vector<cluster::CursorCommit> commits,
                                               StatusCallback done) {
    if (!is_coordinator() || stage_ != Stage::kRunning) return done(coordinator_changed());
    const PendingOffsets::Rewrites rewrites = pending_.discard(core_.state(), keys);
    if (rewrites.notes.empty() && commits.empty()) return done({});
    cluster::Settle command{kTransactionReignNote, epoch_, rewrites.notes};
    if (rewrites.is_complete) command.cursors = commits;
    auto on_result = [this, rewrites, keys = std::move(keys), commits = std::move(commits),
                      done = std::move(done)](const Applied& result) {
        if (!result) return done(result.error());
        if (result->outcome == cluster::Outcome::kStaleEpoch) return done(coordinator_changed());
        if (!result->applied() && result->outcome != cluster::Outcome::kStaleVersion)
            return done(command_error("cannot change committed offsets", result->outcome));
        for (const cluster::Note& note : rewrites.notes) {
            const std::string name = note.name.substr(kTransactionNotes.size());
            if (active_.contains(name)) index_offsets(name, find_transaction(core_.state(), name));
        }
        if (result->applied() && rewrites.is_complete) return done({});
        supersede_offsets(keys, commits, done);
    };
    core_.member->propose(std::move(command), std::move(on_result));
}

void TransactionCoordinator::submit(const std::string& name, Request request) {
    if (name.empty() || name.size() > cluster::kMaxNameBytes)
        return request.done(ErrorCode::kInvalidRequest, {});
    if (core_.has_group_logs) return core_.logged_transactions->submit(name, std::move(request));
    if (!is_coordinator()) return request.done(ErrorCode::kNotCoordinator, {});
    request.arrived_ms = core_.loop.now_ms();
    Active& active = activate(name);
    active.requests.push_back(std::move(request));
    if (!active.requests.back().offsets.empty()) index_offsets(name, active.stored);
    if (active.stored.is_decided()) schedule_check(name);
    if (stage_ != Stage::kRunning) checks_.schedule(name, 0);  // The first tick() resumes it.
    if (stage_ == Stage::kUnused) claim_epoch();
    advance(name);
}

// --- the coordinator epoch ---

bool TransactionCoordinator::is_coordinator() const {
    return !core_.is_closed && !core_.has_group_logs && core_.member->controller() == core_.self();
}

void TransactionCoordinator::reset() {
    scope_.restart();
    stage_ = Stage::kLoading;
    pending_ = {};
    held_.clear();
    counters_.open_transactions = committing_ = 0;
    checks_ = {};
    open_index_ = {};
    ids_.clear();
    is_removing_ = false;
    space_waiters_.clear();
    const auto load = [this] {
        core_.member->read_barrier(scope_.guard([this](const Status& status) {
            if (!status) return reset();
            // A cluster that has never had a transaction stores nothing for transactions.
            if (core_.state().note(kTransactionReignNote).version == 0 && active_.empty())
                return finish_loading(Stage::kUnused);
            claim_epoch();
        }));
    };
    if (is_coordinator()) core_.loop.after_ms(1, scope_.guard(load));
    const std::vector<StatusCallback> waiters = std::exchange(load_waiters_, {});
    for (const auto& [name, active] : std::exchange(active_, {}))
        for (const Request& request : active.requests)
            request.done(request.is_accepted ? ErrorCode::kNone : ErrorCode::kNotCoordinator, {});
    for (const StatusCallback& waiter : waiters) waiter(coordinator_changed());
}

void TransactionCoordinator::claim_epoch() {
    stage_ = Stage::kLoading;
    const cluster::Note note{kTransactionReignNote, "claimed",
                             core_.state().note(kTransactionReignNote).version};
    const auto on_claimed = [this](const Applied& result) {
        if (!result || !result->applied()) {
            core_.loop.after_ms(kCoordinatorRetryMs, scope_.guard([this] { reset(); }));
            return;
        }
        epoch_ = result->index;
        // The previous coordinator may have changed the ids of requests that arrived early.
        counters_.open_transactions = committing_ = 0;
        for (auto& [name, early] : active_) {
            early = {.requests = std::move(early.requests)};
            refresh(name, early);
            index_offsets(name, early.stored);
        }
        OpenTransactionIndex::is_complete(core_.state()) ? load_open_transactions("") : load_ids();
    };
    core_.member->propose(cluster::SetNotes{{note}}, scope_.guard(on_claimed));
}

// No transaction begins or finishes between the slices, because only the coordinator does that.
void TransactionCoordinator::load_open_transactions(const std::string& after) {
    const std::vector<std::string> names =
        OpenTransactionIndex::names_after(core_.state(), after, kSliceTransactions);
    for (const std::string& name : names) load_transaction(name);
    if (names.size() == kSliceTransactions) {
        core_.loop.after_ms(
            1, scope_.guard([this, last = names.back()] { load_open_transactions(last); }));
        return;
    }
    core_.loop.after_ms(1, scope_.guard([this] { load_ids(); }));
    finish_loading(Stage::kRunning);
}

void TransactionCoordinator::load_ids() {
    ids_.load_slice(core_.state(), [this](const std::string& name) {
        if (stage_ == Stage::kLoading) load_transaction(name);
    });
    if (!ids_.is_loaded())
        core_.loop.after_ms(1, scope_.guard([this] { load_ids(); }));
    else if (stage_ == Stage::kLoading)
        finish_loading(Stage::kRunning);
}

void TransactionCoordinator::load_transaction(const std::string& name) {
    reached<"a new coordinator loads a transaction">();
    const Transaction& stored = activate(name).stored;
    open_index_.update(core_.state(), name, stored.is_unfinished());
    if (stored.is_decided()) checks_.schedule(name, 0);
}

void TransactionCoordinator::finish_loading(Stage stage) {
    stage_ = stage;
    const auto first_tick = scope_.guard([this] { tick(); });
    // Offset commits resume first, because they arrived before any transaction could finish.
    for (const StatusCallback& waiter : std::exchange(load_waiters_, {})) waiter({});
    if (stage == Stage::kRunning) first_tick();
}

// --- the cached state of active ids ---

TransactionCoordinator::Active& TransactionCoordinator::activate(const std::string& name) {
    const auto [found, is_new] = active_.emplace(name, Active{});
    if (is_new) refresh(name, found->second);
    return found->second;
}

void TransactionCoordinator::refresh(const std::string& name, Active& active) {
    const cluster::KeptNote& note = core_.state().note(transaction_note(name));
    if (std::exchange(active.version, note.version) == note.version) return;
    set_stored(name, active, decode_transaction(note.text).value_or(Transaction()));
}

void TransactionCoordinator::set_stored(const std::string& name, Active& active,
                                        Transaction stored) {
    if (!active.stored.is_unfinished())
        active.deadline_ms = core_.loop.now_ms() + stored.time_left_ms(core_.loop.wall_ms());
    if (active.stored.is_unfinished()) --counters_.open_transactions;
    if (active.stored.state == TransactionState::kCommitting) --committing_;
    active.stored = std::move(stored);
    if (active.stored.is_unfinished()) ++counters_.open_transactions;
    if (active.stored.state == TransactionState::kCommitting) ++committing_;
    index_offsets(name, active.stored);
    schedule_check(name);
}

// Queued offsets count too: their member has passed the group's check and may be replaced by now.
void TransactionCoordinator::index_offsets(const std::string& name, const Transaction& stored) {
    std::vector<PendingOffsets::Key> keys;
    keys.reserve(stored.offsets.size());
    for (const cluster::CursorCommit& offset : stored.offsets)
        keys.emplace_back(offset.consumer, offset.topic);
    for (const Request& request : active_.at(name).requests) keys.append_range(request.offsets);
    pending_.update(name, std::move(keys));
}

// --- the steps of one id ---

void TransactionCoordinator::release_commits() {
    if (hold_.is_on(core_.loop.now_ms())) return;
    for (const std::string& name : std::exchange(held_, {})) advance(name);
}

void TransactionCoordinator::advance(const std::string& name) {
    const auto found = active_.find(name);
    if (stage_ != Stage::kRunning || found == active_.end() || found->second.is_busy) return;
    Active& active = found->second;
    refresh(name, active);
    if (active.stored.is_decided()) return start_markers(name, active);
    if (active.requests.empty()) {
        if (active.stored.is_unfinished()) return;
        ids_.release(name);
        checks_.cancel(name);
        open_index_.update(core_.state(), name, false);
        active_.erase(found);
        return;
    }
    const Request& request = active.requests.front();
    if (request.is_accepted) return respond(name, ErrorCode::kNone);
    if (request.commits && hold_.is_on(core_.loop.now_ms())) {
        held_.insert(name);
        return;
    }
    active.is_busy = true;
    if (request.takes_producer && active.stored.needs_producer()) return allocate_producer(name);
    run(name, 0);
}

void TransactionCoordinator::allocate_producer(const std::string& name) {
    if (active_.at(name).stored.producer != 0 || ids_.request_space(core_.state())) {
        const auto on_allocated = [this, name](const Applied& result) {
            result && result->applied() ? run(name, result->producer) : reset();
        };
        return core_.member->propose(cluster::InitProducer{}, scope_.guard(on_allocated));
    }
    start_removal();
    if (is_removing_) return space_waiters_.push_back(name);
    ++counters_.rejections;
    if (log_limiter_.is_due("no space", core_.loop.now_ms()))
        log(LogLevel::kWarn, ids_.limits().describe_rejection(core_.state(), ids_.usage(), name));
    core_.loop.post(scope_.guard([this, name] {
        active_.at(name).is_busy = false;
        respond(name, ErrorCode::kCoordinatorNotAvailable);
    }));
}

void TransactionCoordinator::run(const std::string& name, cluster::ProducerId fresh) {
    const Active& active = active_.at(name);
    Transaction next = active.stored;
    const ErrorCode error = active.requests.front().rule(next, fresh);
    store(name, std::move(next), {}, [this, name, error](StoreResult result) {
        Active& after = active_.at(name);
        after.is_busy = false;
        if (result == StoreResult::kConflict) return advance(name);
        if (result == StoreResult::kTooLarge)
            return respond(name, ErrorCode::kInvalidCommitOffsetSize);
        if (result == StoreResult::kNoSpace)
            return respond(name, ErrorCode::kCoordinatorNotAvailable);
        if (!after.stored.is_decided()) return respond(name, error);
        // A producer that gets its response after the markers can read what it has committed, and
        // can begin the next transaction immediately.  An init runs again after the markers.
        after.requests.front().is_accepted = error == ErrorCode::kNone;
        advance(name);
    });
}

void TransactionCoordinator::respond(const std::string& name, ErrorCode error) {
    Active& active = active_.at(name);
    const Request request = std::move(active.requests.front());
    active.requests.pop_front();
    if (!request.offsets.empty()) index_offsets(name, active.stored);
    request.done(error,
                 error == ErrorCode::kNone ? transactor_of(name, active.stored) : Transactor());
    advance(name);
}

void TransactionCoordinator::store(const std::string& name, Transaction next,
                                   cluster::Settle command, std::function<void(StoreResult)> then) {
    const Active& before = active_.at(name);
    command.guard = kTransactionReignNote;
    command.expect_version = epoch_;
    if (next != before.stored) {
        std::string bytes = encode(next);
        if (bytes.size() > cluster::kMaxNoteBytes)
            return core_.loop.post(
                scope_.guard([then = std::move(then)] { then(StoreResult::kTooLarge); }));
        command.notes.push_back({transaction_note(name), std::move(bytes), before.version});
    }
    if (next.producer != before.stored.producer) {
        if (before.stored.producer != 0)
            command.notes.push_back({producer_note(before.stored.producer), ""});
        command.notes.push_back({producer_note(next.producer), name});
    }
    if (auto change = OpenTransactionIndex::change_for(core_.state(), name, next.is_unfinished()))
        command.notes.push_back(*std::move(change));
    auto on_result = [this, name, shared_next = std::make_shared<Transaction>(std::move(next)),
                      then = std::move(then)](const Applied& result) {
        if (result && result->outcome == cluster::Outcome::kStaleVersion)
            return then(StoreResult::kConflict);
        if (result && result->outcome == cluster::Outcome::kLimit) {
            if (log_limiter_.is_due("full budget", core_.loop.now_ms()))
                log_full_budget(core_.state(), name);
            return then(StoreResult::kNoSpace);
        }
        if (!result && result.error().code == Errc::kTooLarge) return then(StoreResult::kTooLarge);
        if (!result || !result->applied()) return reset();
        Active& active = active_.at(name);
        if (shared_next->producer != active.stored.producer) {
            if (active.stored.producer != 0) ids_.removed(name, active.stored.producer);
            ids_.added(name, {shared_next->began_ms, shared_next->producer});
            start_removal();
        }
        if (*shared_next != active.stored) {
            active.version = result->index;
            set_stored(name, active, std::move(*shared_next));
        }
        open_index_.update(core_.state(), name, active.stored.is_unfinished());
        if (active.stored.state == TransactionState::kCommitting) last_commit_ = result->index;
        then(StoreResult::kStored);
    };
    core_.member->propose(std::move(command), scope_.guard(std::move(on_result)));
}

// --- markers ---

void TransactionCoordinator::start_markers(const std::string& name, Active& active) {
    const Transaction& decided = active.stored;
    active.is_busy = true;
    active.markers_left = decided.partitions.size() + 1;
    const std::weak_ptr<const void> alive = scope_.token();
    send_markers(core_, MarkersCall{decided.partitions, decided.producer, active.version}, alive,
                 [this, name](std::size_t count) { on_markers(name, count); });
    if (!alive.expired()) on_markers(name, 1);
}

void TransactionCoordinator::on_markers(const std::string& name, std::size_t count) {
    std::size_t& left = active_.at(name).markers_left;
    left -= count;
    if (left == 0) finish(name);
}

void TransactionCoordinator::finish(const std::string& name) {
    Active& active = active_.at(name);
    refresh(name, active);
    if (!active.stored.is_decided()) {
        active.is_busy = false;
        return advance(name);
    }
    Transaction next = active.stored;
    std::vector<cluster::CursorCommit> offsets = next.finish(core_.loop.wall_ms());
    PendingOffsets::Rewrites older = pending_.discard_older(core_.state(), offsets);
    // The decision is durable, so older offsets can be removed first, in commands of their own.
    if (!older.notes.empty()) {
        next = active.stored;
        offsets.clear();
    }
    store(name, std::move(next), {.notes = std::move(older.notes), .cursors = std::move(offsets)},
          [this, name](StoreResult result) {
              if (result == StoreResult::kStored || result == StoreResult::kConflict)
                  return finish(name);
              core_.loop.after_ms(kMarkersMs, scope_.guard([this, name] { finish(name); }));
          });
}

// --- timeouts ---

void TransactionCoordinator::tick() {
    const std::uint64_t now_ms = core_.loop.now_ms();
    const std::vector<std::string> due = checks_.take_due(now_ms, kSliceTransactions);
    core_.loop.after_ms(checks_.has_due(now_ms) ? 1 : kCoordinatorTickMs,
                        scope_.guard([this] { tick(); }));
    const auto is_active = [this](const std::string& name) {
        return stage_ == Stage::kRunning && active_.contains(name);
    };
    for (const std::string& name : due) {
        advance(name);
        if (is_active(name)) check_timeouts(name);
        if (is_active(name)) schedule_check(name, now_ms + kCoordinatorTickMs);
    }
    release_commits();
    poll_metadata();
    if (stage_ != Stage::kRunning) return;
    start_removal();
    // If this command fails, the next tick repeats it.
    if (auto completion = open_index_.completion(core_.state()))
        core_.member->propose(
            cluster::Settle{kTransactionReignNote, epoch_, {*std::move(completion)}},
            [](const Applied&) {});
}

void TransactionCoordinator::poll_metadata() {
    std::vector<std::string> names;
    auto at = active_.upper_bound(last_polled_);
    for (; at != active_.end() && names.size() < kSliceTransactions; ++at)
        names.push_back(at->first);
    last_polled_ = at == active_.end() ? "" : names.back();
    for (const std::string& name : names) advance(name);
}

void TransactionCoordinator::schedule_check(const std::string& name, std::uint64_t earliest_ms) {
    const Active& active = active_.at(name);
    if (active.stored.state == TransactionState::kOngoing)
        checks_.schedule(name, std::max(earliest_ms, active.deadline_ms));
    else if (active.stored.is_decided() && !active.requests.empty())
        checks_.schedule(name,
                         std::max(earliest_ms, active.requests.front().arrived_ms + kMarkersMs));
}

void TransactionCoordinator::check_timeouts(const std::string& name) {
    Active& active = active_.at(name);
    const std::uint64_t now_ms = core_.loop.now_ms();
    if (!active.stored.is_unfinished()) return;
    if (active.stored.is_decided()) {
        while (!active.requests.empty() &&
               now_ms - active.requests.front().arrived_ms >= kMarkersMs)
            respond(name, active.requests.front().is_accepted ? ErrorCode::kNone
                                                              : ErrorCode::kConcurrentTransactions);
        return;
    }
    if (now_ms < active.deadline_ms || mutant_on(Mutant::kTimeoutNeverAborts)) return;
    const auto rule = [this, name](Transaction& transaction, cluster::ProducerId) {
        if (transaction.state == TransactionState::kOngoing &&
            core_.loop.now_ms() >= active_.at(name).deadline_ms)
            abort_for_timeout(name, transaction, log_limiter_, core_.loop.now_ms());
        return ErrorCode::kNone;
    };
    submit(name, {.rule = rule});
}

}  // namespace walrus::broker
