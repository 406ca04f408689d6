#include "walrus/node/access/quota_usage.h"

#include <algorithm>
#include <utility>

namespace walrus::node {
namespace {

// This is Kafka's default of controller.quota.window.num times the size of a window.
constexpr std::uint64_t kMutationBurstMs = 11'000;
constexpr auto kMutationDebt = static_cast<std::size_t>(protocol::Limit::kMutations);

thread_local bool is_timing_request = false;

bool has_debt(QuotaUsage& usage, std::uint64_t now_ms) {
    const std::scoped_lock lock(usage.mutex);
    return std::ranges::any_of(usage.debts, [&](const QuotaDebt& debt) {
        return debt.paid_at_ms > static_cast<double>(now_ms);
    });
}

}  // namespace

void QuotaDebt::add(double amount, double current_rate, std::uint64_t now_ms) {
    constexpr double kNeverMs = 0x1p62;  // A tiny rate must not overflow the time.
    if (std::exchange(rate, current_rate) != current_rate) paid_at_ms = 0;
    paid_at_ms = std::clamp(
        std::max(paid_at_ms, static_cast<double>(now_ms)) + amount * 1'000 / rate, 0.0, kNeverMs);
}

std::uint64_t QuotaDebt::wait_ms(std::uint64_t now_ms, std::uint64_t burst_ms) const {
    const auto end_ms = static_cast<std::uint64_t>(paid_at_ms);
    return std::min<std::uint64_t>(end_ms - std::min(end_ms, now_ms + burst_ms), INT32_MAX);
}

std::shared_ptr<QuotaUsage> QuotaUsageTable::find(const protocol::QuotaKey& entity,
                                                  const std::string& principal,
                                                  const std::string& client_id,
                                                  std::uint64_t now_ms) {
    Key key;
    if (entity.user) key.first = principal;
    if (entity.client_id) key.second = std::hash<std::string>()(client_id);
    const std::scoped_lock lock(mutex_);
    if (const auto found = entries_.find(key); found != entries_.end()) return found->second;
    sweep(now_ms);
    if (entity.client_id && entity.client_id->empty() && entries_.size() >= kMaxTrackedClients)
        key.second = 0;
    std::shared_ptr<QuotaUsage>& usage = entries_[key];
    if (usage == nullptr) usage = std::make_shared<QuotaUsage>();
    return usage;
}

std::size_t QuotaUsageTable::size() const {
    const std::scoped_lock lock(mutex_);
    return entries_.size();
}

void QuotaUsageTable::sweep(std::uint64_t now_ms) {
    for (int step = 0; step < 4 && !entries_.empty(); ++step) {
        if (next_swept_ == entries_.end()) next_swept_ = entries_.begin();
        const std::shared_ptr<QuotaUsage>& usage = next_swept_->second;
        const bool is_idle = usage.use_count() == 1 && !has_debt(*usage, now_ms);
        next_swept_ = is_idle ? entries_.erase(next_swept_) : std::next(next_swept_);
    }
}

void RequestMeter::Timer::start(const std::shared_ptr<RequestMeter>& meter) {
    if (meter->clock_ == nullptr || std::exchange(is_timing_request, true)) return;
    meter_ = meter;
    start_ns_ = meter->clock_->monotonic_ns();
}

void RequestMeter::Timer::stop() {
    meter_->time_ns_ += meter_->clock_->monotonic_ns() - start_ns_;
    is_timing_request = false;
}

bool RequestMeter::admit_mutations(std::uint64_t partitions, bool may_reject,
                                   std::uint64_t now_ms) {
    if (mutations_ == nullptr) return true;
    const std::scoped_lock lock(mutations_->mutex);
    QuotaDebt& debt = mutations_->debts[kMutationDebt];
    const bool rejects =
        may_reject && debt.rate == mutation_rate_ && debt.wait_ms(now_ms, kMutationBurstMs) > 0;
    if (!rejects) debt.add(static_cast<double>(partitions), mutation_rate_, now_ms);
    if (rejects || !may_reject)
        throttled_until_ms_ = now_ms + debt.wait_ms(now_ms, kMutationBurstMs);
    return !rejects;
}

void RequestMeter::refund_mutations(std::uint64_t partitions, std::uint64_t now_ms) {
    if (mutations_ == nullptr) return;
    const std::scoped_lock lock(mutations_->mutex);
    QuotaDebt& debt = mutations_->debts[kMutationDebt];
    if (debt.rate != mutation_rate_) return;
    debt.add(-static_cast<double>(partitions), mutation_rate_, now_ms);
    throttled_until_ms_ =
        std::min(throttled_until_ms_.load(), now_ms + debt.wait_ms(now_ms, kMutationBurstMs));
}

std::uint64_t RequestMeter::throttle_ms(std::uint64_t now_ms) const {
    const std::uint64_t until_ms = throttled_until_ms_;
    return until_ms - std::min(until_ms, now_ms);
}

}  // namespace walrus::node
