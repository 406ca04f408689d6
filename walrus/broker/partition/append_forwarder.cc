#include "walrus/broker/partition/append_forwarder.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "walrus/base/coverage_mark.h"
#include "walrus/broker/call_codec.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/partition/partition.h"
#include "walrus/broker/partition/replica_status.h"

namespace walrus::broker {
namespace {

// Clients refresh their metadata within this time by default (metadata.max.age.ms).
constexpr std::uint64_t kForwardMs = 330'000;
// Forwarding saves the client a metadata refresh, but takes capacity that a full link lacks.  So it
// ends for idempotent producers when a batch has waited this long before it is forwarded, or for
// the new leader's response.
constexpr std::uint64_t kSlowForwardMs = 1'000;
// A batch waits at most this long for the metadata that may name this broker as its leader.
constexpr std::uint64_t kMetadataWaitMs = 1'000;

}  // namespace

void AppendForwarder::note_leadership(bool led, bool leads) {
    if (led && !leads) {
        forward_until_ms_ = core_.loop.now_ms() + kForwardMs;
        forwards_unnumbered_ = true;
    }
    if (leads) sent_away_.clear();
}

void AppendForwarder::redirect(const cluster::Topic* found, PendingAppend&& append,
                               const Error& error) {
    const bool elsewhere = error.code == Errc::kNotLeader;
    // The next leader would not know that this batch cannot be the first of its transaction.
    const bool is_too_early = append.has_asked_coordinator && append.batch.restarts_sequence &&
                              append.batch.producer.first_sequence != 0;
    if (elsewhere && core_.leader_of(*found) != cluster::kNobody &&
        (core_.now_ns() - append.began_ns) / 1'000'000 >= kSlowForwardMs)
        forward_until_ms_ = 0;
    if (!elsewhere || !append.is_from_client || is_too_early)
        return appender_.answer(append, {.outcome = AppendOutcome::kFailed, .status = error});
    if (!forwards(append.batch.producer.id)) return reject_unless_stale(std::move(append), error);
    const cluster::NodeId leader = core_.leader_of(*found);
    const Status enough = leader == cluster::kNobody ? check_min_in_sync(core_, *found) : Status();
    if (!enough)
        return appender_.answer(append, {.outcome = AppendOutcome::kFailed, .status = enough});
    // Only one append is forwarded until the new leader has accepted one, so none overtakes
    // another.  An append that was sent back also waits for the later ones that are in flight.
    const bool may_pipeline = forward_works_ == leader && append.number > last_forwarded_;
    if (leader == cluster::kNobody || (!is_idle() && !may_pipeline))
        return appender_.hold_back(std::move(append));
    forward(leader, std::move(append));
}

// An idempotent producer always retries, so a rejection costs it only a metadata refresh of 250 ms.
// Any other producer may have retries=0 or acks=0, and would lose the batch.
bool AppendForwarder::forwards(cluster::ProducerId producer) const {
    return producer == 0 ? forwards_unnumbered_ : core_.loop.now_ms() < forward_until_ms_;
}

// Another broker may have named this one as the leader before the change has been applied here.
void AppendForwarder::reject_unless_stale(PendingAppend&& append, const Error& error) {
    const bool may_be_stale = append.batch.producer.id == 0 && append.number > misdirected_until_ &&
                              core_.member->controller() != cluster::kNobody &&
                              (core_.now_ns() - append.began_ns) / 1'000'000 < kMetadataWaitMs;
    if (!may_be_stale) {
        // The producer may send this batch again, and the waiting ones must not overtake it.
        if (append.batch.producer.id == 0) misdirected_until_ = appender_.last_number();
        return appender_.answer(append, {.outcome = AppendOutcome::kFailed, .status = error});
    }
    const std::uint64_t number = append.number;
    appender_.hold_back(std::move(append));
    if (std::exchange(awaits_metadata_, true)) return;
    core_.member->read_barrier([self = appender_.kept(this), number](const Status& /*status*/) {
        self->awaits_metadata_ = false;
        self->misdirected_until_ = std::max(self->misdirected_until_, number);
        self->appender_.release();
    });
}

// After losing its only connection, librdkafka sends no request for up to a second.  A draining
// broker therefore rejects each producer once, which makes it look for the leader 250 ms later.
// Batches are forwarded until shortly before then, because an acknowledgement during the change of
// leader would also pause the client for a second.
bool AppendForwarder::sends_away(cluster::ProducerId producer) {
    constexpr std::uint64_t kLooksAfterMs = 220;
    constexpr std::size_t kMaxSentAway = 10'000;
    if (producer != 0 && !forwards(producer)) return true;
    if (!core_.is_draining()) return false;
    // A client that has never heard of the new leader would know no broker after this one stops.
    if (producer == 0)
        return core_.member->is_newcomer(core_.leader_of(*appender_.partition().topic()));
    if (sent_away_.size() >= kMaxSentAway) return true;
    const auto [first, is_first] = sent_away_.try_emplace(producer, core_.loop.now_ms());
    return is_first || core_.loop.now_ms() - first->second >= kLooksAfterMs;
}

void AppendForwarder::forward(cluster::NodeId leader, PendingAppend&& append) {
    reached<"a former leader forwards an append">();
    std::string call = encode_call(AppendCall{appender_.partition().place().topic, append.batch});
    append.sent_to = leader;
    last_forwarded_ = append.number;
    core_.room.add(append.batch.data.size());
    // The new leader may hold the batch back for as long as this broker would.
    const std::uint64_t timeout_ms =
        append.batch.producer.id == 0 ? core_.options.patience_ms : core_.options.call_timeout_ms;
    const std::uint64_t ticket = in_flight_.add(std::move(append));
    const std::uint64_t slow_at_ms = core_.loop.now_ms() + kSlowForwardMs;
    core_.member->call(
        leader, std::move(call), timeout_ms,
        [self = appender_.kept(this), ticket, slow_at_ms](const Result<std::string>& bytes) {
            if (self->in_flight_.find(ticket) != nullptr) {
                if (self->core_.loop.now_ms() >= slow_at_ms) self->forward_until_ms_ = 0;
                // Only NOT_LEADER_OR_FOLLOWER makes a client look for a way that
                // works.
                if (!bytes) self->forwards_unnumbered_ = false;
            }
            self->on_forwarded(ticket, append_answer(bytes));
            self->appender_.release();
        });
}

void AppendForwarder::recall() {
    for (const std::uint64_t ticket : tickets_by_number(in_flight_)) {
        const PendingAppend* const known = in_flight_.find(ticket);
        if (known == nullptr) continue;  // An earlier callback has completed it.
        const cluster::Node* const node = core_.state().node(known->sent_to);
        if (node != nullptr && node->serves()) continue;
        PendingAppend append = *in_flight_.take(ticket);
        core_.room.remove(append.batch.data.size());
        forward_works_ = append.sent_to = cluster::kNobody;
        const AppendResult unknown =
            append_result({.outcome = cluster::AppendOutcome::kOutcomeUnknown});
        if (append.batch.producer.id == 0) {
            appender_.answer(append, unknown);
            continue;
        }
        // A later rejection does not prove that the dead leader did not store the batch.
        append.done = [done = std::move(append.done), unknown](const AppendResult& result) {
            done(result.outcome == AppendOutcome::kFailed ? unknown : result);
        };
        appender_.hold_back(std::move(append));
    }
}

void AppendForwarder::on_forwarded(std::uint64_t ticket, const AppendResult& result) {
    std::optional<PendingAppend> found = in_flight_.take(ticket);
    if (!found) return;  // Answered by close(), or recalled.
    PendingAppend& append = *found;
    core_.room.remove(append.batch.data.size());
    const bool taken = result.outcome != AppendOutcome::kFailed;
    forward_works_ = taken ? append.sent_to : cluster::kNobody;
    if (result.outcome == AppendOutcome::kAppended)
        stored_elsewhere_ = std::max(stored_elsewhere_, append.number);
    append.sent_to = cluster::kNobody;
    // The other broker is not the leader, or does not know it yet.  It has appended nothing.
    const bool elsewhere = result.outcome == AppendOutcome::kFailed && !result.status &&
                           result.status.error().code == Errc::kNotLeader;
    if (elsewhere && !core_.is_closed) return appender_.hold_back(std::move(append));
    appender_.complete(std::move(append), result);
}

void AppendForwarder::close() {
    for (const std::uint64_t ticket : tickets_by_number(in_flight_)) {
        const std::optional<PendingAppend> append = in_flight_.take(ticket);
        if (!append) continue;  // An earlier callback has completed it.
        core_.room.remove(append->batch.data.size());
        appender_.answer(*append, {.outcome = AppendOutcome::kFailed, .status = broker_closed()});
    }
}

}  // namespace walrus::broker
