#include "walrus/simulator/broker/checkers/expiry_checker.h"

#include <algorithm>
#include <utility>

namespace walrus::broker_sim {

ExpiryChecker::ExpiryChecker(SimContext& context, std::string name, std::string_view event,
                             Probe probe)
    : context_(context), name_(std::move(name)), event_(event), probe_(std::move(probe)) {}

void ExpiryChecker::on_stored(std::uint64_t until_ms) {
    context_.trace("{} is stored, and must be kept until {} ms", name_, until_ms);
    is_stored_ = true;
    kept_until_ms_ = std::max(kept_until_ms_, until_ms);
}

void ExpiryChecker::on_used(std::uint64_t until_ms) {
    if (check().value_or(false)) kept_until_ms_ = std::max(kept_until_ms_, until_ms);
}

void ExpiryChecker::on_released(std::uint64_t from_ms) {
    kept_until_ms_ = std::min(kept_until_ms_, from_ms);
}

std::optional<bool> ExpiryChecker::check() {
    const std::optional<bool> exists = probe_();
    if (exists.value_or(true) || !std::exchange(is_stored_, false)) return exists;
    context_.count(event_);
    context_.trace("{} has expired", name_);
    if (context_.now_ms() + kMaxClockSkewMs < kept_until_ms_)
        context_.fail("expired-early", "{} is gone, but had to be kept until {} ms", name_,
                      kept_until_ms_);
    return exists;
}

}  // namespace walrus::broker_sim
