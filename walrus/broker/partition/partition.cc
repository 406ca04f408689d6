// What a partition is, and appending to it.  Reading: partition_read.cc.
#include "walrus/broker/partition/partition.h"

#include <algorithm>
#include <optional>
#include <span>

#include "walrus/base/crc32c.h"
#include "walrus/base/defect.h"
#include "walrus/broker/call_codec.h"
#include "walrus/broker/outcomes.h"
#include "walrus/broker/partition/replica_status.h"
#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/records/batch_check.h"

namespace walrus::broker {

namespace {

// How often an append that found its leader busy is tried again when nothing else is heard.
constexpr std::uint64_t kClockMs = 5;

BrokerId broker_id(cluster::NodeId node) {
    return node == cluster::kNobody ? -1 : static_cast<BrokerId>(node);
}

const char* state_name(cluster::SegmentState state) {
    switch (state) {
        case cluster::SegmentState::kOpen: return "open";
        case cluster::SegmentState::kSealing: return "sealing";
        case cluster::SegmentState::kSealed: return "sealed";
    }
    return "open";
}

SegmentInfo segment_info(const cluster::Segment& segment) {
    SegmentInfo info;
    info.number = segment.number;
    info.epoch = segment.epoch.value;
    info.state = state_name(segment.state);
    info.leader = broker_id(segment.leader.node);
    for (const cluster::ReplicaId& replica : segment.replicas)
        info.replicas.push_back(broker_id(replica.node));
    info.base_offset = segment.base;
    info.records = segment.length;
    info.lost_records = segment.lost_records;
    return info;
}

// Returns true for a non-transactional batch whose producer has an open transaction in the
// partition.  A retry, an old epoch and a wrong sequence number keep their outcomes, as in Kafka.
bool interrupts_transaction(const Core& core, cluster::TopicId partition,
                            const cluster::ProducerStamp& stamp, std::uint32_t records) {
    if (stamp.id == 0 || stamp.is_transactional()) return false;
    const cluster::ProducerTable* const table = core.member->producers(partition);
    if (table == nullptr || !table->transactions().open.contains(stamp.id)) return false;
    using Verdict = cluster::ProducerTable::Verdict;
    const Verdict verdict = table->check(stamp, records).verdict;
    return verdict == Verdict::kNew || verdict == Verdict::kUnknownProducer;
}

auto telling(AppendCallback done) {
    return [done](const AppendResult& result) {
        if (done.function != nullptr) done.function(done.context, result);
    };
}

// Of all its bytes.  It can be derived from the batch's own CRC, which pays for large ones only.
std::uint32_t crc_of(const records::CheckedBatch& checked) {
    constexpr std::size_t kFewBytes = 4 << 10;
    if (checked.bytes.size() <= kFewBytes) return crc32c(checked.bytes);
    return records::RecordBatchView::parse_only(checked.bytes)->crc_of_all();
}

// Defect::kStaleRead: looked at again every two seconds only.
Offset stale_end(const ClusterPartition* partition, Offset end, std::uint64_t now_ns) {
    constexpr std::uint64_t kLookNs = 2'000'000'000;
    struct Look {
        Offset end;
        std::uint64_t at_ns = 0;
    };
    static std::map<const ClusterPartition*, Look> looks;
    Look& look = looks[partition];
    if (look.at_ns == 0 || now_ns - look.at_ns >= kLookNs) look = {end, now_ns};
    return look.end;
}

}  // namespace

ClusterPartition::ClusterPartition(Core& core, PartitionPlace place)
    : core_(core), place_(std::move(place)) {
    note_leader();
}

// A callback in the loop's queue can keep a closed partition for longer than its broker exists.
ClusterPartition::~ClusterPartition() {
    if (clock_ != 0) core_.loop.cancel(clock_);
}

Status ClusterPartition::usable(const cluster::Topic* found) const {
    if (core_.member == nullptr) return broker_closed();
    if (found == nullptr) return no_topic(place_.name);
    if (!core_.leads(*found)) return not_leader(place_.name);
    return {};
}

// The leader's own copy is readable up to what the ack quorum has; what is sealed was read whole.
Offset ClusterPartition::high_watermark(const cluster::Topic& topic) const {
    const cluster::Segment& last = topic.last();
    const Offset sealed = last.state == cluster::SegmentState::kSealed ? last.end() : last.base;
    const Offset end = std::max(sealed, core_.member->readable_end(topic.id));
    return defect_on(Defect::kStaleRead) ? stale_end(this, end, core_.now_ns()) : end;
}

PartitionInfo ClusterPartition::info() const {
    PartitionInfo info;
    info.index = place_.index;
    const cluster::Topic* found = topic();
    if (found == nullptr) return info;
    const cluster::Segment& last = found->last();
    info.leader = broker_id(core_.leader_of(*found));
    info.leader_epoch = static_cast<std::int32_t>(last.number);
    info.client_epoch = static_cast<std::int32_t>(last.leader_epoch);
    if (!segments_) segments_ = summarize_segments(*found);
    describe_replicas(core_, *found, *segments_, info);
    info.log_start_offset = found->log_start_offset();
    info.compacted_end = found->compacted.end;
    info.high_watermark = info.log_end_offset = high_watermark(*found);
    if (const auto* known = ledger())
        info.last_stable_offset =
            std::max(info.log_start_offset, known->stable_end(info.high_watermark));
    info.size_bytes = segments_->size_bytes;
    if (const cluster::Topic* companion = core_.topic(found->compacted.companion))
        for (const auto& [number, segment] : companion->segments) info.size_bytes += segment.bytes;
    return info;
}

std::int32_t ClusterPartition::client_epoch() const {
    const cluster::Topic* const found = topic();
    if (found == nullptr) return PartitionInfo().client_epoch;
    return static_cast<std::int32_t>(found->last().leader_epoch);
}

PartitionInfo ClusterPartition::describe() const {
    PartitionInfo described = info();
    const cluster::Topic* found = topic();
    if (found == nullptr) return described;
    for (const auto& [number, segment] : found->segments)
        described.segments.push_back(segment_info(segment));
    return described;
}

// --- appending ---

void ClusterPartition::append_kept(Bytes batch, const KeepBytes& keep, AppendOptions options,
                                   AppendCallback done) {
    const auto tell = telling(done);
    const auto fail = [&](const Error& error) {
        ++core_.counters.refused;
        tell({.outcome = AppendOutcome::kFailed, .status = error});
    };
    const cluster::Topic* const found = topic();
    const Status status = usable(found);
    const bool passes_on = !status && status.error().code == Errc::kNotLeader && forwards();
    if (!status && !passes_on) return fail(status.error());
    const std::uint64_t max_bytes = core_.max_batch_bytes(found);
    auto checked = options.checked != nullptr && batch.size() <= max_bytes
                       ? Result<records::CheckedBatch>(*options.checked)
                       : records::check_batch(batch, max_bytes);
    if (!checked && core_.configs.setting(found->config, kGapsConfig) == "true")
        checked = records::check_batch(batch, max_bytes, records::Gaps::kTaken);
    if (!checked) return fail(checked.error());
    if (passes_on && sends_away(checked->producer.id)) return fail(status.error());
    const auto now_ms = static_cast<std::int64_t>(core_.loop.wall_ms());
    if (const auto rejection = validate_records(*checked, record_rules_, now_ms)) {
        ++core_.counters.refused;
        return tell(*rejection);
    }
    if (status && append_now(*found, *checked, done)) return;
    cluster::Batch stored{.records = checked->records, .producer = checked->producer};
    if (defect_on(Defect::kDuplicateOnRetry)) stored.producer = {};
    const bool is_changed = !checked->is_head_right;
    if (const auto owner = is_changed ? nullptr : keep(batch); owner != nullptr) {
        stored.data = Payload(owner, as_text(batch), crc_of(*checked));
    } else {
        stored.data = Payload::copy_of(as_text(batch), [&](std::span<char> copy) {
            if (is_changed) records::restamp(std::as_writable_bytes(copy), *checked, std::nullopt);
        });
    }
    // Whoever wants the leader alone gets the quorum: the leader knows of no weaker answer.
    take(found, {.batch = std::move(stored),
                 .done = tell,
                 .may_forward = true,
                 .adds_partition = options.adds_partition});
}

// From where the request lies, and answered before it returns.
bool ClusterPartition::append_now(const cluster::Topic& found, const records::CheckedBatch& checked,
                                  AppendCallback done) {
    const cluster::Segment& last = found.last();
    const bool is_at_once = last.replicas.size() == 1 && found.config.min_ack == 1 &&
                            last.durability != cluster::Durability::kDisk && is_idle();
    const bool is_as_it_came = checked.is_head_right && !found.config.append_time;
    if (!is_at_once || !is_as_it_came || checked.producer.is_transactional()) return false;
    if (interrupts_transaction(core_, found.id, checked.producer, checked.records)) return false;
    Append append{.batch = {.records = checked.records,
                            .producer = checked.producer,
                            .data = Payload(nullptr, as_text(checked.bytes), crc_of(checked))},
                  .done = telling(done),
                  .began_ns = core_.now_ns()};
    const std::optional<Offset> offset = core_.member->append_now(place_.topic, append.batch);
    if (!offset) return false;
    note_committed(&found, append.batch, *offset);
    if (!watches_.empty()) notify_later();
    answer(append, {.outcome = AppendOutcome::kAppended,
                    .base_offset = *offset,
                    .log_start_offset = found.log_start_offset()});
    return true;
}

void ClusterPartition::append_checked(cluster::Batch batch, AppendDone done) {
    const cluster::Topic* const found = topic();
    if (const Status status = usable(found); !status)
        return done({.outcome = AppendOutcome::kFailed, .status = status.error()});
    take(found, {.batch = std::move(batch), .done = std::move(done)});
}

void ClusterPartition::take(const cluster::Topic* found, Append&& append) {
    append.began_ns = core_.now_ns();
    append.number = ++last_number_;
    // A marker overtakes a batch that waits for the coordinator, which may need the marker first.
    if (held_.empty() || (append.batch.producer.is_marker() && held_.begin()->second.addition))
        return pass_on(found, std::move(append));
    request_addition(append);
    hold_back(std::move(append));
}

void ClusterPartition::pass_on(const cluster::Topic* found, Append&& append) {
    if (append.adds_partition && found != nullptr && !await_addition(append)) return;
    const Status status = usable(found);
    if (status) return submit(*found, std::move(append));
    const bool elsewhere = status.error().code == Errc::kNotLeader;
    if (!elsewhere || !append.may_forward || !forwards())
        return answer(append, {.outcome = AppendOutcome::kFailed, .status = status.error()});
    const cluster::NodeId leader = core_.leader_of(*found);
    const Status enough = leader == cluster::kNobody ? check_min_in_sync(core_, *found) : Status();
    if (!enough) return answer(append, {.outcome = AppendOutcome::kFailed, .status = enough});
    // One alone, until the new leader has taken one: then it takes those behind it, too, and none
    // overtakes another.
    const bool wait = leader == cluster::kNobody || (forwarding_ > 0 && forward_works_ != leader);
    if (wait) return hold_back(std::move(append));
    forward(leader, std::move(append));
}

// Whoever sent them, records of such a topic are of the time at which the leader takes them.
void ClusterPartition::give_time(Append& append) const {
    append.append_time_ms = static_cast<std::int64_t>(core_.loop.wall_ms());
    std::string copy(append.batch.data.text());
    records::set_append_time({reinterpret_cast<std::byte*>(copy.data()), copy.size()},
                             append.append_time_ms);
    append.batch.data = Payload(std::move(copy));
}

void ClusterPartition::submit(const cluster::Topic& found, Append&& append) {
    if (const Status enough = check_min_in_sync(core_, found); !enough)
        return answer(append, {.outcome = AppendOutcome::kFailed, .status = enough});
    // A segment keeps its ack quorum, so a raised min.insync.replicas needs a new segment.
    if (found.last().ack_quorum < found.config.min_ack) {
        core_.member->roll_over(place_.topic);
        return hold_back(std::move(append));
    }
    if (append.batch.producer.is_transactional() && !admit_transactional(append)) return;
    if (interrupts_transaction(core_, found.id, append.batch.producer, append.batch.records))
        return answer(append, {.outcome = AppendOutcome::kNotInTransaction});
    if (found.config.append_time) give_time(append);
    Status has_space = space(found);
    // A decided transaction has to end, so its marker may use the reserve above the replica limit.
    if (has_space && !append.batch.producer.is_marker())
        has_space = core_.member->check_replica_capacity(found);
    if (!has_space)
        return answer(append, {.outcome = AppendOutcome::kFailed, .status = has_space.error()});
    if (defect_on(Defect::kReuseOffsets) && core_.counters.appends % 500 == 499)
        return answer(append, {.outcome = AppendOutcome::kAppended,
                               .base_offset = Offset{high_watermark(*topic()).value - 1}});
    cluster::Batch batch = append.batch;
    const std::uint64_t ticket = in_flight_.add(std::move(append));
    core_.member->append(
        place_.topic, std::move(batch),
        [this, ticket](const cluster::AppendDone& done) { on_appended(ticket, done); });
}

// The other copies may be enough; where they are not, it would wait for space here.
Status ClusterPartition::space(const cluster::Topic& found) const {
    if (!core_.member->out_of_space() || !core_.leads(found)) return {};
    const cluster::Segment& segment = found.last();
    if (segment.replicas.size() > segment.ack_quorum) return {};
    return Error{Errc::kNoSpace, "the disk of the partition's leader is full"};
}

Status ClusterPartition::space() const {
    const cluster::Topic* const found = topic();
    return found == nullptr ? Status() : space(*found);
}

void ClusterPartition::on_appended(std::uint64_t ticket, const cluster::AppendDone& done) {
    std::optional<Append> found = in_flight_.take(ticket);
    if (!found) return;  // Answered by close().
    Append& append = *found;
    if (done.outcome == cluster::AppendOutcome::kBusy) return hold_back(std::move(append));
    AppendResult result = append_result(done);
    const cluster::Topic* const now = topic();
    if (now != nullptr) result.log_start_offset = now->log_start_offset();
    if (done.outcome == cluster::AppendOutcome::kCommitted && done.offset) {
        note_committed(now, append.batch, *done.offset);
        result.append_time_ms = append.append_time_ms;
    }
    complete(std::move(append), result);
}

void ClusterPartition::complete(Append&& append, const AppendResult& result) {
    constexpr int kReadAttempts = 40;
    const bool is_stored =
        result.outcome == AppendOutcome::kAppended || result.outcome == AppendOutcome::kDuplicate;
    const bool lacks_time = is_stored && append.may_forward && result.append_time_ms < 0;
    const cluster::Topic* const found = lacks_time ? topic() : nullptr;
    if (found == nullptr || !found->config.append_time) return answer(append, result);
    read_append_time(in_flight_.add(std::move(append)), result, kReadAttempts);
}

// A replica may need a moment before it serves a batch that was just committed.  If the batch
// cannot be read, the response carries no time rather than a wrong one.
void ClusterPartition::read_append_time(std::uint64_t ticket, const AppendResult& result,
                                        int attempts_left) {
    auto on_read = [this, self = kept(), ticket, result = result,
                    attempts_left](const Result<Batches>& batches) mutable {
        if (in_flight_.find(ticket) == nullptr) return;  // Answered by close().
        if (!batches && attempts_left > 1)
            return core_.later(
                [self, ticket, result, attempts_left] {
                    self->read_append_time(ticket, result, attempts_left - 1);
                },
                kClockMs);
        if (batches && batches->front().offset == result.base_offset) {
            const auto view =
                records::RecordBatchView::parse(as_bytes(batches->front().data.text()));
            if (view && view->has_append_time()) result.append_time_ms = view->max_timestamp();
        }
        answer(*in_flight_.take(ticket), result);
    };
    read_batches(core_, {place_.topic, result.base_offset, 1, weak_from_this()},
                 std::move(on_read));
}

void ClusterPartition::answer(const Append& append, const AppendResult& result) {
    BrokerCounters& counters = core_.counters;
    if (result.outcome == AppendOutcome::kAppended) {
        ++counters.appends;
        counters.append_records += append.batch.records;
        counters.append_bytes += append.batch.data.size();
        counters.append_latency.add(core_.now_ns() - append.began_ns);
    } else {
        ++(result.outcome == AppendOutcome::kDuplicate ? counters.duplicates : counters.refused);
    }
    if (!core_.traces()) return append.done(result);
    const auto self = kept();
    const std::uint64_t committed_ns = core_.now_ns();
    append.done(result);
    trace(append, result, committed_ns);
}

void ClusterPartition::trace(const Append& append, const AppendResult& result,
                             std::uint64_t committed_ns) {
    if (result.outcome != AppendOutcome::kAppended || !core_.traces()) return;
    core_.member->trace().answered({.topic = place_.topic,
                                    .name = place_.name,
                                    .partition = place_.index,
                                    .first = result.base_offset,
                                    .records = append.batch.records,
                                    .bytes = append.batch.data.size(),
                                    .received_ns = append.began_ns,
                                    .committed_ns = committed_ns,
                                    .answered_ns = core_.now_ns()});
}

void ClusterPartition::note_committed(const cluster::Topic* found, const cluster::Batch& batch,
                                      Offset offset) {
    const Bytes bytes = as_bytes(batch.data.text());
    const auto view = records::RecordBatchView::parse(bytes);
    if (!view) return;
    times_.add(offset, offset + batch.records, bytes.size(), view->max_timestamp());
    // Who reads a transaction has to be told what became of it.
    if (found == nullptr || offset < found->last().base || view->is_transactional()) return;
    if (view->has_gaps()) return;  // The tail cache does not report gaps to the fetch handler.
    const auto epoch = static_cast<std::int32_t>(found->last().leader_epoch);
    if (!watches_.empty()) core_.tails.follow(tail_);
    core_.tails.add(tail_, {offset, epoch, bytes}, batch.records);
}

// --- for the next leader ---

void ClusterPartition::note_leader() {
    const cluster::Topic* found = topic();
    const bool leads = found != nullptr && core_.leads(*found);
    if (led_ && !leads) forward_until_ms_ = core_.loop.now_ms() + kClientsAskMs;
    if (led_ != leads) knows_copies_ = false;
    if (leads) sent_away_.clear();
    if (found != nullptr) record_rules_ = record_rules(core_.configs, found->config);
    led_ = leads;
}

// Clients that are refused ask who leads, and lose a quarter of a second.  But who has never heard
// of the leader would have nowhere to go after this node's death: it shall ask.  A draining node
// makes all ask, in sends_away().
bool ClusterPartition::forwards() const {
    return core_.loop.now_ms() < forward_until_ms_ &&
           (core_.is_draining() || !core_.is_newcomer(core_.leader_of(*topic())));
}

// librdkafka that loses its only connection asks nobody for up to a second.  So a node that is
// about to stop refuses each producer, which makes it look for the leader a quarter of a second
// later. What comes until shortly before that is passed on; a batch that is acknowledged while the
// client changes leaders would put it to sleep for a second, too.
bool ClusterPartition::sends_away(cluster::ProducerId producer) {
    constexpr std::uint64_t kLooksAfterMs = 220;
    if (!core_.is_draining()) return false;
    if (producer == 0) return core_.is_newcomer(core_.leader_of(*topic()));
    if (sent_away_.size() >= cluster::ProducerTable::kMaxProducers) return true;
    const auto [first, is_first] = sent_away_.try_emplace(producer, core_.loop.now_ms());
    return is_first || core_.loop.now_ms() - first->second >= kLooksAfterMs;
}

void ClusterPartition::forward(cluster::NodeId leader, Append&& append) {
    std::string call = encode_call(AppendCall{place_.topic, append.batch});
    append.sent_to = leader;
    core_.room.add(append.batch.data.size());
    const std::uint64_t ticket = in_flight_.add(std::move(append));
    ++forwarding_;
    core_.member->call(leader, std::move(call), core_.options.call_timeout_ms,
                       [self = kept(), ticket](const Result<std::string>& bytes) {
                           self->on_forwarded(ticket, append_answer(bytes));
                           self->release();
                       });
}

void ClusterPartition::space_is_gone() {
    if (space()) return;
    for (const std::uint64_t ticket : in_flight_by_number()) {
        const Append* const known = in_flight_.find(ticket);
        if (known == nullptr || known->sent_to != cluster::kNobody) continue;
        answer(*in_flight_.take(ticket),
               {.outcome = AppendOutcome::kFailed,
                .status = Error{Errc::kTimeout,
                                "the disk of the partition's leader is full; the batch will be "
                                "written when space is available"}});
    }
}

// What dead leaders were asked to take is not waited for: the next one knows whether it is there.
void ClusterPartition::recall() {
    for (const std::uint64_t ticket : in_flight_by_number()) {
        const Append* const known = in_flight_.find(ticket);
        if (known == nullptr) continue;  // An answer led to more.
        const cluster::NodeId sent_to = known->sent_to;
        const cluster::Node* node = core_.state().node(sent_to);
        const bool is_dead = node == nullptr || !node->serves();
        if (sent_to == cluster::kNobody || !is_dead) continue;
        Append append = *in_flight_.take(ticket);
        core_.room.remove(append.batch.data.size());
        --forwarding_;
        forward_works_ = append.sent_to = cluster::kNobody;
        const AppendResult unknown =
            append_result({.outcome = cluster::AppendOutcome::kOutcomeUnknown});
        if (append.batch.producer.id == 0) {
            answer(append, unknown);
            continue;
        }
        // Who refuses it from here on does not know what the dead leader did.
        append.done = [done = std::move(append.done), unknown](const AppendResult& result) {
            done(result.outcome == AppendOutcome::kFailed ? unknown : result);
        };
        hold_back(std::move(append));
    }
}

std::vector<std::uint64_t> ClusterPartition::in_flight_by_number() {
    std::vector<std::uint64_t> tickets = in_flight_.tickets();
    std::ranges::sort(tickets, {},
                      [&](std::uint64_t ticket) { return in_flight_.find(ticket)->number; });
    return tickets;
}

void ClusterPartition::on_forwarded(std::uint64_t ticket, AppendResult result) {
    std::optional<Append> found = in_flight_.take(ticket);
    if (!found) return;  // Answered by close(), or recalled.
    Append& append = *found;
    core_.room.remove(append.batch.data.size());
    --forwarding_;
    const bool taken = result.outcome != AppendOutcome::kFailed;
    forward_works_ = taken ? append.sent_to : cluster::kNobody;
    append.sent_to = cluster::kNobody;
    // It leads no more, or does not know yet that it does: nothing was appended.
    const bool elsewhere = result.outcome == AppendOutcome::kFailed && !result.status &&
                           result.status.error().code == Errc::kNotLeader;
    if (elsewhere && core_.member != nullptr) return hold_back(std::move(append));
    complete(std::move(append), result);
}

// --- what waits ---

void ClusterPartition::hold_back(Append&& append) {
    core_.room.add(append.batch.data.size());
    ++core_.counters.appends_waited;
    const std::uint64_t number = append.number;
    if (append.deadline_ms == 0) {
        const std::uint64_t waited_ms = (core_.now_ns() - append.began_ns) / 1'000'000;
        append.deadline_ms = core_.loop.now_ms() + core_.options.patience_ms -
                             std::min(waited_ms, core_.options.patience_ms);
    }
    held_.emplace(number, std::move(append));
    watch_the_clock();
}

// Hands over what was held back until something is held back again.
void ClusterPartition::release() {
    if (releasing_) return;
    releasing_ = true;
    while (!held_.empty() && core_.member != nullptr) {
        auto first = held_.extract(held_.begin());
        const std::uint64_t number = first.key();
        core_.room.remove(first.mapped().batch.data.size());
        pass_on(topic(), std::move(first.mapped()));
        if (held_.contains(number)) break;
    }
    releasing_ = false;
}

void ClusterPartition::refuse_held(const Error& error) {
    for (auto& [number, append] : std::exchange(held_, {})) {
        core_.room.remove(append.batch.data.size());
        answer(append, {.outcome = AppendOutcome::kFailed, .status = error});
    }
}

// One that waited too long comes again, and what waits behind it must not get in before it.
void ClusterPartition::refuse_late() {
    if (held_.empty() || held_.begin()->second.deadline_ms > core_.loop.now_ms()) return;
    refuse_held(append_result({.outcome = cluster::AppendOutcome::kBusy}).status.error());
}

void ClusterPartition::watch_the_clock() {
    if (clock_ != 0 || held_.empty()) return;
    clock_ = core_.loop.after_ms(kClockMs, [this] {
        clock_ = 0;
        refuse_late();
        release();
        watch_the_clock();
    });
}

// --- what goes on ---

void ClusterPartition::changed() {
    tail_.forget();
    segments_.reset();
    if (core_.member != nullptr) {
        note_leader();
        recall();
    }
    release();
    notify(true);
}

void ClusterPartition::close() {
    refuse_held(broker_closed());
    for (const std::uint64_t ticket : in_flight_by_number()) {
        std::optional<Append> found = in_flight_.take(ticket);
        if (!found) continue;  // An answer led to more.
        const Append& append = *found;
        if (append.sent_to != cluster::kNobody) core_.room.remove(append.batch.data.size());
        answer(append, {.outcome = AppendOutcome::kFailed, .status = broker_closed()});
    }
    notify();
    core_.loop.cancel(std::exchange(clock_, 0));
}

}  // namespace walrus::broker
