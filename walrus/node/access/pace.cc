#include "walrus/node/access/pace.h"

#include <fmt/format.h>

#include <algorithm>

namespace walrus::node {
namespace {

constexpr std::uint64_t kLookAgainMs = 20;
constexpr std::uint64_t kSecondMs = 1'000;

}  // namespace

Pace::~Pace() {
    guard_.loop().cancel(timer_);
    leave();
}

// What he owes stays: else a new connection would be a way around it.
void Pace::leave() {
    if (usage_ == nullptr) return;
    const std::scoped_lock lock(usage_->mutex);
    --usage_->connections;
    usage_ = nullptr;
}

bool Pace::may_take(Kind kind) {
    std::uint64_t wait = guard_.catch_up() ? 0 : kLookAgainMs;
    if (usage_ != nullptr && !guard_.book()->limits.empty()) {
        const std::scoped_lock lock(usage_->mutex);
        wait = std::max(wait, wait_ms(usage_->debts, Limit::kRequests));
        const Limit bytes = kind == Kind::kWrites ? Limit::kProduced : Limit::kConsumed;
        if (kind != Kind::kOther) wait = std::max(wait, wait_ms(usage_->debts, bytes));
    }
    return !hold_for(wait);
}

bool Pace::is_muted() {
    return hold_for(guard_.catch_up() ? throttle_ms() : kLookAgainMs);
}

bool Pace::hold_for(std::uint64_t delay_ms) {
    if (delay_ms == 0) return false;
    // Not for long at once: the limit may be lifted meanwhile.
    if (timer_ == 0)
        timer_ = guard_.loop().after_ms(std::min(delay_ms, kSecondMs), [this] {
            timer_ = 0;
            ask_again_();
        });
    return true;
}

std::uint64_t Pace::throttle_ms() const {
    if (guard_.book()->limits.empty()) return 0;
    return std::max({wait_ms(charged_, Limit::kProduced), fetch_wait_ms(charged_),
                     wait_ms(charged_, Limit::kRequests)});
}

bool Pace::may_fetch() const {
    if (usage_ == nullptr) return true;
    const std::scoped_lock lock(usage_->mutex);
    return fetch_wait_ms(usage_->debts) == 0;
}

void Pace::end_fetch(bool was_withheld) {
    withheld_fetches_ = was_withheld ? withheld_fetches_ + 1 : 0;
    charge(Limit::kConsumed, 0);
}

// Each empty response lets a connection return a little before its competitors, so they take turns.
// The head start grows by 50 ms at first, and is bounded however many connections there are.
std::uint64_t Pace::fetch_wait_ms(const Debts& debts) const {
    constexpr std::uint64_t kMaxHeadStartMs = 5'000;
    constexpr std::uint64_t kFetchesForHalf = 100;
    const std::uint64_t wait = wait_ms(debts, Limit::kConsumed);
    return wait - std::min(wait, kMaxHeadStartMs * withheld_fetches_ /
                                     (withheld_fetches_ + kFetchesForHalf));
}

bool Pace::take(const std::string& user, Kind kind, std::uint64_t bytes) {
    const bool is_new_user = usage_ == nullptr || user != user_;
    if (is_new_user || named_in_ != guard_.book()) {
        named_in_ = guard_.book();
        quota_name_ = guard_.quota_name(user);
    }
    if (is_new_user) {
        leave();
        user_ = user;
        Guard::Usage& usage = guard_.usage(user);
        const std::scoped_lock lock(usage.mutex);
        const std::uint64_t most = quota(Limit::kConnections);
        if (most != 0 && usage.connections >= most) {
            guard_.refused(
                fmt::format("closed a connection of principal '{}': its quota of {} connections is "
                            "reached; raise it with `walrus-cli quotas set`",
                            user, most));
            return false;
        }
        usage_ = &usage;
        ++usage.connections;
    }
    reads_ = kind == Kind::kReads;
    charge(Limit::kRequests, 1);
    if (kind == Kind::kWrites) charge(Limit::kProduced, bytes);
    return true;
}

void Pace::charge(Limit which, std::uint64_t amount) {
    if (usage_ == nullptr || guard_.book()->limits.empty()) return;
    const std::uint64_t rate = quota(which);
    if (rate == 0) return;
    const std::scoped_lock lock(usage_->mutex);
    Guard::Debt& debt = usage_->debts[static_cast<std::size_t>(which)];
    if (debt.rate != rate) debt = {.rate = rate};
    debt.paid_at_ms = std::max(debt.paid_at_ms, static_cast<double>(guard_.loop().now_ms())) +
                      static_cast<double>(amount * kSecondMs) / static_cast<double>(rate);
    charged_[static_cast<std::size_t>(which)] = debt;
}

std::uint64_t Pace::wait_ms(const Debts& debts, Limit which) const {
    const Guard::Debt& debt = debts[static_cast<std::size_t>(which)];
    if (debt.rate == 0 || debt.rate != quota(which)) return 0;
    const auto paid_at_ms = static_cast<std::uint64_t>(debt.paid_at_ms);
    return paid_at_ms - std::min(paid_at_ms, guard_.loop().now_ms() + kSecondMs);
}

}  // namespace walrus::node
