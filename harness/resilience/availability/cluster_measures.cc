#include "harness/resilience/availability/cluster_measures.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "harness/driver/settings.h"
#include "harness/scenario/resilience.h"

namespace walrus::harness {
namespace {

// The nodes whose links are capped, and the time over which their use is measured.
struct CappedLinks {
    std::vector<std::uint32_t> nodes = {};
    TimeSpan time = {0, UINT64_MAX};
};

// Returns the first cap of the run.  Its time is limited to the first burst, if there is one.
CappedLinks find_capped_links(const History& history) {
    CappedLinks capped;
    for (const FaultRecord& fault : history.faults) {
        const auto node = node_index(fault.node);
        if (fault.kind != fault_name(FaultKind::kThrottleLink) || !node || fault.witnessed_ns == 0)
            continue;
        if (fault.begun_ns >= capped.time.end_ns) break;
        capped.nodes.push_back(*node);
        capped.time = capped.time.overlap({fault.witnessed_ns, fault.healing_ns});
    }
    const auto burst =
        std::ranges::find(history.faults, fault_name(FaultKind::kLoadBurst), &FaultRecord::kind);
    if (burst != history.faults.end()) {
        capped.time = capped.time.overlap({burst->witnessed_ns, burst->healing_ns});
    }
    // Queues fill at first, so the links carry records that are not acknowledged yet.
    capped.time.begin_ns += capped.time.length_ns() / 4;
    return capped;
}

class ClusterMeasures {
public:
    ClusterMeasures(const History& history, const LeaderTimeline& leaders,
                    const AvailabilityLimits& limits, TimeSpan window)
        : history_(history), leaders_(leaders), limits_(limits), window_(window) {}

    AvailabilityValue leader_changes() const {
        if (!leaders_.covers(window_)) return {.detail = "the system did not report its leaders"};
        return highest_growth([](const LeaderTimeline::State& state) { return state.changes; });
    }

    AvailabilityValue new_segments() const {
        if (!leaders_.covers(window_) || !history_.leaders.front().view.has_segments) {
            return {.detail = "the system did not report segments"};
        }
        return highest_growth([](const LeaderTimeline::State& state) {
            return static_cast<std::uint64_t>(state.known.version);
        });
    }

    AvailabilityValue elections() const {
        std::uint64_t highest = 0;
        std::optional<std::uint64_t> before;
        bool is_known_after = false;
        for (const LeaderSample& sample : history_.leaders) {
            if (!sample.view.controller_epoch) continue;
            highest = std::max(highest, *sample.view.controller_epoch);
            if (sample.at_ns <= window_.begin_ns) before = highest;
            if (sample.at_ns >= window_.end_ns) is_known_after = true;
        }
        if (!before || !is_known_after)
            return {.detail = "the system did not report a controller epoch"};
        return {.value = static_cast<double>(highest - *before)};
    }

    AvailabilityValue replication_bytes() const {
        const TrafficSample* first = traffic_at(window_.begin_ns);
        if (first == nullptr || history_.traffic.back().at_ns < window_.end_ns) {
            return {.detail = "the traffic between nodes was not counted"};
        }
        const std::uint64_t sent = history_.traffic.back().total_bytes() - first->total_bytes();
        if (sent == 0) return {.detail = "no traffic between nodes passed the harness's network"};
        return {.value = static_cast<double>(sent)};
    }

    AvailabilityValue replication_share() const {
        AvailabilityValue sent = replication_bytes();
        if (!sent.value) return sent;
        if (bytes_per_record() == 0) return {.detail = kUnknownSize};
        const std::uint64_t needed =
            needed_bytes({traffic_at(window_.begin_ns)->at_ns, UINT64_MAX}, std::nullopt);
        if (needed == 0) return {.detail = "no record was acknowledged"};
        return {.value = 100 * *sent.value / static_cast<double>(needed),
                .detail = fmt::format("the records needed {}", format_bytes(needed))};
    }

