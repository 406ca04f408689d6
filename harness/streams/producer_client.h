// ProducerClient: one producer of a Kafka workload, with the thread that sends its records.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "harness/streams/client_context.h"
#include "harness/workload/latency_series.h"

namespace walrus::harness {

// The methods are called by one thread.  The producer continues after a failed delivery.
class ProducerClient {
public:
    ProducerClient(ClientContext& context, std::uint32_t number);
    ~ProducerClient();

    Status connect();
    Status wait_until_ready() { return producer_->wait_until_ready(); }
    // Starts sending.  `latency` must stay valid until end_phase() returns.
    void begin_phase(const StreamPhase& phase, LatencySeries& latency);
    // Makes the producer stop sending, without waiting for it.
    void request_stop() { is_stopping_ = true; }
    // Abandons the records in flight, waits until the producer has stopped, then adds to `total`.
    void end_phase(PhaseTally& total);
    void add_status(GeneratorStatus& status) const;
    // Valid between phases.
    WriterJournal journal() const;

private:
    // What is known about a record in flight.
    struct Sent {
        std::uint64_t sequence = 0;
        std::uint64_t due_ns = 0;
        std::uint64_t sent_ns = 0;
        std::uint64_t bytes = 0;  // Key and value.
        std::uint32_t partition = 0;
        std::int64_t offset = -1;  // -1 if the broker did not report it.
    };
    struct Slot final : Completion {
        explicit Slot(ProducerClient& client) : owner(client) {}
        void placed_in(std::uint32_t partition) override { record.partition = partition; }
        void placed_at(std::uint64_t offset) override {
            record.offset = static_cast<std::int64_t>(offset);
        }
        void done(const Status& status) override { owner.delivered(*this, status); }

        ProducerClient& owner;
        Sent record;
    };

    // Returns a free slot.  It stays free until it is removed from `spare_`.
    Slot& spare_slot();
    void run();
    void send_at_fixed_rate();
    void send_at_full_speed();
    // Sends one record, and waits for buffer space first.  Returns false if the phase is over.
    bool send(std::uint64_t due_ns);
    void wait_until_in_flight_at_most(std::uint64_t limit);
    void note_failure(std::uint64_t sequence, const Error& error);
    // Commits the open transaction, if there is one, and counts its records.
    void commit_transaction();
    // Counts a record that was acknowledged at `now_ns`.
    void count_acknowledged(const Sent& record, std::uint64_t now_ns);
    void delivered(Slot& slot, const Status& status);

    ClientContext& context_;
    const std::uint32_t number_;
    const TopicRange topics_;
    RecordSource source_;
    StreamPhase phase_;
    std::uint64_t sent_ = 0;  // Only the sending thread uses these two during a phase.
    std::uint64_t sent_bytes_in_phase_ = 0;
    // The sending thread and the delivery thread write different members of the tally.
    PhaseTally tally_;
    std::optional<IntervalRecorder> latency_;

    std::atomic<std::uint64_t> completed_{0};  // Records with a delivery report.
    std::atomic<std::uint64_t> awaited_{0};    // The count for which the sending thread waits.
    std::atomic<std::uint64_t> acknowledged_{0};
    std::atomic<std::uint64_t> acknowledged_bytes_{0};
    std::atomic<std::uint64_t> last_latency_ns_{0};
    std::atomic<bool> is_busy_{false};
    std::atomic<bool> is_stopping_{false};
    std::atomic<bool> backs_off_{false};  // A delivery has failed since the last pause.
    mutable std::mutex failures_mutex_;
    std::string first_failure_;
    std::vector<std::pair<std::uint64_t, Outcome>> failures_;  // By sequence number, unsorted.

    // The stored records of the open transaction.  The sending thread reads them when none is in
    // flight.
    std::vector<Sent> uncommitted_;
    std::optional<std::uint64_t> transaction_start_;  // Its first sequence number, if one is open.

    std::deque<Slot> slots_;
    std::vector<Slot*> spare_;  // Free slots of the sending thread.
    std::mutex released_mutex_;
    std::vector<Slot*> released_;  // Free slots that it has yet to take.
    std::unique_ptr<Producer> producer_;
    std::thread thread_;
};

}  // namespace walrus::harness
