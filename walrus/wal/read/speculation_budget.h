// SpeculationBudget: limits the time for caching written chunks that no reader has needed yet.
//
// Unlimited copying cost producers 13% of their throughput on two cores.  So copies get 2% of the
// time.  If they fall behind a rate above 100 MB/s, they stop, because scattered chunks help
// little.
#pragma once

#include <algorithm>
#include <cstdint>

namespace walrus::wal {

class SpeculationBudget {
public:
    bool allows_copy(std::uint64_t now_ns) const { return paid_off_ns_ <= now_ns + kCreditNs; }
    void note_copy(std::uint64_t began_ns, std::uint64_t spent_ns) {
        paid_off_ns_ = std::max(paid_off_ns_, began_ns) + spent_ns * kTimeDivisor;
    }
    // Notes a chunk that the budget did not allow, which postpones the next copy.
    void note_skip(std::uint64_t now_ns) {
        if (paid_off_ns_ < now_ns + kMaxPenaltyNs) paid_off_ns_ += kSkipPenaltyNs;
    }

private:
    static constexpr std::uint64_t kTimeDivisor = 50;
    // Copies can use their share of this much time in advance.
    static constexpr std::uint64_t kCreditNs = 100'000'000;
    static constexpr std::uint64_t kSkipPenaltyNs = 20'000'000;
    static constexpr std::uint64_t kMaxPenaltyNs = 1'000'000'000;

    std::uint64_t paid_off_ns_ = 0;  // The time at which all earlier copies have been earned.
};

}  // namespace walrus::wal
