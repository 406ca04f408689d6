#include "walrus/broker/transactions/logs/logged_transactions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/base/log.h"
#include "walrus/broker/coordinator/coordinator_runtime.h"
#include "walrus/broker/groups/logs/group_calls.h"
#include "walrus/broker/mutants.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/transactions/markers.h"
#include "walrus/broker/transactions/open_transaction_index.h"
#include "walrus/cluster/metadata/metadata_size.h"

namespace walrus::broker {
namespace {

// A producer that begins its next transaction within this time saves the log one batch.
constexpr std::uint64_t kFinishDelayMs = 100;

void respond_to(const std::string& name, const TransactionRequest& request, ErrorCode error,
                const Transaction& after) {
    request.done(error, error == ErrorCode::kNone ? transactor_of(name, after) : Transactor());
}

}  // namespace

LoggedTransactions::LoggedTransactions(MainCore& core)
    : core_(core),
      mover_(core, *this),
      ids_(core, [this](cluster::ProducerId producer) { mover_.forget_producer(producer); }) {}

// --- requests ---

void LoggedTransactions::submit(const std::string& name, TransactionRequest request) {
    request.arrived_ms = core_.loop.now_ms();
    run(std::make_shared<Job>(name, cluster::coordinator_log_number(name), std::move(request)));
}

void LoggedTransactions::run(const SharedJob& job) {
    core_.coordinators->submit(
        job->log, [this, job](CoordinatorState& state) { apply(*job, state); },
        [this, job](const Status& status) { on_stored(job, status); });
}

void LoggedTransactions::apply(Job& job, CoordinatorState& state) {
    const Log& log = logs_[job.log];
    const LoggedTransaction stored =
        decode_logged_transaction(state.get(transactional_id_key(job.name)));
    LoggedTransaction next = stored.transaction.producer != 0 ? stored : unmoved(job.name);
    Transaction& transaction = next.transaction;
    // The client may have given this request up while it waited for its producer id.  It must then
    // not fence the client's retry.
    const bool is_overtaken =
        job.fresh != 0 && job.former_producer == 0 && transaction.producer != 0;
    job.former_producer = transaction.producer;
    finish_if_marked(log, job.name, transaction);
    if (is_damaged(log, next)) transaction.fence();

    if (job.request.commits && !job.was_held && log.hold.is_on(core_.loop.now_ms())) {
        job.outcome = Job::Outcome::kHeld;
    } else if (job.request.takes_producer && transaction.needs_producer() && job.fresh == 0) {
        job.outcome = Job::Outcome::kNeedsProducer;
    } else if (is_overtaken) {
        job.outcome = Job::Outcome::kApplied;
        job.error = ErrorCode::kCoordinatorLoadInProgress;
    } else {
        job.outcome = Job::Outcome::kApplied;
        if (!transaction.is_unfinished())
            transaction.serial = kFirstLoggedSerial + core_.coordinators->end_offset(job.log).value;
        job.error = job.request.rule(transaction, job.fresh);
        if (!transaction.is_unfinished()) transaction.serial = 0;
    }

    job.has_new_entries = transaction.producer != stored.transaction.producer;
    if (transaction != stored.transaction) {
        next.changed = core_.state().applied_index();
        next.recovery = core_.state().note(kRecoveryNote).version;
        std::string value = encode(next);
        const bool is_too_large = value.size() > cluster::kMaxNoteBytes;
        if (job.request.adds &&
            (is_too_large || (job.error == ErrorCode::kNone && !has_memory(job.name, false)))) {
            job.error = is_too_large ? ErrorCode::kInvalidCommitOffsetSize
                                     : ErrorCode::kCoordinatorNotAvailable;
            job.has_new_entries = false;
            next = stored.transaction.producer != 0 ? stored : unmoved(job.name);
        } else {
            put_transactional_id(state, job.name, stored.transaction.producer, transaction.producer,
                                 std::move(value));
        }
    }
    job.after = std::move(transaction);
}

void LoggedTransactions::on_stored(const SharedJob& job, const Status& status) {
    if (!status)
        return job->request.done(status.error().code == Errc::kBusy
                                     ? ErrorCode::kCoordinatorLoadInProgress
                                     : ErrorCode::kNotCoordinator,
                                 {});
    // The response to an earlier request of the round can end the leadership.
    if (core_.coordinators->state(job->log) == nullptr)
        return job->request.done(ErrorCode::kNotCoordinator, {});
    if (job->has_new_entries) ids_.enlist(job->log, job->after);
    if (job->former_producer != job->after.producer) mover_.forget_producer(job->former_producer);
    Unfinished* const unfinished = follow(job->log, job->name, job->after);
    if (job->outcome == Job::Outcome::kNeedsProducer) return allocate_producer(job);
    if (job->outcome == Job::Outcome::kHeld) {
        logs_[job->log].held.push_back(job);
        return release_commits(logs_[job->log]);
    }
    // A producer that gets its response after the markers can read what it has committed, and can
    // begin the next transaction immediately.  An init runs again after the markers.
    const bool runs_again = job->error == ErrorCode::kConcurrentTransactions;
    if (!job->after.is_decided() || !job->request.awaits_markers ||
        (job->error != ErrorCode::kNone && !runs_again))
        return respond_to(job->name, job->request, job->error, job->after);
    if (unfinished->stage == Unfinished::Stage::kMarked)
        return runs_again ? run(job) : respond_to(job->name, job->request, job->error, job->after);
    unfinished->waiters.push_back(job);
    checks_.schedule(job->name, job->request.arrived_ms + kMarkersMs);
}

void LoggedTransactions::allocate_producer(const SharedJob& job) {
    if (job->after.producer == 0 && !(ids_.make_space(job->name) && has_memory(job->name, true)))
        return job->request.done(ErrorCode::kCoordinatorNotAvailable, {});
    core_.member->propose(cluster::InitProducer{},
                          [this, job, alive = std::weak_ptr(core_.alive)](
                              const Result<cluster::CommandResult>& result) {
                              if (alive.expired() || !result || !result->applied())
                                  return job->request.done(ErrorCode::kCoordinatorNotAvailable, {});
                              job->fresh = logged_producer_id(result->producer, job->log);
                              run(job);
                          });
}

// --- holds ---

void LoggedTransactions::hold_commits(const CommitHoldCall& call,
                                      std::function<void(const CommitHoldAnswer&)> done) {
    const CommitHoldAnswer unavailable{static_cast<std::uint16_t>(ErrorCode::kNotCoordinator)};
    if (call.log >= logs_.size() || !logs_[call.log].has_found_all) return done(unavailable);
    Log& log = logs_[call.log];
    if (call.hold_ms)
        log.hold.change(call.is_brief, *call.hold_ms, core_.loop.now_ms(),
                        [&] { release_commits(log); });
    const auto on_round = [this, &log, call, unavailable,
                           done = std::move(done)](const Status& status) {
        if (!status) return done(unavailable);
        CommitHoldAnswer answer{.stamp = log.commit_stamp};
        for (const auto& [name, each] : log.unfinished) {
            if (!each.commits || each.stage != Unfinished::Stage::kSendingMarkers) continue;
            answer.error_code = static_cast<std::uint16_t>(ErrorCode::kConcurrentTransactions);
            if (!call.lists_commits) break;
            answer.committing.push_back(find(name).transaction.participants());
        }
        done(answer);
    };
    core_.coordinators->submit(
        call.log, [](CoordinatorState&) {}, on_round);
}

void LoggedTransactions::release_commits(Log& log) {
    if (log.hold.is_on(core_.loop.now_ms())) return;
    for (const SharedJob& job : std::exchange(log.held, {})) {
        job->was_held = true;
        job->request.arrived_ms = core_.loop.now_ms();
        run(job);
    }
}

// --- the state of an id ---

LoggedTransaction LoggedTransactions::unmoved(const std::string& name) const {
    LoggedTransaction logged{find_transaction(core_.state(), name)};
    if (logged.transaction.is_unfinished())
        logged.transaction.serial =
            OpenTransactionIndex::began(core_.state(), logged.transaction.producer);
    logged.changed = core_.state().note(transaction_note(name)).version;
    logged.recovery = core_.state().note(kRecoveryNote).version;
    return logged;
}

bool LoggedTransactions::is_damaged(const Log& log, const LoggedTransaction& logged) const {
    return logged.transaction.state == TransactionState::kOngoing &&
           (logged.transaction.serial <= log.lost_serial ||
            logged.recovery != core_.state().note(kRecoveryNote).version);
}

void LoggedTransactions::finish_if_marked(const Log& log, const std::string& name,
                                          Transaction& transaction) const {
    if (!transaction.is_decided()) return;
    const auto found = log.unfinished.find(name);
    if (found != log.unfinished.end() && found->second.serial == transaction.serial &&
        found->second.stage == Unfinished::Stage::kMarked)
        transaction.finish(core_.loop.wall_ms());
}

LoggedTransaction LoggedTransactions::find(const std::string& name) const {
    const std::uint32_t number = cluster::coordinator_log_number(name);
    const CoordinatorState* const state = core_.coordinators->state(number);
    if (state == nullptr) return {};
    LoggedTransaction logged =
        decode_logged_transaction(state->get_committed(transactional_id_key(name)));
    if (logged.transaction.producer == 0) logged = unmoved(name);
    finish_if_marked(logs_[number], name, logged.transaction);
    return logged;
}

std::string_view LoggedTransactions::name_of(cluster::ProducerId producer) const {
    const std::optional<std::uint32_t> number = log_in_producer_id(producer);
    if (!number) return core_.state().note(producer_note(producer)).text;
    const CoordinatorState* const state = core_.coordinators->state(*number);
    return state == nullptr ? "" : state->get_committed(transactional_producer_key(producer));
}

std::vector<std::string> LoggedTransactions::names_after(std::string_view after, std::size_t limit,
                                                         bool only_unfinished) const {
    std::vector<std::string> names;
    const auto add = [&](auto at, const auto& end, std::string_view prefix) {
        for (; at != end && at->first.starts_with(prefix) && names.size() < limit; ++at)
            names.push_back(at->first.substr(prefix.size()));
    };
    for (std::uint32_t number = after.empty() ? 1 : cluster::coordinator_log_number(after);
         number < logs_.size(); ++number, after = {}) {
        const CoordinatorState* const state = core_.coordinators->state(number);
        if (only_unfinished)
            add(logs_[number].unfinished.upper_bound(after), logs_[number].unfinished.end(), "");
        else if (state != nullptr)
            add(state->entries().upper_bound(transactional_id_key(after)), state->entries().end(),
                kTransactionalIdKeys);
    }
    return names;
}

bool LoggedTransactions::knows_all_ids() const {
    for (std::uint32_t number = 1; number < logs_.size(); ++number)
        if (core_.coordinators->leads(number) &&
            !(logs_[number].has_found_all && mover_.has_copied_all(number)))
            return false;
    return true;
}

void LoggedTransactions::add_to(TransactionStats& stats) const {
    ids_.add_to(stats);
    for (const Log& log : logs_)
        for (const auto& [name, each] : log.unfinished)
            if (each.stage != Unfinished::Stage::kMarked) ++stats.open_transactions;
}

// --- loading ---

void LoggedTransactions::entry_changed(std::uint32_t log, std::string_view key, int growth) {
    if (growth != 0 && key.starts_with(kTransactionalIdKeys))
        ids_.entry_changed(log, key.substr(kTransactionalIdKeys.size()), growth);
}

void LoggedTransactions::loaded(std::uint32_t log) {
    if (!std::exchange(is_ticking_, true)) core_.later([this] { tick(); }, kCoordinatorTickMs);
    logs_[log].commit_stamp = core_.coordinators->end_offset(log).value;
    for (const auto& [number, segment] : core_.coordinators->partition(log)->segments)
        if (segment.lost_records > 0)
            logs_[log].lost_serial = kFirstLoggedSerial + segment.base.value + segment.length;
    for (const std::string& name : OpenTransactionIndex::names_after(core_.state(), "", SIZE_MAX))
        if (cluster::coordinator_log_number(name) == log) take_over(log, name, find(name));
    find_unfinished(log, "");
    mover_.start(log);
}

void LoggedTransactions::find_unfinished(std::uint32_t number, const std::string& first_key) {
    std::size_t examined = 0;
    for (const auto& [key, value] : core_.coordinators->state(number)->committed(
             std::string(kTransactionalIdKeys), first_key)) {
        if (++examined > TransactionalIds::kLoadSliceIds)
            return core_.later(
                logs_[number].scope.guard([this, number, key] { find_unfinished(number, key); }),
                1);
        const LoggedTransaction logged = decode_logged_transaction(value);
        ids_.enlist(number, logged.transaction);
        if (logged.transaction.is_unfinished())
            take_over(number, key.substr(kTransactionalIdKeys.size()), logged);
    }
    logs_[number].has_found_all = true;
}

void LoggedTransactions::take_over(std::uint32_t number, const std::string& name,
                                   const LoggedTransaction& logged) {
    reached<"a new coordinator loads a transaction">();
    Unfinished* const unfinished = follow(number, name, logged.transaction);
    if (!is_damaged(logs_[number], logged)) return;
    unfinished->deadline_ms = 0;
    checks_.schedule(name, 0);
}

void LoggedTransactions::unloaded(std::uint32_t log) {
    Log& lost = logs_[log];
    lost.scope.restart();
    lost.has_found_all = false;
    lost.lost_serial = 0;
    ids_.unloaded(log);
    mover_.stop(log);
    const std::vector<SharedJob> held = std::exchange(lost.held, {});
    for (const auto& [name, each] : std::exchange(lost.unfinished, {})) {
        checks_.cancel(name);
        for (const SharedJob& job : each.waiters)
            respond_to(name, job->request,
                       job->error == ErrorCode::kNone ? job->error : ErrorCode::kNotCoordinator,
                       job->after);
    }
    for (const SharedJob& job : held) job->request.done(ErrorCode::kNotCoordinator, {});
}

void LoggedTransactions::close() {
    for (std::uint32_t log = 1; log < logs_.size(); ++log) unloaded(log);
}

// --- unfinished transactions ---

LoggedTransactions::Unfinished* LoggedTransactions::follow(std::uint32_t number,
                                                           const std::string& name,
                                                           const Transaction& transaction) {
    Log& log = logs_[number];
    if (!transaction.is_unfinished()) {
        if (log.unfinished.erase(name) > 0) checks_.cancel(name);
        return nullptr;
    }
    Unfinished& unfinished = log.unfinished[name];
    if (unfinished.serial != transaction.serial) {
        unfinished = {transaction.serial,
                      core_.loop.now_ms() + transaction.time_left_ms(core_.loop.wall_ms())};
        checks_.schedule(name, unfinished.deadline_ms);
    }
    if (transaction.is_decided() && unfinished.stage == Unfinished::Stage::kOpen) {
        unfinished.stage = Unfinished::Stage::kSendingMarkers;
        unfinished.commits = transaction.state == TransactionState::kCommitting;
        if (unfinished.commits) log.commit_stamp = core_.coordinators->end_offset(number).value;
        core_.later(log.scope.guard(
            [this, number, name, transaction] { start_markers(number, name, transaction); }));
    }
    return &unfinished;
}

void LoggedTransactions::start_markers(std::uint32_t number, const std::string& name,
                                       const Transaction& decided) {
    const Participants participants = decided.participants();
    Unfinished& unfinished = logs_[number].unfinished.at(name);
    unfinished.markers_left = participants.partitions.size() + participants.groups.size() + 1;
    const std::weak_ptr<const void> alive = logs_[number].scope.token();
    send_markers(
        core_,
        DecidedMarkersCall{participants.partitions,
                           {decided.producer, decided.epoch, decided.serial, unfinished.commits}},
        alive, [this, number, name](std::size_t count) { on_markers(number, name, count); });
    const bool commits = unfinished.commits || mutant_on(Mutant::kAbortCommitsOffsets);
    for (const std::string& group : participants.groups)
        send_group_marker(core_, {group, decided.producer, decided.serial, commits}, alive,
                          [this, number, name] { on_markers(number, name, 1); });
    if (!alive.expired()) on_markers(number, name, 1);
}

void LoggedTransactions::on_markers(std::uint32_t number, const std::string& name,
                                    std::size_t count) {
    Unfinished& unfinished = logs_[number].unfinished.at(name);
    unfinished.markers_left -= count;
    if (unfinished.markers_left > 0) return;
    unfinished.stage = Unfinished::Stage::kMarked;
    finish_soon(name, unfinished.serial);
    for (const SharedJob& job : std::exchange(unfinished.waiters, {}))
        job->error == ErrorCode::kNone ? respond_to(name, job->request, job->error, job->after)
                                       : run(job);
}

void LoggedTransactions::finish_soon(const std::string& name, std::uint64_t serial) {
    if (marked_.empty()) core_.later([this] { finish_marked(); }, kFinishDelayMs);
    marked_.push_back({name, serial, core_.loop.now_ms() + kFinishDelayMs});
}

void LoggedTransactions::finish_marked() {
    const auto not_due =
        std::ranges::upper_bound(marked_, core_.loop.now_ms(), {}, &Marked::due_ms);
    const std::vector<Marked> due(std::move_iterator(marked_.begin()), std::move_iterator(not_due));
    marked_.erase(marked_.begin(), not_due);
    if (!marked_.empty()) core_.later([this] { finish_marked(); }, kFinishDelayMs / 4);
    for (const Marked& marked : due) {
        const Log& log = logs_[cluster::coordinator_log_number(marked.name)];
        const auto found = log.unfinished.find(marked.name);
        if (found == log.unfinished.end() || found->second.serial != marked.serial ||
            found->second.stage != Unfinished::Stage::kMarked)
            continue;
        const auto done = [this, marked](ErrorCode error, const Transactor&) {
            if (error == ErrorCode::kCoordinatorLoadInProgress)
                finish_soon(marked.name, marked.serial);
        };
        submit(marked.name, {.done = done, .awaits_markers = false});
    }
}

void LoggedTransactions::tick() {
    if (core_.is_closed) return;
    const std::uint64_t now_ms = core_.loop.now_ms();
    for (const std::string& name : checks_.take_due(now_ms, kSliceTransactions))
        check_timeouts(name);
    core_.later([this] { tick(); }, checks_.has_due(now_ms) ? 1 : kCoordinatorTickMs);
    for (Log& log : logs_) release_commits(log);
    ids_.remove_due();
    check_memory();
}

void LoggedTransactions::check_memory() {
    const cluster::ClusterData& data = core_.state().data();
    limit_bytes_ = cluster::metadata_limit_bytes(data);
    used_bytes_ = cluster::metadata_bytes(data) + core_.coordinators->state_bytes();
}

bool LoggedTransactions::has_memory(const std::string& name, bool is_new) {
    if ((is_new ? used_bytes_ : used_bytes_ / 5 * 4) < limit_bytes_) return true;
    if (log_limiter_.is_due("memory limit", core_.loop.now_ms()))
        log(LogLevel::kWarn,
            fmt::format("cannot store transactional id '{:.200}': the metadata and the coordinator "
                        "logs of this broker take {} bytes of memory, and the limit is {}; delete "
                        "consumer groups or topics, add brokers, or give the brokers more memory "
                        "(max_metadata_bytes)",
                        name, used_bytes_, limit_bytes_));
    return false;
}

void LoggedTransactions::check_timeouts(const std::string& name) {
    Log& log = logs_[cluster::coordinator_log_number(name)];
    const auto found = log.unfinished.find(name);
    if (found == log.unfinished.end()) return;
    Unfinished& unfinished = found->second;
    const std::uint64_t now_ms = core_.loop.now_ms();
    if (unfinished.stage != Unfinished::Stage::kOpen) {
        for (SharedJob& job : std::exchange(unfinished.waiters, {})) {
            const std::uint64_t due_ms = job->request.arrived_ms + kMarkersMs;
            if (now_ms >= due_ms) {
                respond_to(name, job->request, job->error, job->after);
                continue;
            }
            checks_.schedule(name, due_ms);
            unfinished.waiters.push_back(std::move(job));
        }
        return;
    }
    checks_.schedule(name, std::max(unfinished.deadline_ms, now_ms + kCoordinatorTickMs));
    if (now_ms < unfinished.deadline_ms || mutant_on(Mutant::kTimeoutNeverAborts) ||
        std::ranges::contains(log.held, name, &Job::name))
        return;
    const auto rule = [this, name, serial = unfinished.serial](Transaction& transaction,
                                                               cluster::ProducerId) {
        if (transaction.state == TransactionState::kOngoing && transaction.serial == serial)
            abort_for_timeout(name, transaction, log_limiter_, core_.loop.now_ms());
        return ErrorCode::kNone;
    };
    submit(name, {.rule = rule, .awaits_markers = false});
}

}  // namespace walrus::broker
