#include "walrus/cluster/member/raft_host.h"

#include <algorithm>
#include <utility>

#include "walrus/raft/codec.h"

namespace walrus::member {
namespace {

constexpr std::uint64_t kStandTicks = 20;
constexpr std::uint64_t kTurnTicks = 2;  // More than an election takes.
// One call of work() applies at most this much, so that heartbeats and clients get their turn.
constexpr raft::Index kApplySliceEntries = 256;
constexpr std::uint64_t kApplySliceNs = 2'000'000;

}  // namespace

Result<std::unique_ptr<RaftHost>> RaftHost::open(RaftHostOptions options, StateMachine& machine,
                                                 net::Transport& transport, Jobs& jobs,
                                                 Random& random) {
    std::unique_ptr<RaftHost> host(new RaftHost(std::move(options), machine, transport, jobs));
    WALRUS_RETURN_IF_ERROR(host->open_all(random));
    return host;
}

Status RaftHost::open_all(Random& random) {
    raft_storage::Options store_options = options_.store;
    store_options.run_cleanup = [&jobs = jobs_](std::function<void()> cleanup) {
        jobs.run_and_forget(std::move(cleanup));
    };
    auto store = raft_storage::Storage::open(std::move(store_options));
    if (!store) return std::move(store).error();
    store_ = *std::move(store);
    raft::Restored restored = store_->restored();
    restored.applied = std::max(restored.snapshot.index, restored.hard_state.commit);
    raft::Options options = options_.raft;
    options.id = options_.store.node;
    options.max_payload_bytes = store_->max_payload_bytes();
    Result<raft::Raft> raft = raft::Raft::open(options, std::move(restored), random);
    if (!raft) return std::move(raft).error();
    raft_.emplace(*std::move(raft));
    const SnapshotParts parts{*raft_, *store_, jobs_, options_.wake,
                              [this](const Error& error) { failed_ = error; }};
    taker_ = std::make_unique<SnapshotTaker>(parts, options_.snapshot_entries);
    sender_ = std::make_unique<SnapshotSender>(parts);
    loader_ = std::make_unique<SnapshotLoader>(parts);
    WALRUS_RETURN_IF_ERROR(recover_state());
    // Nobody else can lead: no reason to wait.
    const raft::ConfState& conf = raft_->conf();
    if (!conf.joint() && conf.voters.size() == 1 && conf.is_voter(options.id)) raft_->campaign();
    return {};
}

// The entries are applied to the bare state, because nothing observes it yet.
Status RaftHost::recover_state() {
    const raft::RaftLog& log = raft_->log();
    Result<cluster::ClusterState> state = cluster::ClusterState();
    if (log.snapshot().index > 0) state = load_snapshot(*store_, store_->snapshot());
    if (!state) return std::move(state).error();
    applied_ = applicable_ = log.applied_index();
    for (raft::Index index = log.snapshot().index + 1; index <= applied_; ++index) {
        const raft::Entry& entry = log.at(index);
        taker_->note_applied(entry);
        if (entry.kind == raft::EntryKind::kCommand)
            state->apply(index, as_bytes(entry.data.text()));
    }
    if (applied_ > 0) machine_.replace_state(*std::move(state));
    return {};
}

void RaftHost::install(raft::Index index) {
    taker_->note_installed();  // Its encoder must not observe a state that a job frees.
    applied_ = applicable_ = index;
    jobs_.discard(machine_.replace_state(loader_->take_state()));
}

void RaftHost::tick() {
    ++ticks_;
    raft_->tick();
    taker_->tick();
    sender_->tick();
    stand_for_election();
    tick_reads();
}

void RaftHost::lost(net::PeerId node) {
    if (!raft_->forget_leader(node)) return;
    lost_leader_ = node;
    lost_tick_ = ticks_;
}

// Whoever lost its leader need not wait for an election timeout.  The voters take turns by their
// ids, so that they do not stand against each other; the timeout is there for what goes wrong.
void RaftHost::stand_for_election() {
    if (lost_leader_ == raft::kNobody) return;
    // With slow disks, each turn would interrupt the election of the previous one.
    if (raft_->leader() != raft::kNobody || ticks_ - lost_tick_ > kStandTicks ||
        raft_->stalled_ticks() > 2 * kTurnTicks) {
        lost_leader_ = raft::kNobody;
        return;
    }
    std::uint64_t voters = 0;
    std::optional<std::uint64_t> rank;
    for (const raft::NodeId id : raft_->conf().members()) {
        if (!raft_->conf().is_voter(id) || id == lost_leader_) continue;
        if (id == options_.store.node) rank = voters;
        ++voters;
    }
    if (!rank) return;
    const std::uint64_t turn = (ticks_ - lost_tick_) % (kTurnTicks * voters);
    if (turn == kTurnTicks * *rank + 1) raft_->campaign();
}

Status RaftHost::receive(net::PeerId from, std::string_view frame) {
    Result<raft::Message> message = raft::decode_message(as_bytes(frame));
    if (!message) return message.error();
    if (message->from != from) {
        return Error{Errc::kCorruption, "raft: a message falsely names its sender as broker " +
                                            std::to_string(message->from)};
    }
    // A chunk is written on the loop, which must not wait for a hung disk.  The leader repeats it.
    if (std::holds_alternative<raft::SnapshotChunk>(message->body) &&
        raft_->stalled_ticks() >= options_.raft.election_ticks)
        return {};
    return raft_->step(*std::move(message));
}

Status RaftHost::work() {
    WALRUS_RETURN_IF_ERROR(submit_waiting());
    ask_reads();
    for (;;) {
        if (failed_) return *failed_;
        WALRUS_RETURN_IF_ERROR(store_->status());
        release_promises();
        if (!raft_->has_ready()) break;
        WALRUS_RETURN_IF_ERROR(take(raft_->ready()));
    }
    apply_slice();
    settle_reads();
    // The store must have every earlier batch, such as an install, before it hears of a snapshot.
    if (!waiting_.empty()) return {};
    // Creating the file of a snapshot would block the loop on a hung disk.
    if (raft_->stalled_ticks() >= options_.raft.election_ticks) return {};
    return taker_->work(machine_.state().data(), sender_->is_sending());
}

Status RaftHost::take(raft::Ready ready) {
    send(ready.messages);
    if (ready.install) install(ready.install->index);
    // apply_slice() takes the entries from Raft's log, which keeps them until they are applied.
    if (!ready.committed.empty()) applicable_ = ready.committed.back().index;
    ready.committed.clear();
    for (const raft::ReadState& read : ready.reads) {
        if (const auto found = reads_.find(read.id); found != reads_.end()) {
            found->second.index = read.index;
        }
    }
    for (const raft::ReadId id : ready.failed_reads) {
        if (auto found = reads_.extract(id)) unasked_.push_back(std::move(found.mapped()));
    }
    for (const raft::SnapshotRead& read : ready.snapshot_reads) sender_->read_chunk(read);
    for (const raft::SnapshotPiece& piece : ready.snapshot_pieces) {
        WALRUS_RETURN_IF_ERROR(loader_->receive(piece));
    }
    if (ready.batch == 0) return {};
    waiting_.push_back(std::move(ready));
    return submit_waiting();
}

Status RaftHost::submit_waiting() {
    // A failed attempt wakes the loop again, so a full disk is tried only once in each tick.
    if (out_of_space_ && std::exchange(retried_tick_, ticks_) == ticks_) return {};
    while (!waiting_.empty()) {
        raft::Ready& ready = waiting_.front();
        const Result<bool> is_prepared = ready.must_sync ? store_->prepare_write() : true;
        if (is_prepared && !*is_prepared) return {};  // The store's progress wakes the loop.
        const Status submitted = is_prepared ? store_->submit(ready) : is_prepared.error();
        out_of_space_ = !submitted;
        if (!submitted) return unless_full(submitted);
        promises_.push_back({ready.batch, std::move(ready.messages_after_persist)});
        waiting_.pop_front();
    }
    return {};
}

void RaftHost::release_promises() {
    const std::uint64_t durable = store_->durable_batch();
    if (durable == persisted_) return;
    persisted_ = durable;
    raft_->persisted(durable);
    while (!promises_.empty() && promises_.front().batch <= durable) {
        send(promises_.front().messages);
        promises_.pop_front();
    }
}

void RaftHost::send(const std::vector<raft::Message>& messages) {
    for (const raft::Message& message : messages) {
        transport_.send_control(message.to, kRaftChannel, raft::encode(message));
    }
}

void RaftHost::apply_slice() {
    if (applied_ == applicable_) return;
    Clock& clock = *options_.store.clock;
    const std::uint64_t deadline_ns = clock.monotonic_ns() + kApplySliceNs;
    const raft::Index last = std::min(applicable_, applied_ + kApplySliceEntries);
    do {
        const raft::Entry& entry = raft_->log().at(++applied_);
        taker_->note_applied(entry);
        if (entry.kind == raft::EntryKind::kCommand) machine_.apply(entry);
    } while (applied_ < last && clock.monotonic_ns() < deadline_ns);
    raft_->applied(applied_);
    if (applied_ < applicable_) options_.wake();
}

Status RaftHost::flush() {
    return unless_full(store_->flush());
}

Status RaftHost::unless_full(const Status& status) {
    if (status || status.error().code == Errc::kNoSpace) return {};
    return status;
}

void RaftHost::hand_over() {
    if (!leads()) return;
    raft::NodeId best = raft::kNobody;
    raft::Index best_match = 0;
    for (const auto& [id, progress] : raft_->progress()) {
        const bool better = best == raft::kNobody || progress.match() > best_match;
        if (!raft_->conf().is_voter(id) || !progress.recent_active || !better) continue;
        best = id;
        best_match = progress.match();
    }
    // Refused only when a hand-over is under way.
    if (best != raft::kNobody) static_cast<void>(raft_->transfer_leader(best));
}

}  // namespace walrus::member
