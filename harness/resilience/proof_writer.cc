#include "harness/resilience/proof_writer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "harness/workload/schedule.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kStopNoticedNs = 20'000'000;  // How soon a stop is noticed.
constexpr std::uint64_t kFullBufferWaitNs = 1'000'000;
constexpr std::uint64_t kAbortEvery = 5;
// A transaction whose records are stored stays open so long: time for a reader to get them too
// soon.
constexpr std::uint64_t kOpenNs = 5'000'000;

}  // namespace

// One append in flight.  Free again when it is done, or when its producer is gone.
struct ProofWriter::Pending final : Completion {
    explicit Pending(ProofWriter& owner) : writer(owner) {}

    void placed_at(std::uint64_t offset) override { append.offset = offset; }
    void done(const Status& status) override {
        if (writer.plan_.load.stream.transaction == 0) writer.finished(*this, status);
    }

    ProofWriter& writer;
    AppendOp append;
    bool in_flight = false;  // Under the writer's mutex.
};

ProofWriter::ProofWriter(System& system, HistoryWriter& history, PacedClock& clock,
                         const ProofWriterPlan& plan)
    : system_(system),
      history_(history),
      clock_(clock),
      plan_(plan),
      records_(plan_.load, plan.payloads, {.writer = plan.writer, .run_id = plan.run_id},
               plan.seed),
      ends_(plan.load.partition_count()) {}

ProofWriter::~ProofWriter() {
    stop();
    producer_.reset();  // Before the slots that it may still know.
}

Status ProofWriter::start() {
    auto producer = system_.producer(plan_.writer);
    if (!producer) return std::move(producer).error();
    producer_ = std::move(*producer);
    thread_ = std::thread([this] { run(); });
    return {};
}

void ProofWriter::begin_stop() {
    stopping_ = true;
    room_.notify_all();
}

void ProofWriter::stop() {
    begin_stop();
    if (thread_.joinable()) thread_.join();
}

std::optional<std::uint64_t> ProofWriter::recent() const {
    const std::uint64_t end = recent_;
    if (end == 0) return std::nullopt;
    return end - 1;
}

void ProofWriter::run() {
    const double per_s =
        static_cast<double>(plan_.load.rate_per_s) / static_cast<double>(plan_.load.writers);
    Schedule schedule({.appends_per_s = per_s,
                       .begin_ns = plan_.begin_ns,
                       .phase = static_cast<double>(plan_.writer) / plan_.load.writers});
    if (plan_.load.stream.transaction > 0) return run_transactions(schedule);
    for (;;) {
        const std::uint64_t usual_ns = schedule.next();
        if (!wait_until(usual_ns)) break;
        if (poisoned_) renew_producer();
        Pending* slot = take_slot();
        if (slot == nullptr) break;
        send(*slot, plan_.pace.due_ns(usual_ns));
    }
    // What has no outcome by now is unknown.  The client must not send it during the final reads.
    if (!producer_->drain()) producer_.reset();
}

// One after the other, each when its last record is due.  Records have their transaction's outcome.
void ProofWriter::run_transactions(Schedule& schedule) {
    for (std::uint64_t number = 1;; ++number) {
        std::uint64_t usual_ns = 0;
        for (std::uint32_t i = 0; i < plan_.load.stream.transaction; ++i)
            usual_ns = schedule.next();
        if (poisoned_) renew_producer();  // Also at the end: readers would wait for what is open.
        if (!wait_until(usual_ns)) return;
        poisoned_ = poisoned_ || !producer_->begin_transaction();
        if (poisoned_) continue;
        std::vector<Pending*> parts;
        while (parts.size() < std::min(plan_.load.stream.transaction, plan_.load.outstanding)) {
            Pending* const slot = take_slot();
            if (slot == nullptr) break;
            send(*slot, plan_.pace.due_ns(usual_ns));
            parts.push_back(slot);
        }
        end_transaction(parts, number % kAbortEvery != 0);
    }
}

