#include "harness/streams/producer_client.h"

#include <sys/prctl.h>

#include <algorithm>
#include <tuple>

#include "harness/workload/payload.h"
#include "harness/workload/schedule.h"
#include "walrus/base/thread_name.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kBufferFullWaitNs = 1'000'000;
// At high rates, waking up for every record would cost more than sending it.  The records that
// become due during a sleep are sent together, and their delay is part of their latency.
constexpr std::uint64_t kMinSleepNs = 200'000;
constexpr std::uint64_t kMaxSleepNs = 100'000'000;  // A request to stop is noticed within this.

std::uint64_t elapsed(std::uint64_t from_ns, std::uint64_t to_ns) {
    return to_ns > from_ns ? to_ns - from_ns : 0;
}

}  // namespace

ProducerClient::ProducerClient(ClientContext& context, std::uint32_t number)
    : context_(context),
      number_(number),
      topics_(context.topics_of(number, context.plan.workload.writers)),
      source_(context.plan.workload, context.pool,
              context.plan.seed ^ (std::uint64_t{number} + 1) << 32) {}

ProducerClient::~ProducerClient() {
    is_stopping_ = true;
    if (is_busy_) producer_->abandon();
    if (thread_.joinable()) thread_.join();
}

Status ProducerClient::connect() {
    auto producer = context_.streams.producer(context_.plan.topics, topics_);
    if (!producer) return std::move(producer).error();
    producer_ = std::move(*producer);
    return {};
}

void ProducerClient::begin_phase(const StreamPhase& phase, LatencySeries& latency) {
    phase_ = phase;
    tally_ = {};
    sent_bytes_in_phase_ = 0;
    latency_.emplace(phase_.window, latency);
    is_stopping_ = false;
    is_busy_ = true;
    thread_ = std::thread([this] { run(); });
}

void ProducerClient::end_phase(PhaseTally& total) {
    if (!thread_.joinable()) return;
    if (is_busy_) producer_->abandon();
    thread_.join();
    latency_.reset();
    total.add(tally_);
}

void ProducerClient::add_status(GeneratorStatus& status) const {
    // This is read first, so that the counters of an idle producer are final.
    status.busy_producers += is_busy_ ? 1 : 0;
    status.acknowledged += acknowledged_;
    status.acknowledged_bytes += acknowledged_bytes_;
    const std::lock_guard lock(failures_mutex_);
    status.client_errors += failures_.size();
    if (status.first_client_error.empty()) status.first_client_error = first_failure_;
}

WriterJournal ProducerClient::journal() const {
    const std::lock_guard lock(failures_mutex_);
    auto failures = failures_;
    std::ranges::sort(failures);
    WriterJournal journal;
    for (const auto& [sequence, outcome] : failures) journal.add(sequence, 1, outcome);
    journal.sent = sent_;
    return journal;
}

void ProducerClient::run() {
    set_thread_name("producer");
    ::prctl(PR_SET_TIMERSLACK, 1UL, 0UL, 0UL, 0UL);
    context_.clock.wait_until(phase_.start_ns);
    if (phase_.rate_per_s > 0) {
        send_at_fixed_rate();
    } else {
        send_at_full_speed();
    }
    commit_transaction();
    wait_until_in_flight_at_most(0);
    is_busy_ = false;
}

