// Pace: applies the quotas of a principal and a client id to one connection.
//
// The connections to this broker that match a quota share it.  A request is served and charged
// afterwards, so the principal can go into debt.  One second's worth of a rate is free as a burst.
// There are two ways to wait for the debt to be paid:
//
//   may_take()   The text protocol cannot report a delay.  A request waits while the principal is
//                in debt, whichever connection caused the debt.
//   is_muted()   Kafka's protocol reports the delay in each response (KIP-219).  A connection waits
//                only for the time that it was told, so that its requests do not time out.
#pragma once

#include <functional>

#include "walrus/node/access/caller.h"

namespace walrus::node {

using protocol::Limit;

// On the loop.  `guard` outlives it.
class Pace {
public:
    enum class Kind : std::uint8_t { kWrites, kReads, kOther };

    // `ask_again` is called when a request that had to wait may be taken.
    Pace(Guard& guard, std::function<void()> ask_again)
        : guard_(guard), ask_again_(std::move(ask_again)) {}
    ~Pace();
    Pace(const Pace&) = delete;
    Pace& operator=(const Pace&) = delete;

    // Also none while the guard does not know yet who may do what.
    bool may_take(Kind kind);
    // Returns true while throttle_ms() is not 0, or the stored ACLs are not known yet.
    bool is_muted();
    // Returns the time until the debt is paid that existed when this connection was last charged.
    // Changing or removing a quota ends that time.
    std::uint64_t throttle_ms();
    // Returns true if the principal's consumer quota allows this connection to get records now.
    bool may_fetch();
    // Starts the throttle time of a Fetch response.  `was_withheld`: may_fetch() was false for it.
    void end_fetch(bool was_withheld);
    // Returns the quota that applies to the last request, or 0 if there is none.
    double quota(Limit which);
    // Charges a request, and the time of the earlier ones.  Returns false if the user has too many
    // connections, so that this one has to end.
    bool take(const std::string& user, Kind kind, std::uint64_t bytes,
              std::string_view client_id = {});
    // Returns null unless request_percentage or controller_mutation_rate applies.
    const std::shared_ptr<RequestMeter>& meter() const { return meter_; }
    void replied(std::uint64_t bytes) {
        if (reads_) charge(Limit::kConsumed, bytes);
    }
    void charge(Limit which, std::uint64_t amount);

private:
    struct Applied {
        double value = 0;
        std::shared_ptr<QuotaUsage> usage = {};  // It is null if there is no quota.

        bool operator==(const Applied&) const = default;
    };

    // Looks up the quotas again if they or the client have changed.
    void resolve();
    // Charges the time that the meter has measured.
    void charge_time();
    // Returns the wait for the debt that this connection saw last, and for the current debt.
    std::uint64_t own_wait_ms(Limit which) const;
    std::uint64_t shared_wait_ms(Limit which) const;
    // Returns a wait for the consumer quota, less this connection's head start.
    std::uint64_t less_head_start(std::uint64_t wait_ms) const;
    // Schedules `ask_again_` unless `delay_ms` is 0.  Returns true if the request has to wait.
    bool hold_for(std::uint64_t delay_ms);
    void leave();

    Guard& guard_;
    const std::function<void()> ask_again_;
    std::string user_;
    std::string client_id_;
    std::uint64_t resolved_version_ = 0;  // `quotas_` is of this version of the Guard.
    std::array<Applied, protocol::kLimitNames.size()> quotas_ = {};  // By Limit.
    std::array<QuotaDebt, kRateQuotas> charged_ = {};  // The debts right after our last charges.
    std::shared_ptr<RequestMeter> meter_;
    std::shared_ptr<QuotaUsage> counted_in_;  // It is null before the first request.
    bool reads_ = false;                      // The last request reads records.
    net::TimerId timer_ = 0;
    std::uint64_t withheld_fetches_ = 0;  // Counts them since the last fetch that was served.
};

}  // namespace walrus::node