void ProofWriter::end_transaction(const std::vector<Pending*>& parts, bool commits) {
    const bool are_stored =
        producer_->drain() && std::ranges::all_of(parts, [](const Pending* part) {
            return part->append.offset.has_value();
        });
    commits = commits && are_stored;
    clock_.wait_until(clock_.monotonic_ns() + kOpenNs);
    const std::uint64_t ending_ns = clock_.monotonic_ns();
    Status ended = producer_->end_transaction(commits);
    if (!ended) ended = Error{Errc::kTimeout, ended.error().message};
    poisoned_ = !ended || !are_stored;
    for (Pending* part : parts) {
        part->append.ending_ns = ending_ns;
        finished(*part, commits ? ended : Error{Errc::kFenced, kAbortedOnPurpose},
                 !commits && !poisoned_);
    }
}

bool ProofWriter::wait_until(std::uint64_t usual_ns) {
    while (!stopping_) {
        const std::uint64_t now_ns = clock_.monotonic_ns();
        const std::uint64_t due_ns = plan_.pace.due_ns(usual_ns);
        if (now_ns >= due_ns) return true;
        clock_.wait_until(std::min(due_ns, now_ns + kStopNoticedNs));
    }
    return false;
}

ProofWriter::Pending* ProofWriter::take_slot() {
    std::unique_lock lock(mutex_);
    while (free_.empty() && slots_.size() >= plan_.load.outstanding && !stopping_) {
        room_.wait_for(lock, std::chrono::nanoseconds(kStopNoticedNs));
    }
    if (stopping_) return nullptr;
    if (free_.empty()) {
        slots_.emplace_back(*this);
        free_.push_back(&slots_.back());
    }
    Pending* slot = free_.front();
    free_.pop_front();
    slot->in_flight = true;
    return slot;
}

void ProofWriter::send(Pending& slot, std::uint64_t due_ns) {
    const std::uint64_t sent_ns = clock_.monotonic_ns();
    const auto [sequence, record] =
        records_.next(due_ns, system_.streams() == nullptr ? 0 : clock_.wall_ms());
    slot.append = {.writer = plan_.writer,
                   .sequence = sequence,
                   .topic = record.partition,
                   .due_ns = due_ns,
                   .sent_ns = sent_ns};
    history_.append_sent(slot.append);
    plan_.progress.sent(slot.append);
    Status sent = producer_->send(record, slot);
    while (!sent && sent.error().code == Errc::kResourceExhausted && !stopping_) {
        clock_.wait_until(clock_.monotonic_ns() + kFullBufferWaitNs);
        sent = producer_->send(record, slot);
    }
    if (!sent) slot.done(sent);
}

// On any thread.  The line is written before the slot may be used again.
void ProofWriter::finished(Pending& slot, const Status& status, bool is_planned_abort) {
    AppendOp& append = slot.append;
    append.done_ns = clock_.monotonic_ns();
    append.outcome = status ? Outcome::kAcknowledged : outcome_of_error(status.error());
    if (!status) append.why = status.error().message;
    history_.append_done(append);
    plan_.progress.finished(append, status || is_planned_abort);
    if (status) {
        ++acknowledged_;
        recent_ = append.sequence + 1;
        const std::uint64_t end = append.offset ? *append.offset + 1 : 0;
        // Acknowledgements come one at a time.
        if (end > ends_[append.topic]) ends_[append.topic] = end;
    } else if (status.error().code == Errc::kPoisoned) {
        poisoned_ = true;
    }
    const std::lock_guard lock(mutex_);
    slot.in_flight = false;
    free_.push_back(&slot);
    room_.notify_one();
}

// The old one says nothing more after it is gone: what it had in flight stays without an outcome.
void ProofWriter::renew_producer() {
    const Status drained = producer_->drain();
    static_cast<void>(drained.has_value());
    auto producer = system_.producer(plan_.writer);
    if (!producer) return;  // Tried again with the next record.
    producer_ = std::move(*producer);
    poisoned_ = false;
    const std::lock_guard lock(mutex_);
    for (Pending& slot : slots_) {
        if (!std::exchange(slot.in_flight, false)) continue;
        plan_.progress.finished(slot.append, false);
        free_.push_back(&slot);
    }
}

}  // namespace walrus::harness