    AvailabilityValue link_use() const {
        constexpr double kMinSeconds = 2;
        const CappedLinks capped = find_capped_links(history_);
        if (capped.nodes.empty() || limits_.link_bytes_per_s == 0)
            return {.detail = "no link was capped"};
        if (bytes_per_record() == 0) return {.detail = kUnknownSize};
        const TrafficSample* first = traffic_at(capped.time.begin_ns);
        const TrafficSample* last = traffic_at(capped.time.end_ns);
        const TimeSpan time =
            first == nullptr || last == nullptr ? TimeSpan{} : TimeSpan{first->at_ns, last->at_ns};
        const double seconds = static_cast<double>(time.length_ns()) / 1e9;
        if (seconds < kMinSeconds)
            return {.detail = "the capped links were not under load for long enough"};
        std::uint64_t useful = 0;
        for (const std::uint32_t node : capped.nodes) {
            if (node >= last->sent_bytes.size() ||
                offered_bytes_per_s(node) < limits_.link_bytes_per_s) {
                return {.detail = fmt::format("the load does not fill the link of n{}", node + 1)};
            }
            // A majority can acknowledge records that were not sent to every follower yet.
            useful += std::min(needed_bytes(time, node),
                               last->sent_bytes[node] - first->sent_bytes[node]);
        }
        const auto capacity = static_cast<double>(limits_.link_bytes_per_s * capped.nodes.size());
        return {.value = 100 * static_cast<double>(useful) / (capacity * seconds),
                .detail = fmt::format("over {}", format_duration(time.length_ns()))};
    }

private:
    static constexpr const char* kUnknownSize =
        "the replication factor or the size of the records is not known";

    // Returns the highest growth of a counter among the partitions.
    AvailabilityValue highest_growth(std::uint64_t (*counter)(const LeaderTimeline::State&)) const {
        std::uint64_t highest = 0;
        std::uint64_t total = 0;
        for (std::uint32_t partition = 0; partition < history_.header.topics; ++partition) {
            const std::uint64_t growth = counter(leaders_.at(partition, UINT64_MAX)) -
                                         counter(leaders_.at(partition, window_.begin_ns));
            highest = std::max(highest, growth);
            total += growth;
        }
        return {
            .value = static_cast<double>(highest),
            .detail = total == 0 ? "" : fmt::format("{} in all partitions", format_count(total))};
    }

    // Returns the last sample up to `at_ns`, or null.
    const TrafficSample* traffic_at(std::uint64_t at_ns) const {
        const auto later =
            std::ranges::upper_bound(history_.traffic, at_ns, {}, &TrafficSample::at_ns);
        return later == history_.traffic.begin() ? nullptr : &*std::prev(later);
    }

    // Returns the bytes that bring one record to all followers, or 0 if that is not known.
    std::uint64_t bytes_per_record() const {
        if (history_.leaders.empty()) return 0;
        return limits_.record_bytes * (std::max(history_.leaders.front().view.replication, 1U) - 1);
    }

    // Returns the replication bytes of the records that were acknowledged in `time`, by one leader
    // or by all.
    std::uint64_t needed_bytes(TimeSpan time, std::optional<std::uint32_t> leader) const {
        std::uint64_t records = 0;
        for (const AppendOp& append : history_.appends) {
            if (append.outcome != Outcome::kAcknowledged || !time.contains(append.done_ns))
                continue;
            if (!leader || leaders_.leader_at(append.topic, append.done_ns) == leader)
                records += append.records;
        }
        return records * bytes_per_record();
    }

    // Returns the replication traffic that the load asks of the node, with its initial partitions.
    std::uint64_t offered_bytes_per_s(std::uint32_t node) const {
        std::uint64_t led = 0;
        for (std::uint32_t partition = 0; partition < history_.header.topics; ++partition) {
            if (leaders_.leader_at(partition, window_.begin_ns) == node) ++led;
        }
        return limits_.offered_per_s * bytes_per_record() * led /
               std::max(history_.header.topics, 1U);
    }

    const History& history_;
    const LeaderTimeline& leaders_;
    const AvailabilityLimits& limits_;
    const TimeSpan window_;
};

}  // namespace

AvailabilityValues measure_cluster(const History& history, const LeaderTimeline& leaders,
                                   const AvailabilityLimits& limits, TimeSpan window) {
    const ClusterMeasures measures(history, leaders, limits, window);
    return {{AvailabilityMeasure::kLeaderChanges, measures.leader_changes()},
            {AvailabilityMeasure::kElections, measures.elections()},
            {AvailabilityMeasure::kNewSegments, measures.new_segments()},
            {AvailabilityMeasure::kReplicationBytes, measures.replication_bytes()},
            {AvailabilityMeasure::kReplicationShare, measures.replication_share()},
            {AvailabilityMeasure::kLinkUse, measures.link_use()}};
}

}  // namespace walrus::harness