void ProducerClient::send_at_fixed_rate() {
    const GeneratorPlan& plan = context_.plan;
    const auto producers = static_cast<double>(producer_count(plan.workload));
    Schedule schedule({.arrivals = plan.workload.arrivals,
                       .appends_per_s = static_cast<double>(phase_.rate_per_s) / producers,
                       .begin_ns = phase_.start_ns,
                       .phase = number_ / producers,
                       .seed = plan.seed + (std::uint64_t{phase_.number} << 32) + number_});
    const std::uint64_t end_ns = phase_.window.load_end_ns();
    std::uint64_t due_ns = schedule.next();
    for (; due_ns < end_ns; due_ns = schedule.next()) {
        const std::uint64_t send_ns = due_ns + last_latency_ns_ * plan.slower_percent / 100;
        std::uint64_t now_ns = context_.clock.monotonic_ns();
        const std::uint64_t min_sleep_ns =
            static_cast<double>(phase_.rate_per_s) * kMinSleepNs > producers * kNsPerSecond
                ? kMinSleepNs
                : 0;
        while (now_ns < send_ns && !is_stopping_) {
            context_.clock.wait_until(
                std::clamp(send_ns, now_ns + min_sleep_ns, now_ns + kMaxSleepNs));
            now_ns = context_.clock.monotonic_ns();
        }
        if (!send(due_ns)) break;
    }
    if (due_ns >= end_ns) return;
    tally_.send_lag_ns = end_ns - due_ns;
    tally_.unsent = 1 + static_cast<std::uint64_t>(static_cast<double>(end_ns - due_ns) *
                                                   static_cast<double>(phase_.rate_per_s) /
                                                   producers / kNsPerSecond);
}

void ProducerClient::send_at_full_speed() {
    const GeneratorPlan& plan = context_.plan;
    const std::uint64_t producers = producer_count(plan.workload);
    const std::uint64_t max_bytes = (phase_.max_bytes + producers - 1) / producers;
    // To be slower on purpose, the producer is idle for the last part of the window.
    const Window& window = phase_.window;
    const std::uint64_t end_ns = window.load_end_ns() - (window.load_end_ns() - window.begin_ns) *
                                                            plan.slower_percent /
                                                            (100 + plan.slower_percent);
    while (max_bytes == 0 || sent_bytes_in_phase_ < max_bytes) {
        const std::uint64_t now_ns = context_.clock.monotonic_ns();
        if (now_ns >= end_ns || is_stopping_) return;
        if (context_.is_throttled.load(std::memory_order_relaxed) || backs_off_) {
            backs_off_ = false;
            context_.clock.wait_until(now_ns + kBufferFullWaitNs);
        } else if (!send(0)) {
            return;
        }
    }
}

bool ProducerClient::send(std::uint64_t due_ns) {
    const GeneratorPlan& plan = context_.plan;
    const std::uint64_t outstanding =
        phase_.outstanding > 0 ? phase_.outstanding : plan.workload.outstanding;
    // A full window is refilled by a quarter at once, to save context switches.
    // A transaction is its own window.
    const std::uint32_t transaction = plan.workload.stream.transaction;
    if (transaction == 0 && sent_ - completed_.load(std::memory_order_relaxed) >= outstanding) {
        wait_until_in_flight_at_most(outstanding - std::max<std::uint64_t>(1, outstanding / 4));
    }
    const auto topic =
        static_cast<std::uint32_t>((sent_ + number_) % (topics_.end - topics_.begin));
    OutgoingRecord record{.partition = (topics_.begin + topic) * plan.topics.partitions,
                          .uses_partitioner = true,
                          .key = source_.next_key(),
                          .value = source_.next_value()};
    const std::uint64_t bytes = record.key.size() + record.value.size();
    Slot& slot = spare_slot();
    std::uint64_t now_ns = 0;
    RecordStamp stamp{.run_tag = run_tag_of(plan.run_id),
                      .producer = number_,
                      .sequence = sent_,
                      .checksum = record_checksum(record.key, record.value)};
    for (;;) {
        now_ns = context_.clock.monotonic_ns();
        if (now_ns >= phase_.window.end_ns || is_stopping_) return false;
        stamp.due_ns = due_ns == 0 ? now_ns : due_ns;
        const auto encoded = encode_stamp(stamp);
        record.stamp = encoded;
        slot.record = {
            .sequence = sent_, .due_ns = stamp.due_ns, .sent_ns = now_ns, .bytes = bytes};
        Status sent;
        if (transaction > 0 && !transaction_start_) {
            sent = producer_->begin_transaction();
            if (sent) transaction_start_ = sent_;
        }
        if (sent) sent = producer_->send(record, slot);
        if (sent) break;
        if (transaction_start_ && sent.error().code == Errc::kTimeout) {
            commit_transaction();
            continue;
        }
        if (sent.error().code != Errc::kResourceExhausted) {
            context_.fail(sent.error().message);
            return false;
        }
        context_.clock.wait_until(now_ns + kBufferFullWaitNs);
    }
    spare_.pop_back();
    ++sent_;
    sent_bytes_in_phase_ += bytes;
    if (transaction_start_ && sent_ - *transaction_start_ == transaction) commit_transaction();
    if (due_ns == 0 || !phase_.window.contains(now_ns)) return true;
    tally_.send_lag_ns = elapsed(due_ns, now_ns);
    tally_.delay_ns.record(tally_.send_lag_ns);
    if (tally_.send_lag_ns > plan.late_after_ns) ++tally_.late_sends;
    return true;
}

