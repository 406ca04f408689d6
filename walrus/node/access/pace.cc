#include "walrus/node/access/pace.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/node/access/access_state.h"

namespace walrus::node {
namespace {

constexpr std::uint64_t kLookAgainMs = 20;
constexpr std::uint64_t kSecondMs = 1'000;
// As in Kafka, the time of a request counts for this long at most.
constexpr std::uint64_t kRequestTimeWindowMs = 11'000;
constexpr double kNsPerPercent = 1e7;

constexpr std::size_t slot_of(Limit which) {
    return static_cast<std::size_t>(which);
}

}  // namespace

Pace::~Pace() {
    guard_.loop().cancel(timer_);
    charge_time();
    leave();
}

// What he owes stays: else a new connection would be a way around it.
void Pace::leave() {
    const std::shared_ptr<QuotaUsage> usage = std::exchange(counted_in_, nullptr);
    if (usage == nullptr) return;
    const std::scoped_lock lock(usage->mutex);
    --usage->connections;
}

void Pace::resolve() {
    if (counted_in_ == nullptr || resolved_version_ == guard_.version()) return;
    resolved_version_ = guard_.version();
    const auto entries = guard_.stored()->quotas_for(user_, client_id_);
    const auto first_with = [&](std::string_view name) -> Applied {
        for (const StoredQuota* const entry : entries)
            if (const auto found = entry->values.find(std::string(name));
                found != entry->values.end() && found->second > 0)
                return {found->second, guard_.usage().find(entry->entity, user_, client_id_,
                                                           guard_.loop().now_ms())};
        return {};
    };
    const auto before = quotas_;
    for (std::size_t i = 0; i < quotas_.size(); ++i) {
        quotas_[i] = first_with(protocol::kLimitNames[i]);
        if (i < charged_.size() && quotas_[i] != before[i]) charged_[i] = {};
    }
    const Applied& time = quotas_[slot_of(Limit::kRequestTime)];
    const Applied& mutations = quotas_[slot_of(Limit::kMutations)];
    if (time == before[slot_of(Limit::kRequestTime)] &&
        mutations == before[slot_of(Limit::kMutations)])
        return;
    meter_ = nullptr;
    if (time.usage != nullptr || mutations.usage != nullptr)
        meter_ = std::make_shared<RequestMeter>(time.usage != nullptr ? guard_.clock() : nullptr,
                                                mutations.usage, mutations.value);
}

double Pace::quota(Limit which) {
    resolve();
    return quotas_[slot_of(which)].value;
}

bool Pace::may_take(Kind kind) {
    std::uint64_t wait = guard_.catch_up() ? 0 : kLookAgainMs;
    if (guard_.has_quotas()) {
        resolve();
        wait =
            std::max({wait, shared_wait_ms(Limit::kRequests), shared_wait_ms(Limit::kRequestTime)});
        const Limit bytes = kind == Kind::kWrites ? Limit::kProduced : Limit::kConsumed;
        if (kind != Kind::kOther) wait = std::max(wait, shared_wait_ms(bytes));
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

std::uint64_t Pace::throttle_ms() {
    if (!guard_.has_quotas()) return 0;
    resolve();
    return std::max({own_wait_ms(Limit::kProduced), less_head_start(own_wait_ms(Limit::kConsumed)),
                     own_wait_ms(Limit::kRequests), own_wait_ms(Limit::kRequestTime),
                     meter_ == nullptr ? 0 : meter_->throttle_ms(guard_.loop().now_ms())});
}

bool Pace::may_fetch() {
    resolve();
    return less_head_start(shared_wait_ms(Limit::kConsumed)) == 0;
}

void Pace::end_fetch(bool was_withheld) {
    withheld_fetches_ = was_withheld ? withheld_fetches_ + 1 : 0;
    charge(Limit::kConsumed, 0);
}

// Each empty response lets a connection return a little before its competitors, so they take turns.
// The head start grows by 50 ms at first, and is bounded however many connections there are.
std::uint64_t Pace::less_head_start(std::uint64_t wait_ms) const {
    constexpr std::uint64_t kMaxHeadStartMs = 5'000;
    constexpr std::uint64_t kFetchesForHalf = 100;
    return wait_ms - std::min(wait_ms, kMaxHeadStartMs * withheld_fetches_ /
                                           (withheld_fetches_ + kFetchesForHalf));
}

bool Pace::take(const std::string& user, Kind kind, std::uint64_t bytes,
                std::string_view client_id) {
    const bool is_new_user = counted_in_ == nullptr || user != user_;
    if (is_new_user || client_id != client_id_) {
        charge_time();
        user_ = user;
        client_id_ = client_id;
        resolved_version_ = 0;
    }
    if (is_new_user) {
        leave();
        const auto usage = guard_.usage().find({user}, user, {}, guard_.loop().now_ms());
        counted_in_ = usage;
        const auto max = static_cast<std::uint64_t>(quota(Limit::kConnections));
        const std::scoped_lock lock(usage->mutex);
        if (max != 0 && usage->connections >= max) {
            counted_in_ = nullptr;
            guard_.refused(
                fmt::format("closed a connection of principal '{}': its quota of {} connections is "
                            "reached; raise it with `walrus-cli quotas set`",
                            user, max));
            return false;
        }
        ++usage->connections;
    }
    reads_ = kind == Kind::kReads;
    charge(Limit::kRequests, 1);
    charge_time();
    if (kind == Kind::kWrites) charge(Limit::kProduced, bytes);
    return true;
}

void Pace::charge(Limit which, std::uint64_t amount) {
    resolve();
    const auto& [rate, usage] = quotas_[slot_of(which)];
    if (usage == nullptr) return;
    const std::scoped_lock lock(usage->mutex);
    QuotaDebt& debt = usage->debts[slot_of(which)];
    debt.add(static_cast<double>(amount), rate, guard_.loop().now_ms());
    charged_[slot_of(which)] = debt;
}

// As in Kafka, one delay is at most a second, so that a pause of the broker costs no client much.
void Pace::charge_time() {
    constexpr std::size_t kSlot = slot_of(Limit::kRequestTime);
    const auto& [percentage, usage] = quotas_[kSlot];
    if (usage == nullptr) return;
    const std::uint64_t now_ms = guard_.loop().now_ms();
    const std::scoped_lock lock(usage->mutex);
    QuotaDebt& debt = usage->debts[kSlot];
    debt.add(static_cast<double>(meter_->take_time_ns()) / kNsPerPercent, percentage, now_ms);
    debt.paid_at_ms = std::min(debt.paid_at_ms, static_cast<double>(now_ms + kRequestTimeWindowMs));
    charged_[kSlot] = {percentage,
                       std::min(debt.paid_at_ms, static_cast<double>(now_ms + 2 * kSecondMs))};
}

std::uint64_t Pace::own_wait_ms(Limit which) const {
    const QuotaDebt& debt = charged_[slot_of(which)];
    return debt.rate == 0 ? 0 : debt.wait_ms(guard_.loop().now_ms(), kSecondMs);
}

std::uint64_t Pace::shared_wait_ms(Limit which) const {
    const auto& [rate, usage] = quotas_[slot_of(which)];
    if (usage == nullptr) return 0;
    const std::scoped_lock lock(usage->mutex);
    const QuotaDebt& debt = usage->debts[slot_of(which)];
    return debt.rate == rate ? debt.wait_ms(guard_.loop().now_ms(), kSecondMs) : 0;
}

}  // namespace walrus::node
