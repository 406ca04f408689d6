// What clients have used of their quotas on this broker.  All event loops share this state.
#pragma once

#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <mutex>

#include "walrus/base/clock.h"
#include "walrus/protocol/access_book.h"

namespace walrus::node {

// The use of one rate, expressed as the time at which the rate will have paid for it.
struct QuotaDebt {
    double rate = 0;  // Per second.  A change of the rate forgives the debt.
    double paid_at_ms = 0;

    void add(double amount, double current_rate, std::uint64_t now_ms);
    // Returns the time until at most `burst_ms` of the debt are left.
    std::uint64_t wait_ms(std::uint64_t now_ms, std::uint64_t burst_ms) const;
};
inline constexpr auto kRateQuotas = static_cast<std::size_t>(protocol::Limit::kConnections);

// The usage of all connections that share a quota.
struct QuotaUsage {
    std::mutex mutex;                               // It guards the other fields.
    std::array<QuotaDebt, kRateQuotas> debts = {};  // By Limit.
    std::uint64_t connections = 0;
};

// Thread-safe.  An entry is dropped once it has neither a connection nor a debt.
class QuotaUsageTable {
public:
    static constexpr std::size_t kMaxTrackedClients = 50'000;

    // Returns the usage that a client is charged to under the quota of `entity`.  While the table
    // is full, new client ids that match only a default share one entry.
    std::shared_ptr<QuotaUsage> find(const protocol::QuotaKey& entity, const std::string& principal,
                                     const std::string& client_id, std::uint64_t now_ms);
    std::size_t size() const;

private:
    // A client id can have 32 KiB, so only its hash is kept.
    using Key = std::pair<std::optional<std::string>, std::optional<std::size_t>>;
    using Entries = std::map<Key, std::shared_ptr<QuotaUsage>>;

    // Checks the next few entries, and drops the idle ones.
    void sweep(std::uint64_t now_ms);

    mutable std::mutex mutex_;
    Entries entries_;
    Entries::iterator next_swept_ = entries_.end();
};

// Collects the costs of one connection that can arise on any event loop, for request_percentage
// and controller_mutation_rate.  Thread-safe.
class RequestMeter {
public:
    // `clock` is null if time is not measured.  `mutations` is null if mutations have no quota.
    RequestMeter(Clock* clock, std::shared_ptr<QuotaUsage> mutations, double mutation_rate)
        : clock_(clock), mutations_(std::move(mutations)), mutation_rate_(mutation_rate) {}

    // Adds its own lifetime to a meter, which may be null.  A nested timer adds nothing.
    class Timer {
    public:
        explicit Timer(const std::shared_ptr<RequestMeter>& meter) {
            if (meter != nullptr) start(meter);
        }
        ~Timer() {
            if (meter_ != nullptr) stop();
        }
        Timer(const Timer&) = delete;
        Timer& operator=(const Timer&) = delete;

    private:
        void start(const std::shared_ptr<RequestMeter>& meter);
        void stop();

        std::shared_ptr<RequestMeter> meter_;
        std::uint64_t start_ns_ = 0;
    };
    // Returns the time that was measured since the last call.
    std::uint64_t take_time_ns() { return time_ns_.exchange(0); }

    // Charges partitions that are about to be created or deleted (KIP-599).  If `may_reject` is
    // true and the quota is already exceeded, it charges nothing and returns false.
    bool admit_mutations(std::uint64_t partitions, bool may_reject, std::uint64_t now_ms);
    // Takes back the charge for an operation that has failed.
    void refund_mutations(std::uint64_t partitions, std::uint64_t now_ms);
    // Returns how long the connection still has to wait because of its mutations.
    std::uint64_t throttle_ms(std::uint64_t now_ms) const;

private:
    Clock* const clock_;
    const std::shared_ptr<QuotaUsage> mutations_;
    const double mutation_rate_;
    std::atomic<std::uint64_t> time_ns_ = 0;
    std::atomic<std::uint64_t> throttled_until_ms_ = 0;
};

}  // namespace walrus::node
