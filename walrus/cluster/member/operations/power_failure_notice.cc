#include "walrus/cluster/member/operations/power_failure_notice.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "walrus/base/log.h"
#include "walrus/cluster/member/operations/seal_preview.h"
#include "walrus/cluster/metadata/output_status.h"

namespace walrus::member {

void PowerFailureNotice::tick() {
    constexpr std::uint64_t kNoticeCheckMs = 10'000;
    constexpr std::uint64_t kNoticeRepeatMs = 300'000;
    const std::uint64_t now_ms = context_.now_ms();
    if (now_ms < next_check_ms_) return;
    next_check_ms_ = now_ms + kNoticeCheckMs;
    std::erase_if(logged_ms_,
                  [&](const auto& each) { return now_ms - each.second >= kNoticeRepeatMs; });
    std::map<std::vector<cluster::NodeId>, std::set<std::string>> partitions;
    for (const auto& [key, stuck] : context_.stuck_seals()) {
        const cluster::Topic* const topic = context_.state.topic(key.topic);
        if (topic != nullptr && stuck.follows_power_failure && !stuck.awaited.empty() &&
            !logged_ms_.contains(stuck.awaited))
            partitions[stuck.awaited].insert(cluster::public_partition_name(*topic));
    }
    for (const auto& [brokers, names] : partitions) {
        logged_ms_[brokers] = now_ms;
        log(LogLevel::kWarn,
            fmt::format("after a power failure, partition {} and {} others wait for the replicas "
                        "on broker {}, which may have more records; start each such broker, or "
                        "give up its records with `{}` for each partition",
                        *names.begin(), names.size() - 1, fmt::join(brokers, " and broker "),
                        unclean_seal_command(*names.begin(), brokers)));
    }
}

}  // namespace walrus::member
