#include "harness/workload/slowed_producer.h"

#include <atomic>
#include <utility>

namespace walrus::harness {
namespace {

// Notes how long an append in flight took; ends itself when it did.
class NotedCompletion final : public Completion {
public:
    NotedCompletion(Completion& completion, PacedClock& clock, std::atomic<std::uint64_t>& took_ns)
        : completion_(completion),
          clock_(clock),
          took_ns_(took_ns),
          begin_ns_(clock.monotonic_ns()) {}

    void placed_at(std::uint64_t offset) override { completion_.placed_at(offset); }
    void done(const Status& status) override {
        took_ns_.store(clock_.monotonic_ns() - begin_ns_, std::memory_order_relaxed);
        Completion& completion = completion_;
        delete this;
        completion.done(status);
    }

private:
    Completion& completion_;
    PacedClock& clock_;
    std::atomic<std::uint64_t>& took_ns_;
    const std::uint64_t begin_ns_;
};

class SlowedProducer final : public Producer {
public:
    SlowedProducer(std::unique_ptr<Producer> producer, std::uint32_t percent, bool open,
                   PacedClock& clock)
        : producer_(std::move(producer)), percent_(percent), open_(open), clock_(clock) {}

    Status wait_until_ready() override { return producer_->wait_until_ready(); }

    Status append(std::uint32_t topic, std::span<const Bytes> records) override {
        const std::uint64_t begin_ns = delay(took_ns_);
        Status status = producer_->append(topic, records);
        took_ns_ = clock_.monotonic_ns() - begin_ns;
        return status;
    }

    Status append_async(std::uint32_t topic, std::span<const Bytes> records,
                        Completion& completion) override {
        if (open_) {
            delay(took_ns_);
            auto* noted = new NotedCompletion(completion, clock_, took_ns_);
            Status status = producer_->append_async(topic, records, *noted);
            if (!status) delete noted;
            return status;
        }
        if (sent_ns_ > 0) delay(clock_.monotonic_ns() - sent_ns_);
        Status status = producer_->append_async(topic, records, completion);
        sent_ns_ = clock_.monotonic_ns();
        return status;
    }

    Status drain() override { return producer_->drain(); }
    bool lend_thread() override { return producer_->lend_thread(); }
    void work(bool wait) override { producer_->work(wait); }

private:
    // Returns when it is over.
    std::uint64_t delay(std::uint64_t of_ns) {
        const std::uint64_t begin_ns = clock_.monotonic_ns();
        std::uint64_t now_ns = begin_ns;
        while (now_ns < begin_ns + of_ns * percent_ / 100) now_ns = clock_.monotonic_ns();
        return now_ns;
    }

    const std::unique_ptr<Producer> producer_;
    const std::uint32_t percent_;
    const bool open_;
    PacedClock& clock_;
    std::atomic<std::uint64_t> took_ns_{0};  // By the append that ended last.
    std::uint64_t sent_ns_ = 0;              // When the last one in flight was handed over.
};

}  // namespace

std::unique_ptr<Producer> slow_down(std::unique_ptr<Producer> producer, std::uint32_t percent,
                                    bool open, PacedClock& clock) {
    return std::make_unique<SlowedProducer>(std::move(producer), percent, open, clock);
}

}  // namespace walrus::harness
