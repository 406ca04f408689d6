#include "walrus/node/access/pace.h"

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
    if (usage_ != nullptr) --usage_->connections;
    usage_ = nullptr;
}

bool Pace::may_take(Kind kind) {
    std::uint64_t wait = guard_.catch_up() ? 0 : kLookAgainMs;
    if (usage_ != nullptr && !guard_.book()->limits.empty()) {
        wait = std::max(wait, wait_ms(Limit::kRequests));
        if (kind != Kind::kOther)
            wait = std::max(wait,
                            wait_ms(kind == Kind::kWrites ? Limit::kProduced : Limit::kConsumed));
    }
    if (wait == 0) return true;
    // Not for long at once: the limit may be lifted meanwhile.
    if (timer_ == 0)
        timer_ = guard_.loop().after_ms(std::min(wait, kSecondMs), [this] {
            timer_ = 0;
            ask_again_();
        });
    return false;
}

bool Pace::take(const std::string& user, Kind kind, std::uint64_t bytes) {
    if (usage_ == nullptr || user != user_) {
        leave();
        user_ = user;
        Guard::Usage& usage = guard_.usage(user);
        const std::uint64_t most = guard_.book()->limit(user, Limit::kConnections);
        if (most != 0 && usage.connections >= most) {
            guard_.refused(user, "have more than " + std::to_string(most) + " connections",
                           "walrus-cli users limit");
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
    const std::uint64_t rate = guard_.book()->limit(user_, which);
    if (rate == 0) return;
    Guard::Debt& debt = usage_->debts[static_cast<std::size_t>(which)];
    if (debt.rate != rate) debt = {.rate = rate};
    debt.paid_at_ms = std::max(debt.paid_at_ms, static_cast<double>(guard_.loop().now_ms())) +
                      static_cast<double>(amount * kSecondMs) / static_cast<double>(rate);
}

std::uint64_t Pace::wait_ms(Limit which) const {
    const Guard::Debt& debt = usage_->debts[static_cast<std::size_t>(which)];
    if (debt.rate != guard_.book()->limit(user_, which)) return 0;
    const auto paid_at_ms = static_cast<std::uint64_t>(debt.paid_at_ms);
    return paid_at_ms - std::min(paid_at_ms, guard_.loop().now_ms() + kSecondMs);
}

}  // namespace walrus::node
