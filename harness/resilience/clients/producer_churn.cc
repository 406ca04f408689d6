#include "harness/resilience/clients/producer_churn.h"

#include <fmt/format.h>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kChurnAbortEvery = 5;
constexpr std::uint64_t kFenceBackoffNs = 200'000'000;

void set_outcome(AppendOp& append, const Status& status, std::uint64_t now_ns) {
    append.done_ns = now_ns;
    append.outcome = status ? Outcome::kAcknowledged : outcome_of_error(status.error());
    append.why = status ? "" : status.error().message;
}

}  // namespace

void ProducerChurn::Send::done(const Status& status) {
    set_outcome(append, status, clock.monotonic_ns());
}

ProducerChurn::ProducerChurn(const ChurnContext& context, std::uint32_t writer, bool transactional)
    : context_(context),
      writer_(writer),
      transactional_(transactional),
      records_(context.load, context.payloads, {.writer = writer, .run_id = context.run_id},
               context.seed) {}

void ProducerChurn::run_once(const std::stop_token& stop) {
    ++count_;
    const char* kind = transactional_ ? "transactional-id" : "producer";
    const std::string id =
        transactional_ ? fmt::format("{}-churn-{}", context_.topics.names.front(), count_) : "";
    std::deque<Send> sends;
    auto producer = context_.clients.producer(context_.topics, id);
    if (!producer) return context_.record_life(kind, producer.error());
    Status status = transactional_ ? (*producer)->begin_transaction() : Status();
    if (status) status = send_records(**producer, sends);
    const bool commits = status && count_ % kChurnAbortEvery != 0;
    const std::uint64_t ending_ns = context_.clock.monotonic_ns();
    const Status ended = transactional_ ? (*producer)->end_transaction(commits) : Status();
    // Closing the producer waits for its last completions, which write to `sends`.
    producer->reset();
    if (transactional_) record_transaction(sends, commits, ended, ending_ns);
    if (status) status = ended;
    for (const Send& send : sends) {
        if (send.append.done_ns != 0) context_.history.append_done(send.append);
        if (status && !transactional_ && send.append.outcome != Outcome::kAcknowledged) {
            status = Error{Errc::kIo, "a record was not acknowledged: " + send.append.why};
        }
    }
    context_.record_life(kind, status);
    if (!ended) fence(id, stop);
}

Status ProducerChurn::send_records(Producer& producer, std::deque<Send>& sends) {
    for (std::uint32_t i = 0; i < context_.load.churn.records; ++i) {
        const std::uint64_t now_ns = context_.clock.monotonic_ns();
        const auto [sequence, record] = records_.next(now_ns, context_.clock.wall_ms());
        Send& send = sends.emplace_back(context_.clock);
        send.append = {.writer = writer_,
                       .sequence = sequence,
                       .topic = record.partition,
                       .due_ns = now_ns,
                       .sent_ns = now_ns};
        context_.history.append_sent(send.append);
        const Status sent = producer.send(record, send);
        if (sent) continue;
        send.done(sent);
        return sent.error();
    }
    return producer.drain();
}

void ProducerChurn::record_transaction(std::deque<Send>& sends, bool commits, const Status& ended,
                                       std::uint64_t ending_ns) {
    Status outcome = Error{Errc::kFenced, "its transaction was aborted"};
    // A commit that failed may have taken effect.
    if (commits) outcome = ended ? Status() : Error{Errc::kTimeout, ended.error().message};
    for (Send& send : sends) {
        send.append.ending_ns = ending_ns;
        set_outcome(send.append, outcome, context_.clock.monotonic_ns());
    }
}

void ProducerChurn::fence(const std::string& transactional_id, const std::stop_token& stop) {
    while (!context_.clients.producer(context_.topics, transactional_id) &&
           !stop.stop_requested()) {
        context_.clock.wait_until(context_.clock.monotonic_ns() + kFenceBackoffNs);
    }
}

}  // namespace walrus::harness
