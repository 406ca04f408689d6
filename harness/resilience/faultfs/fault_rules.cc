#include "harness/resilience/faultfs/fault_rules.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/resilience/faultfs/undo_log.h"

namespace walrus::harness {

std::string_view disk_op_name(DiskOp op) {
    switch (op) {
        case DiskOp::kRead: return "read";
        case DiskOp::kWrite: return "write";
        case DiskOp::kSync: return "sync";
    }
    return "unknown";
}

void FaultRules::add(FaultRule rule) {
    const std::lock_guard lock(mutex_);
    rules_.push_back(std::move(rule));
}

void FaultRules::clear(const std::string& below) {
    const std::lock_guard lock(mutex_);
    std::erase_if(rules_, [&](const FaultRule& rule) { return is_below(rule.below, below); });
}

FaultEffect FaultRules::effect_on(DiskOp op, const std::string& path, bool can_fail) {
    const std::lock_guard lock(mutex_);
    FaultEffect effect;
    for (FaultRule& rule : rules_) {
        if (rule.op != op || rule.times == 0 || !is_below(path, rule.below)) continue;
        if (rule.error != 0 && !can_fail) continue;
        --rule.times;
        ++hits_;
        last_hit_ = fmt::format("{} of {}", disk_op_name(op), path);
        effect.delay_ms = std::max(effect.delay_ms, rule.delay_ms);
        if (rule.error != 0) effect.error = rule.error;
        effect.flips = effect.flips || rule.flips;
    }
    return effect;
}

std::uint64_t FaultRules::hits() const {
    const std::lock_guard lock(mutex_);
    return hits_;
}

std::string FaultRules::last_hit() const {
    const std::lock_guard lock(mutex_);
    return last_hit_;
}

}  // namespace walrus::harness
