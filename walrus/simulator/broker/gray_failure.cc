#include "walrus/simulator/broker/gray_failure.h"

#include <algorithm>
#include <array>
#include <vector>

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kGrayFailureMs = 8'000;
constexpr std::uint64_t kFailoverGapMs = 5'000;
// The limit for a partition that has only a follower on the failing disk.
constexpr std::uint64_t kFollowerGapMs = 1'000;
constexpr std::uint64_t kNewSegmentsPerPartition = 2;
// Heartbeats and headers take much more of a simulated link than of a real one, which is faster.
constexpr std::uint64_t kUsefulLinkPercent = 60;

class GrayFailureRun {
public:
    GrayFailureRun(BrokerCluster& cluster, ProgressWorkload& workload)
        : cluster_(cluster),
          context_(cluster.context()),
          workload_(workload),
          controller_(cluster.host(1).member().controller()),
          target_(context_.one_in(3) ? controller_ : cluster.random_host().id()),
          observer_(cluster.host(target_ % cluster.size() + 1)),
          term_(observer_.member().metadata_facts().term),
          before_(open_segments()),
          write_gaps_ms_(before_.size(), kFailoverGapMs) {}

    void delay_one_disk(std::uint64_t latency_ms) {
        constexpr std::array<const char*, 4> kDisks = {"", "", "data", "second-disk"};
        const char* const disk = kDisks.at(context_.between(0, kDisks.size() - 1));
        context_.trace("FAULT: disk '{}' of broker {} takes {} ms", disk, target_, latency_ms);
        cluster_.host(target_).disk_delay().set(latency_ms, disk);
        for (std::size_t i = 0; i < before_.size(); ++i)
            if (target_ != controller_ && before_[i].leader.node != target_)
                write_gaps_ms_[i] = kFollowerGapMs;
        watch(kNewSegmentsPerPartition);
    }

    void delay_all_disks() {
        const std::uint64_t latency_ms = context_.between(100, 1'500);
        context_.trace("FAULT: all disks take {} ms", latency_ms);
        for (NodeId id = 1; id <= cluster_.size(); ++id)
            cluster_.host(id).disk_delay().set(latency_ms);
        watch(kNewSegmentsPerPartition);
        check_roles_stayed();
    }

    void block_one_direction() {
        const bool is_inbound = context_.one_in(2);
        const bool blocks_all = context_.one_in(2);
        const NodeId one =
            (target_ + context_.between(0, cluster_.size() - 2)) % cluster_.size() + 1;
        for (NodeId other = 1; other <= cluster_.size(); ++other) {
            if (other == target_ || (!blocks_all && other != one)) continue;
            const NodeId from = is_inbound ? other : target_;
            const NodeId to = is_inbound ? target_ : other;
            context_.trace("FAULT: broker {} cannot reach broker {}", from, to);
            cluster_.network().links().cut(from, to);
        }
        watch(2 * kNewSegmentsPerPartition);
    }

    void overload_links() {
        const std::uint64_t rate = context_.between(96 << 10, 160 << 10);
        context_.trace("FAULT: each link carries {} bytes per second", rate);
        for (NodeId id = 1; id <= cluster_.size(); ++id)
            cluster_.network().uplink(id).set_rate(rate);
        workload_.overload(context_.between(6'000, 12'000));
        watch(0);
        check_roles_stayed();
        constexpr std::uint64_t kFollowers = 2;
        const std::uint64_t capacity_bytes = cluster_.size() * rate * kGrayFailureMs / 1'000;
        const std::uint64_t percent =
            100 * kFollowers * workload_.acknowledged_bytes() / capacity_bytes;
        if (percent < kUsefulLinkPercent)
            context_.fail("collapse", "only {} % of the full links carried new records", percent);
    }

    void end() {
        workload_.overload(0);
        cluster_.network().links().heal();
        for (NodeId id = 1; id <= cluster_.size(); ++id) {
            cluster_.network().uplink(id).set_rate(0);
            cluster_.host(id).disk_delay().set(0);
        }
    }

private:
    // Partition ids rise with the partitions' indexes.
    std::vector<cluster::Segment> open_segments() const {
        std::vector<cluster::Segment> segments;
        for (const auto& [id, partition] : observer_.member().state().data().topics)
            segments.push_back(partition.last());
        return segments;
    }

    // Lets the failure last, and checks the clients' progress all the time.
    void watch(std::uint64_t max_new_segments) {
        const auto check = [this] {
            for (std::size_t i = 0; i < workload_.partitions(); ++i)
                workload_.check_writes(i, write_gaps_ms_.at(i));
            workload_.check_reads_and_commits(kFailoverGapMs);
            return false;
        };
        context_.run_until(check, kGrayFailureMs);
        const std::vector<cluster::Segment> after = open_segments();
        for (std::size_t i = 0; i < after.size(); ++i)
            if (after[i].number - before_[i].number > max_new_segments)
                context_.fail("churn", "partition {} has gained {} segments", i,
                              after[i].number - before_[i].number);
    }

    void check_roles_stayed() {
        if (observer_.member().metadata_facts().term != term_)
            context_.fail("churn", "a controller election took place, although no broker is sick");
        if (!std::ranges::equal(before_, open_segments(), {}, &cluster::Segment::leader,
                                &cluster::Segment::leader))
            context_.fail("churn", "a leader has changed, although no broker is sick");
    }

    BrokerCluster& cluster_;
    SimContext& context_;
    ProgressWorkload& workload_;
    const NodeId controller_;
    const NodeId target_;
    BrokerHost& observer_;  // It is not the target, so its metadata is current.
    const std::uint64_t term_;
    const std::vector<cluster::Segment> before_;
    std::vector<std::uint64_t> write_gaps_ms_;
};

}  // namespace

void run_gray_failure(GrayFailure failure, BrokerCluster& cluster, ProgressWorkload& workload) {
    SimContext& context = cluster.context();
    if (!context.run_until([&] { return workload.has_started(); }, kFailoverGapMs))
        return context.fail("setup", "the clients made no progress before the failure");
    context.count(kGrayFailureNames.at(static_cast<std::size_t>(failure)));
    GrayFailureRun run(cluster, workload);
    switch (failure) {
        case GrayFailure::kHungDisk: run.delay_one_disk(DiskDelay::kHangsMs); break;
        case GrayFailure::kSlowDisk: run.delay_one_disk(context.between(100, 2'000)); break;
        case GrayFailure::kAllDisksSlow: run.delay_all_disks(); break;
        case GrayFailure::kOneWayBlock: run.block_one_direction(); break;
        case GrayFailure::kFullLinks: run.overload_links(); break;
    }
    run.end();
}

}  // namespace walrus::broker_sim
