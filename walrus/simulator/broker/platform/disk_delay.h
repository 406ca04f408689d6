// DiskDelay: makes the disks of one simulated host slow, or lets them hang.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "walrus/simulator/broker/sim_context.h"

namespace walrus::broker_sim {

class DiskDelay {
public:
    static constexpr std::uint64_t kHangsMs = ~std::uint64_t{0};

    explicit DiskDelay(const SimContext& context) : context_(context) {}

    // Delays each flush in the directories whose paths start with `prefix`.  0 ends the delay.
    void set(std::uint64_t latency_ms, std::string prefix = {}) {
        latency_ms_ = latency_ms;
        prefix_ = std::move(prefix);
        flush_began_ms_.clear();
    }
    bool all_disks_hang() const { return latency_ms_ == kHangsMs && prefix_.empty(); }
    // Background jobs do not name their directory, so they wait only if all disks are slow.
    std::uint64_t job_delay_ms() const {
        return prefix_.empty() && latency_ms_ != kHangsMs ? latency_ms_ : 0;
    }

    // Returns true once the latency has passed since the store first asked for this flush.
    bool may_flush(const std::string& directory) {
        if (latency_ms_ == 0 || !directory.starts_with(prefix_)) return true;
        const auto flush = flush_began_ms_.try_emplace(directory, context_.now_ms()).first;
        if (context_.now_ms() - flush->second < latency_ms_) return false;
        flush_began_ms_.erase(flush);
        return true;
    }

private:
    const SimContext& context_;
    std::uint64_t latency_ms_ = 0;
    std::string prefix_;
    std::map<std::string, std::uint64_t> flush_began_ms_;
};

}  // namespace walrus::broker_sim
