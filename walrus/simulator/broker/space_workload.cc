#include "walrus/simulator/broker/space_workload.h"

#include <algorithm>

#include "walrus/simulator/broker/partition_writer.h"

namespace walrus::broker_sim {
namespace {

constexpr const char* kBulkTopic = "bulk";
constexpr std::int32_t kBulkPartitions = 4;
constexpr std::uint64_t kDiskBytes = 12 << 20;
// The default reserve of two WAL files lasts for only 128 flushes here, so the disk can be
// exhausted. This reserve outlasts the run.
constexpr std::uint64_t kReserveBytes = 3 << 20;
// Background copies must leave this much of a disk to producers.
constexpr std::uint64_t kProducersBytes = kReserveBytes;
constexpr std::uint64_t kCopiesInFlightBytes = 300 << 10;  // Each shard has its own.

}  // namespace

void SpaceWorkload::configure(BrokerSettings& settings, SimContext& context) {
    settings.machine.disk_bytes = kDiskBytes;
    if (context.one_in(2)) settings.config.disk_reserve_bytes = kReserveBytes;
}

SpaceWorkload::SpaceWorkload(BrokerCluster& cluster)
    : cluster_(cluster), context_(cluster.context()) {
    cluster.create_topic({kBulkTopic, kBulkPartitions, 0, {{"walrus.segment.records", "16"}}});
    for (std::int32_t index = 0; index < kBulkPartitions; ++index) {
        leaders_.emplace_back(cluster, broker::TopicPartition{kBulkTopic, index});
        write(index);
    }
    const bool has_large_reserve = cluster.settings().config.disk_reserve_bytes != 0;
    const std::uint64_t nearly_full_percent = has_large_reserve ? 62 : 80;
    if (!context_.run_until([&] { return used_percent() >= nearly_full_percent; }, 60'000))
        context_.fail("setup", "the disks take no more than {} %", used_percent());
    is_writing_ = overfills_;
    if (has_large_reserve) watch_disks();
}

std::uint64_t SpaceWorkload::used_percent() {
    std::uint64_t bytes = 0;
    for (BrokerHost* const host : cluster_.members())
        bytes = std::max(bytes, host->disk().used_bytes());
    return 100 * bytes / kDiskBytes;
}

void SpaceWorkload::write(std::int32_t partition) {
    if (!is_writing_) return;
    const std::string batch = encode_batch({{.key = std::string(12'000, 'k')}}, context_.wall_ms());
    ClientConnection& leader = leaders_[static_cast<std::size_t>(partition)];
    leader.send(produce_request(cluster_, {kBulkTopic, partition}, batch), {4},
                [this, &leader, partition](ErrorCode error, const auto&) {
                    if (error == ErrorCode::kKafkaStorageError)
                        context_.count("writes rejected by a full disk");
                    context_.after_ms(leader.should_retry(error) ? 300 : 10,
                                      [this, partition] { write(partition); });
                });
}

void SpaceWorkload::watch_disks() {
    if (is_deleted_) return;
    for (BrokerHost* const host : cluster_.members()) {
        if (!host->is_running()) continue;
        const std::uint64_t copied = host->member().repair_stats().received.bytes;
        const std::uint64_t free_bytes = host->platform().disk_space("").free_bytes;
        Copies& before = copies_[host->id()];
        if (before.incarnation != host->incarnation() || free_bytes > kProducersBytes)
            before = {host->incarnation(), copied};
        if (copied > before.bytes + kCopiesInFlightBytes * cluster_.settings().config.loops)
            context_.fail(
                "disk-filled",
                "repair has copied {} bytes to a nearly full disk of broker {}, and {} are left",
                copied - before.bytes, host->id(), free_bytes);
    }
    context_.after_ms(10, [this] { watch_disks(); });
}

std::string SpaceWorkload::finish() {
    is_writing_ = false;
    if (is_deleted_) return used_percent() < 40 ? "" : "the space of the deleted topic is not free";
    if (!std::exchange(is_deleting_, true))
        any_broker_.send(wire::DeleteTopicsRequest{{kBulkTopic}, {{kBulkTopic}}, 5'000}, {},
                         [this](ErrorCode error, const auto&) {
                             is_deleting_ = false;
                             is_deleted_ = error == ErrorCode::kNone || is_unknown_topic(error);
                             any_broker_.disconnect();
                         });
    return "the space cannot be freed, because the topic cannot be deleted";
}

}  // namespace walrus::broker_sim
