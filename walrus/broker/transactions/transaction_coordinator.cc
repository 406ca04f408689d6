#include "walrus/broker/transactions/transaction_coordinator.h"

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/call_codec.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/outcomes.h"

namespace walrus::broker {
namespace {

constexpr std::uint64_t kCoordinatorRetryMs = 20;
constexpr std::uint64_t kCoordinatorClockMs = 250;
// So long a request waits for the markers of a transaction that is decided.
constexpr std::uint64_t kMarkersMs = 1'000;
constexpr std::uint64_t kIdleLookMs = 3'600'000;

using Applied = Result<cluster::CommandResult>;

}  // namespace

// --- requests ---

void TransactionCoordinator::init(Transactor who, std::int64_t timeout_ms, Done done) {
    if (timeout_ms <= 0 || timeout_ms > kMaxTimeoutMs)
        return done(ErrorCode::kInvalidTransactionTimeout, {});
    const auto rule = [this, who, timeout_ms](Transaction& transaction, cluster::ProducerId fresh) {
        return transaction.init(who, static_cast<std::uint64_t>(timeout_ms), fresh,
                                core_.loop.wall_ms());
    };
    submit(who.name, {.rule = rule, .done = std::move(done), .takes_producer = true});
}

void TransactionCoordinator::add(Transactor who, const std::vector<TopicPartition>& places,
                                 Done done) {
    std::vector<cluster::TopicId> ids;
    for (const TopicPartition& place : places) {
        const cluster::Topic* const topic = core_.find(place.topic, place.partition);
        if (topic == nullptr) return done(ErrorCode::kUnknownTopicOrPartition, {});
        ids.push_back(topic->id);
    }
    const auto rule = [this, who, ids](Transaction& transaction, cluster::ProducerId) {
        return transaction.add(who, ids, core_.loop.wall_ms());
    };
    submit(who.name, {.rule = rule, .done = std::move(done)});
}

void TransactionCoordinator::add_offsets(Transactor who, std::string group,
                                         const std::vector<OffsetCommit>& offsets, Done done) {
    if (group.empty() || group.size() > cluster::kMaxNameBytes)
        return done(ErrorCode::kInvalidGroupId, {});
    std::vector<cluster::CursorCommit> commits;
    for (const auto& [name, partition, committed] : offsets) {
        const cluster::Topic* const topic = core_.find(name, partition);
        if (topic == nullptr) return done(ErrorCode::kUnknownTopicOrPartition, {});
        if (committed.metadata.size() > cluster::kMaxCommitMetadataBytes)
            return done(ErrorCode::kOffsetMetadataTooLarge, {});
        commits.push_back({.topic = topic->id,
                           .consumer = group,
                           .offset = committed.offset,
                           .note = note_of(committed)});
    }
    const auto rule = [who, commits](Transaction& transaction, cluster::ProducerId) {
        return transaction.add_offsets(who, commits);
    };
    submit(who.name, {.rule = rule, .done = std::move(done), .offsets = std::move(commits)});
}

void TransactionCoordinator::end(Transactor who, bool commits, Done done) {
    const auto rule = [who, commits](Transaction& transaction, cluster::ProducerId) {
        return transaction.end(who, commits);
    };
    submit(who.name, {.rule = rule, .done = std::move(done), .commits = commits});
}

void TransactionCoordinator::hold_commits(std::optional<std::uint64_t> hold_ms, Stamped done) {
    if (!is_here()) return done(ErrorCode::kNotCoordinator, 0);
    if (hold_ms) {
        // No hold is made longer, and who has waited for one does not wait for the next.
        const std::uint64_t now_ms = core_.loop.now_ms();
        if (*hold_ms == 0) held_until_ms_ = 0;
        go_on_with_all();
        if (held_until_ms_ <= now_ms) held_until_ms_ = now_ms + *hold_ms;
    }
    core_.member->read_barrier(
        [this, alive = std::weak_ptr(alive_), done = std::move(done)](const Status& status) {
            if (!status || alive.expired() || !is_here() || stage_ == Stage::kLoading)
                return done(ErrorCode::kNotCoordinator, 0);
            for (const auto& [name, active] : active_)
                if (active.kept.state == TransactionState::kCommitting)
                    return done(ErrorCode::kConcurrentTransactions, 0);
            done(ErrorCode::kNone, std::max(reign_, last_commit_));
        });
}

void TransactionCoordinator::submit(const std::string& name, Request request) {
    if (name.empty() || name.size() > cluster::kMaxNameBytes)
        return request.done(ErrorCode::kInvalidRequest, {});
    if (!is_here()) return request.done(ErrorCode::kNotCoordinator, {});
    request.came_ms = core_.loop.now_ms();
    activate(name).requests.push_back(std::move(request));
    if (stage_ == Stage::kUnused) claim_reign();
    go_on(name);
}

// --- the reign ---

bool TransactionCoordinator::is_here() const {
    return core_.member != nullptr && core_.member->controller() == core_.self();
}

// A cluster that never had a transaction writes nothing for them.
void TransactionCoordinator::reset() {
    alive_ = std::make_shared<int>();
    stage_ = Stage::kLoading;
    is_watching_ = false;
    const auto load = [this] {
        core_.member->read_barrier(in_reign([this](const Status& status) {
            if (!status) return reset();
            stage_ = Stage::kUnused;
            if (core_.state().note(kTransactionReignNote).version != 0 || !active_.empty())
                claim_reign();
        }));
    };
    if (is_here()) core_.loop.after_ms(1, in_reign(load));
    for (const auto& [name, active] : std::exchange(active_, {}))
        for (const Request& request : active.requests)
            request.done(request.is_accepted ? ErrorCode::kNone : ErrorCode::kNotCoordinator, {});
}

void TransactionCoordinator::claim_reign() {
    stage_ = Stage::kLoading;
    const cluster::Note note{kTransactionReignNote, "claimed",
                             core_.state().note(kTransactionReignNote).version};
    core_.member->propose(cluster::SetNotes{{note}}, in_reign([this](const Applied& result) {
                              if (result && result->applied()) return begin_reign(result->index);
                              core_.loop.after_ms(kCoordinatorRetryMs,
                                                  in_reign([this] { reset(); }));
                          }));
}

void TransactionCoordinator::begin_reign(cluster::Index version) {
    stage_ = Stage::kReigning;
    reign_ = version;
    // What those who came early have seen may have changed since.
    for (auto& [name, early] : std::exchange(active_, {}))
        activate(name).requests = std::move(early.requests);
    for (const std::string& name : names()) activate(name);
    go_on_with_all();
    core_.loop.after_ms(kIdleLookMs, in_reign([this] { forget_idle(); }));
}

TransactionCoordinator::Active& TransactionCoordinator::activate(const std::string& name) {
    if (const auto found = active_.find(name); found != active_.end()) return found->second;
    Active active{find_transaction(core_.state(), name)};
    const std::uint64_t wall_ms = core_.loop.wall_ms();
    const std::uint64_t age_ms = wall_ms - std::min(wall_ms, active.kept.began_ms);
    active.deadline_ms =
        core_.loop.now_ms() + active.kept.timeout_ms - std::min(age_ms, active.kept.timeout_ms);
    watch_the_clock();
    return active_.emplace(name, std::move(active)).first->second;
}

// --- one name, one step after the other ---

void TransactionCoordinator::go_on_with_all() {
    for (auto at = active_.begin(); at != active_.end();) go_on(std::string((at++)->first));
}

void TransactionCoordinator::go_on(const std::string& name) {
    const auto found = active_.find(name);
    if (stage_ != Stage::kReigning || found == active_.end() || found->second.is_busy) return;
    Active& active = found->second;
    if (active.kept.is_decided()) {
        active.is_busy = true;
        active.markers_left = active.kept.partitions.size() + 1;
        for (const cluster::TopicId partition : active.kept.partitions)
            write_marker(name, partition);
        return on_marker(name);
    }
    if (active.requests.empty()) {
        if (!active.kept.is_unfinished()) active_.erase(found);
        return;
    }
    if (active.requests.front().is_accepted) return answer_first(name, ErrorCode::kNone);
    if (active.requests.front().commits && core_.loop.now_ms() < held_until_ms_) return;
    active.is_busy = true;
    if (!active.requests.front().takes_producer || !active.kept.needs_producer())
        return run(name, 0);
    core_.member->propose(cluster::InitProducer{}, in_reign([this, name](const Applied& result) {
                              result && result->applied() ? run(name, result->producer) : reset();
                          }));
}

void TransactionCoordinator::run(const std::string& name, cluster::ProducerId fresh) {
    const Active& active = active_.at(name);
    Transaction next = active.kept;
    ErrorCode error = active.requests.front().rule(next, fresh);
    if (encode(next).size() > cluster::kMaxNoteBytes) {
        next = active.kept;
        error = ErrorCode::kInvalidCommitOffsetSize;
    }
    keep(name, std::move(next), {}, [this, name, error](bool fits) {
        Active& after = active_.at(name);
        after.is_busy = false;
        if (!fits) return answer_first(name, ErrorCode::kCoordinatorNotAvailable);
        if (!after.kept.is_decided()) return answer_first(name, error);
        // Who is answered behind the markers reads what he has committed, and begins the next
        // transaction without being turned away.  An init runs once more then.
        after.requests.front().is_accepted = error == ErrorCode::kNone;
        go_on(name);
    });
}

void TransactionCoordinator::answer_first(const std::string& name, ErrorCode error) {
    Active& active = active_.at(name);
    const Done done = std::move(active.requests.front().done);
    active.requests.pop_front();
    const Transactor who{name, static_cast<std::int64_t>(active.kept.producer),
                         static_cast<std::int16_t>(active.kept.epoch)};
    done(error, error == ErrorCode::kNone ? who : Transactor());
    go_on(name);
}

void TransactionCoordinator::keep(const std::string& name, Transaction next,
                                  std::vector<cluster::CursorCommit> offsets,
                                  std::function<void(bool)> then) {
    const Transaction& before = active_.at(name).kept;
    cluster::Settle command{kTransactionReignNote, reign_, {}, std::move(offsets)};
    if (next != before)
        command.notes.push_back({transaction_note(name), next.producer == 0 ? "" : encode(next)});
    if (next.producer != before.producer) {
        if (before.producer != 0) command.notes.push_back({producer_note(before.producer), ""});
        if (next.producer != 0) command.notes.push_back({producer_note(next.producer), name});
    }
    // Half of the room is left to groups, and to the transactions that have to end.
    if (before.producer == 0 && core_.state().data().notes_bytes > cluster::kMaxNotesBytes / 2) {
        log(LogLevel::kWarn, "transactions: the metadata has no room for another transactional id");
        return core_.loop.post(in_reign([then = std::move(then)] { then(false); }));
    }
    auto on_result = [this, name, next = std::move(next),
                      then = std::move(then)](const Applied& result) {
        if (result && result->outcome == cluster::Outcome::kLimit) return then(false);
        if (!result || !result->applied()) return reset();
        Active& active = active_.at(name);
        if (!active.kept.is_unfinished())
            active.deadline_ms = core_.loop.now_ms() + next.timeout_ms;
        active.kept = next;
        if (next.state == TransactionState::kCommitting) last_commit_ = result->index;
        then(true);
    };
    core_.member->propose(std::move(command), in_reign(std::move(on_result)));
}

// --- markers ---

// Until it is there, or the partition is not.
void TransactionCoordinator::write_marker(const std::string& name, cluster::TopicId partition) {
    const cluster::Topic* const topic = core_.topic(partition);
    if (topic == nullptr) return on_marker(name);
    const auto again = [this, name, partition] {
        core_.loop.after_ms(kCoordinatorRetryMs,
                            in_reign([=, this] { write_marker(name, partition); }));
    };
    const cluster::NodeId leader = core_.leader_of(*topic);
    if (leader == cluster::kNobody) return again();
    const MarkCall call{partition, active_.at(name).kept.producer,
                        core_.state().note(transaction_note(name)).version};
    core_.member->call(
        leader, encode_call(call), core_.options.call_timeout_ms,
        in_reign([this, name, again](const Result<std::string>& bytes) {
            append_answer(bytes).outcome == AppendOutcome::kAppended ? on_marker(name) : again();
        }));
}

void TransactionCoordinator::on_marker(const std::string& name) {
    Active& active = active_.at(name);
    if (--active.markers_left > 0) return;
    Transaction next = active.kept;
    std::vector<cluster::CursorCommit> offsets = next.finish();
    keep(name, std::move(next), std::move(offsets), [this, name](bool fits) {
        Active& after = active_.at(name);
        if (fits) {
            after.is_busy = false;
            return go_on(name);
        }
        after.markers_left = 1;
        core_.loop.after_ms(kMarkersMs, in_reign([this, name] { on_marker(name); }));
    });
}

// --- time ---

void TransactionCoordinator::watch_the_clock() {
    if (std::exchange(is_watching_, true)) return;
    core_.loop.after_ms(kCoordinatorClockMs, in_reign([this] {
                            is_watching_ = false;
                            std::vector<std::string> all;
                            for (const auto& [name, active] : active_) all.push_back(name);
                            for (const std::string& name : all)
                                if (stage_ == Stage::kReigning && active_.contains(name))
                                    look_at(name);
                            if (!active_.empty()) watch_the_clock();
                        }));
}

void TransactionCoordinator::look_at(const std::string& name) {
    Active& active = active_.at(name);
    const std::uint64_t now_ms = core_.loop.now_ms();
    if (active.kept.is_decided()) {
        while (!active.requests.empty() && now_ms - active.requests.front().came_ms >= kMarkersMs)
            answer_first(name, active.requests.front().is_accepted
                                   ? ErrorCode::kNone
                                   : ErrorCode::kConcurrentTransactions);
        return;
    }
    if (!active.kept.is_unfinished() || now_ms < active.deadline_ms)
        return go_on(name);  // A hold may have run out.
    const auto rule = [this, name](Transaction& transaction, cluster::ProducerId) {
        if (transaction.is_unfinished() && core_.loop.now_ms() >= active_.at(name).deadline_ms) {
            log(LogLevel::kInfo, "transactions: that of producer " +
                                     std::to_string(transaction.producer) +
                                     " is aborted: its transaction.timeout.ms has passed");
            transaction.fence();
        }
        return ErrorCode::kNone;
    };
    submit(name, {.rule = rule});
}

void TransactionCoordinator::forget_idle() {
    const auto forget = [](Transaction& transaction, cluster::ProducerId) {
        transaction = {};
        return ErrorCode::kNone;
    };
    for (const std::string& name : names()) {
        const bool is_old =
            find_transaction(core_.state(), name).began_ms + kIdleMs < core_.loop.wall_ms();
        if (is_old && !active_.contains(name)) submit(name, {.rule = forget});
    }
    core_.loop.after_ms(kIdleLookMs, in_reign([this] { forget_idle(); }));
}

}  // namespace walrus::broker
