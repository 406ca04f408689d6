// Pace: applies the quotas of a principal to one connection.
//
// All connections of a principal to this broker share the quotas.  A request is served and charged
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
    std::uint64_t throttle_ms() const;
    // Returns true if the principal's consumer quota allows this connection to get records now.
    bool may_fetch() const;
    // Starts the throttle time of a Fetch response.  `was_withheld`: may_fetch() was false for it.
    void end_fetch(bool was_withheld);
    // Returns the principal's quota, or 0 if there is none.
    std::uint64_t quota(Limit which) const { return guard_.book()->limit(quota_name_, which); }
    // A request of `user` is served.  False: he has too many connections, and this one has to end.
    bool take(const std::string& user, Kind kind, std::uint64_t bytes);
    void replied(std::uint64_t bytes) {
        if (reads_) charge(Limit::kConsumed, bytes);
    }
    void charge(Limit which, std::uint64_t amount);

private:
    using Debts = std::array<Guard::Debt, 3>;

    std::uint64_t wait_ms(const Debts& debts, Limit which) const;
    // Returns the wait for the consumer quota, less this connection's head start.
    std::uint64_t fetch_wait_ms(const Debts& debts) const;
    // Schedules `ask_again_` unless `delay_ms` is 0.  Returns true if the request has to wait.
    bool hold_for(std::uint64_t delay_ms);
    void leave();

    Guard& guard_;
    const std::function<void()> ask_again_;
    std::string user_;
    std::string quota_name_;                      // Guard::quota_name() of `user_`,
    std::shared_ptr<const AccessBook> named_in_;  // as of this version of the quotas.
    Debts charged_ = {};  // The principal's debts right after this connection's last charges.
    Guard::Usage* usage_ = nullptr;  // Null: before his first request.
    bool reads_ = false;             // The last one does.
    net::TimerId timer_ = 0;
    std::uint64_t withheld_fetches_ = 0;  // Counts them since the last fetch that was served.
};

}  // namespace walrus::node
