#include "walrus/broker/coordinator/coordinator_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/broker/partition/reader.h"
#include "walrus/broker/shards/shard_client.h"
#include "walrus/cluster/metadata/segment_list.h"

namespace walrus::broker {
namespace {

constexpr std::size_t kMaxWaitingCoordinatorOperations = 32'768;
constexpr std::uint64_t kCoordinatorReplayBytes = 256 << 10;
constexpr std::uint64_t kCoordinatorConfirmRetryMs = 10;
constexpr std::uint64_t kCoordinatorReadRetryMs = 100;
constexpr std::uint64_t kCoordinatorAppendRetryMs = 2;
// An operation waits so long for a log that is not loaded.
constexpr std::uint64_t kCoordinatorLoadWaitMs = 3'000;

Error log_has_another_leader() {
    return {Errc::kNotLeader, "the coordinator log has had another leader"};
}

// Returns the first offset from `from` on that was neither deleted nor lost in an unclean seal.
Offset next_stored_offset(const cluster::Topic& log, Offset from) {
    from = std::max(from, log.first().base);
    for (auto at = log.segments.find(cluster::segment_containing(log, from)->number);
         at != log.segments.end() && at->second.state == cluster::SegmentState::kSealed &&
         from >= at->second.base + at->second.length;
         ++at)
        from = std::max(from, at->second.end());
    return from;
}

}  // namespace

void CoordinatorLog::confirm(std::function<void(std::optional<Offset>)> done) {
    core_.shard_of(id_).request<std::optional<Offset>>(
        scope_.guard(std::move(done)), [id = id_](ShardBroker& shard, const auto& reply) {
            if (shard.core().topic(id) == nullptr) return reply(std::optional<Offset>());
            shard.core().member->confirm_read(id, [reply](const cluster::ReadDone& read) {
                reply(read.confirmed ? std::optional(read.end) : std::optional<Offset>());
            });
        });
}

void CoordinatorLog::close(const Error& error) {
    scope_.cancel();
    unload();
    fail_operations(error);
}

void CoordinatorLog::unload() {
    const bool had_state = std::exchange(is_loaded_, false) || !state_.entries().empty();
    state_ = CoordinatorState(listener_.entry_changed);
    if (had_state && !core_.is_closed) listener_.unloaded();
}

void CoordinatorLog::fail_operations(const Error& error) {
    const std::deque<Waiting> waiting = std::exchange(waiting_, {});
    for (const StatusCallback& done : std::exchange(round_, {})) done(error);
    for (const Waiting& each : waiting) each.done(error);
}

// --- loading ---

void CoordinatorLog::load() {
    unload();
    confirm([this](std::optional<Offset> end) {
        if (!end) return core_.later(scope_.guard([this] { load(); }), kCoordinatorConfirmRetryMs);
        end_ = *end;
        find_snapshot();
    });
}

void CoordinatorLog::find_snapshot() {
    const Offset last{end_.value - std::min<std::uint64_t>(end_.value, 1)};
    if (last == end_ || next_stored_offset(*core_.topic(id_), last) != last) return replay_from({});
    read_batches(core_, {id_, last, 1, weak_from_this()},
                 scope_.guard([this, last](const Result<Batches>& batches) {
                     const auto from = batches ? load_from_of(batches->front().data.text(), last)
                                               : batches.error();
                     from ? replay_from(from->value_or(Offset())) : retry_loading(from.error());
                 }));
}

void CoordinatorLog::replay_from(Offset from) {
    from = next_stored_offset(*core_.topic(id_), from);
    if (from >= end_) {
        is_loaded_ = true;
        schedule_round();
        return listener_.loaded();
    }
    const auto on_read = [this](const Result<Batches>& batches) {
        if (!batches) return retry_loading(batches.error());
        for (const member::ReadBatch& stored : *batches) {
            if (stored.offset >= end_) break;
            const Status replayed = state_.replay(stored.data.text(), stored.offset);
            if (!replayed) return retry_loading(replayed.error());
        }
        const Offset next = batches->back().offset + batches->back().records;
        core_.later(scope_.guard([this, next] { replay_from(next); }));
    };
    read_batches(core_, {id_, from, kCoordinatorReplayBytes, weak_from_this()},
                 scope_.guard(on_read));
}

void CoordinatorLog::retry_loading(const Error& error) {
    // A new leader's replica becomes readable a moment after its leadership is confirmed.
    if (error.code != Errc::kOutOfRange && log_limiter_.is_due("load", core_.loop.now_ms()))
        log(LogLevel::kWarn,
            fmt::format("cannot load the coordinator log {}: {}; the broker tries again, and "
                        "`walrus-cli cluster status` shows which brokers are down",
                        core_.topic(id_)->name, error.message));
    core_.later(scope_.guard([this] { load(); }), kCoordinatorReadRetryMs);
}

// --- rounds ---

void CoordinatorLog::submit(CoordinatorOperation operation, StatusCallback done) {
    if (waiting_.size() >= kMaxWaitingCoordinatorOperations)
        return done(Error{Errc::kBusy, fmt::format("{} requests wait for the coordinator log {}",
                                                   waiting_.size(), core_.topic(id_)->name)});
    waiting_.push_back({std::move(operation), std::move(done), core_.loop.now_ms()});
    schedule_round();
}

// The log is loaded again only when the abandoned append has ended.  An earlier load would miss
// that record, and the next batch would be void.
void CoordinatorLog::check_timeout() {
    const std::uint64_t now_ms = core_.loop.now_ms();
    if (is_loaded_
            ? now_ms < write_deadline_ms_
            : waiting_.empty() || now_ms < waiting_.front().arrived_ms + kCoordinatorLoadWaitMs)
        return;
    if (is_loaded_) unload();
    fail_operations({Errc::kTimeout, "too few replicas of the coordinator log respond"});
}

void CoordinatorLog::schedule_round() {
    if (!is_loaded_ || (waiting_.empty() && !state_.is_writing_snapshot()) ||
        std::exchange(has_round_, true))
        return;
    core_.later(scope_.guard([this] { run_round(); }));
}

void CoordinatorLog::run_round() {
    for (; !waiting_.empty() && state_.changed_bytes() < kCoordinatorBatchBytes;
         waiting_.pop_front()) {
        waiting_.front().operation(state_);
        round_.push_back(std::move(waiting_.front().done));
    }
    for (std::string& record : state_.take_records(end_)) records_.emplace_back(std::move(record));
    const std::uint64_t deadline_ms = core_.loop.now_ms() + core_.options.call_timeout_ms;
    records_.empty() ? confirm_round(deadline_ms) : append(0, deadline_ms);
}

void CoordinatorLog::confirm_round(std::uint64_t deadline_ms) {
    confirm([this, deadline_ms](std::optional<Offset> end) {
        if (!end && core_.loop.now_ms() < deadline_ms)
            return core_.later(scope_.guard([this, deadline_ms] { confirm_round(deadline_ms); }),
                               kCoordinatorAppendRetryMs);
        end_round(end == end_ ? Status() : log_has_another_leader());
    });
}

void CoordinatorLog::append(std::size_t index, std::uint64_t deadline_ms) {
    auto on_appended = [this, index, deadline_ms](const cluster::AppendDone& done) {
        write_deadline_ms_ = UINT64_MAX;
        if (!is_loaded_) return end_round(Error{Errc::kTimeout, "the batch has timed out"});
        if (done.outcome == cluster::AppendOutcome::kBusy && core_.loop.now_ms() < deadline_ms)
            return core_.later(
                scope_.guard([this, index, deadline_ms] { append(index, deadline_ms); }),
                kCoordinatorAppendRetryMs);
        if (done.outcome != cluster::AppendOutcome::kCommitted)
            return end_round(Error{Errc::kTimeout, "the coordinator log has not stored the batch"});
        if (done.offset != end_) return end_round(log_has_another_leader());
        end_ = end_ + 1;
        if (index + 1 < records_.size())
            return append(index + 1, core_.loop.now_ms() + core_.options.call_timeout_ms);
        state_.commit();
        end_round({});
    };
    write_deadline_ms_ = core_.cluster_member->write_deadline_ms();
    core_.shard_of(id_).request<cluster::AppendDone>(
        scope_.guard(std::move(on_appended)),
        [id = id_, record = records_[index]](ShardBroker& shard, const auto& reply) {
            if (shard.core().topic(id) == nullptr)
                return reply(cluster::AppendDone{.outcome = cluster::AppendOutcome::kNotLeader});
            shard.core().member->append(id, {.records = 1, .data = record},
                                        [reply](const cluster::AppendDone& done) { reply(done); });
        });
}

void CoordinatorLog::end_round(const Status& status) {
    has_round_ = false;
    records_.clear();
    if (!status) {
        unload();
        core_.later(scope_.guard([this] { load(); }));
        return fail_operations(status.error());
    }
    schedule_round();
    for (const StatusCallback& done : std::exchange(round_, {})) done(status);
}

void CoordinatorLog::drop_replaced_segments() {
    const cluster::Topic& partition = *core_.topic(id_);
    const cluster::Segment* const first_kept =
        cluster::segment_containing(partition, state_.load_from());
    if (first_kept == nullptr || first_kept == &partition.first() ||
        std::exchange(is_dropping_, true))
        return;
    core_.member->propose(cluster::DropSegments{id_, first_kept->number},
                          scope_.guard([this](const auto&) { is_dropping_ = false; }));
}

}  // namespace walrus::broker