ProducerClient::Slot& ProducerClient::spare_slot() {
    if (spare_.empty()) {
        const std::lock_guard lock(released_mutex_);
        spare_.swap(released_);
    }
    if (spare_.empty()) spare_.push_back(&slots_.emplace_back(*this));
    return *spare_.back();
}

void ProducerClient::wait_until_in_flight_at_most(std::uint64_t limit) {
    const std::uint64_t target = sent_ - std::min(sent_, limit);
    awaited_ = target;
    for (std::uint64_t seen = completed_; seen < target; seen = completed_) completed_.wait(seen);
}

void ProducerClient::note_failure(std::uint64_t sequence, const Error& error) {
    backs_off_ = true;
    const std::lock_guard lock(failures_mutex_);
    if (failures_.empty()) first_failure_ = error.message;
    // An abandoned record may already have reached the broker.
    failures_.emplace_back(sequence, is_stopping_ ? Outcome::kUnknown : outcome_of_error(error));
}

void ProducerClient::commit_transaction() {
    if (!std::exchange(transaction_start_, std::nullopt)) return;
    const Status committed = producer_->end_transaction(true);
    const std::uint64_t now_ns = context_.clock.monotonic_ns();
    const bool is_unusable = !committed && committed.error().code != Errc::kTimeout;
    if (is_unusable) producer_->abandon();
    if (!committed) std::ignore = producer_->drain();
    wait_until_in_flight_at_most(0);
    for (const Sent& record : uncommitted_) {
        if (committed) {
            count_acknowledged(record, now_ns);
        } else {
            note_failure(record.sequence, {Errc::kTimeout, committed.error().message});
        }
    }
    uncommitted_.clear();
    if (is_unusable && !is_stopping_) {
        context_.fail(committed.error().message);
        is_stopping_ = true;
    }
}

void ProducerClient::count_acknowledged(const Sent& record, std::uint64_t now_ns) {
    const std::uint64_t latency_ns = elapsed(record.due_ns, now_ns);
    if (phase_.window.contains(now_ns)) {
        latency_->record(now_ns, latency_ns);
        if (phase_.rate_per_s > 0) tally_.service_ns.record(elapsed(record.sent_ns, now_ns));
        tally_.bytes += record.bytes;
    } else if (now_ns < phase_.window.begin_ns) {
        ++tally_.acknowledged_before;
    } else {
        ++tally_.acknowledged_after;
        tally_.after_window_ns.record(latency_ns);
    }
    tally_.last_acknowledged_ns = now_ns;
    last_latency_ns_.store(elapsed(record.sent_ns, now_ns), std::memory_order_relaxed);
    raise_to(context_.acknowledged_ends[record.partition], record.offset + 1);
    acknowledged_bytes_.fetch_add(record.bytes, std::memory_order_relaxed);
    acknowledged_.fetch_add(1, std::memory_order_relaxed);
}

void ProducerClient::delivered(Slot& slot, const Status& status) {
    if (!status) {
        note_failure(slot.record.sequence, status.error());
    } else if (context_.plan.topics.transactional) {
        uncommitted_.push_back(slot.record);
    } else {
        count_acknowledged(slot.record, context_.clock.monotonic_ns());
    }
    {
        const std::lock_guard lock(released_mutex_);
        released_.push_back(&slot);
    }
    if (++completed_ == awaited_) completed_.notify_one();
}

}  // namespace walrus::harness
