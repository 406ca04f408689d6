// DescribeLogDirs and AlterReplicaLogDirs.
#include <algorithm>
#include <filesystem>
#include <memory>
#include <utility>

#include "walrus/node/kafka/requests.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

void add_partition(DescribedLogDir& directory, const std::string& topic,
                   LogDirPartition partition) {
    if (directory.topics.empty() || directory.topics.back().name != topic)
        directory.topics.push_back({.name = topic});
    directory.topics.back().partitions.push_back(partition);
}

// Adds the partitions of which this broker is a replica or stores a segment.  As in Kafka, one that
// is moving is listed twice.
void add_sizes(const broker::Broker& broker, broker::BrokerId self, const LogDirTopic& asked,
               std::vector<DescribedLogDir>& directories) {
    for (const std::int32_t index : asked.partitions) {
        const broker::PartitionView* const partition = broker.find(asked.name, index);
        if (partition == nullptr) continue;
        const broker::PartitionInfo info = partition->info();
        if (info.stored_bytes == 0 && std::ranges::count(info.replicas, self) == 0) continue;
        const broker::ReplicaDirectory where = broker.directory_of(asked.name, index);
        const auto size_bytes = static_cast<std::int64_t>(info.stored_bytes);
        if (where.current)
            add_partition(directories.at(*where.current), asked.name, {index, size_bytes});
        if (!where.future) continue;
        const auto remaining_bytes = static_cast<std::int64_t>(
            std::min(info.stored_bytes, where.remaining_bytes.value_or(info.stored_bytes)));
        const auto lag = static_cast<std::int64_t>(
            where.remaining_records.value_or(info.high_watermark - info.log_start_offset));
        add_partition(directories.at(*where.future), asked.name,
                      {index, size_bytes - remaining_bytes, lag, true});
    }
}

// Kafka also remembers the directory for a partition that is yet to be assigned to the broker, and
// its tools repeat the request until the partition is there.
ErrorCode move_error(const Status& status, bool is_replica) {
    if (status) return is_replica ? ErrorCode::kNone : ErrorCode::kReplicaNotAvailable;
    switch (status.error().code) {
        case Errc::kNotFound: return ErrorCode::kUnknownTopicOrPartition;
        case Errc::kBusy: return ErrorCode::kReplicaNotAvailable;
        case Errc::kUnsupported: return ErrorCode::kPolicyViolation;
        default: return ErrorCode::kKafkaStorageError;
    }
}

// It responds when the last of its moves has been reported.
struct PendingMoves {
    Call call;
    AlterReplicaLogDirsResponse response = {};
    std::size_t open = 1;

    void finish_one() {
        if (--open == 0) call.answer(response);
    }
};

void start_move(broker::Broker& broker, const broker::TopicPartition& place,
                std::uint32_t directory, bool is_replica,
                const std::shared_ptr<PendingMoves>& pending) {
    const std::size_t topic = pending->response.topics.size() - 1;
    const std::size_t index = pending->response.topics.back().partitions.size() - 1;
    ++pending->open;
    broker.move_to_directory(place, directory, [=](const Status& status) {
        pending->response.topics[topic].partitions[index].error = move_error(status, is_replica);
        pending->finish_one();
    });
}

}  // namespace

void handle(const Context& context, DescribeLogDirsRequest request, Call call) {
    if (!call.asker.may(Operation::kDescribe, Resource::kCluster))
        return call.answer(
            DescribeLogDirsResponse{.error = ErrorCode::kClusterAuthorizationFailed});
    DescribeLogDirsResponse response;
    const std::vector<std::uint32_t> offline = context.broker.offline_directories();
    for (const std::string& path : context.options.data_directories) {
        const bool is_offline = std::ranges::count(offline, response.directories.size()) > 0;
        DescribedLogDir& directory = response.directories.emplace_back();
        directory.path = path;
        if (is_offline) {
            directory.error = ErrorCode::kKafkaStorageError;
            continue;
        }
        const env::DiskSpace space = context.options.disk_space(path);
        if (space.size_bytes == 0) continue;
        directory.total_bytes = static_cast<std::int64_t>(space.size_bytes);
        directory.usable_bytes = static_cast<std::int64_t>(space.free_bytes);
    }
    if (!request.topics) request.topics = all_partitions(context.broker);
    const broker::BrokerId self = context.broker.cluster().self;
    for (const LogDirTopic& topic : *request.topics)
        add_sizes(context.broker, self, topic, response.directories);
    call.answer(response);
}

void handle(const Context& context, const AlterReplicaLogDirsRequest& request, Call call) {
    const bool may = call.asker.may(Operation::kAlter, Resource::kCluster);
    const broker::BrokerId self = context.broker.cluster().self;
    const std::vector<std::string>& paths = context.options.data_directories;
    const auto pending = std::make_shared<PendingMoves>(PendingMoves{std::move(call)});
    for (const WantedLogDir& wanted : request.directories) {
        const auto directory =
            static_cast<std::uint32_t>(std::ranges::find(paths, wanted.path) - paths.begin());
        for (const TopicPartitions& topic : wanted.topics) {
            pending->response.topics.push_back({topic.name});
            for (const std::int32_t index : topic.partitions) {
                pending->response.topics.back().partitions.push_back(
                    {index,
                     may ? ErrorCode::kLogDirNotFound : ErrorCode::kClusterAuthorizationFailed});
                if (!may || directory == paths.size()) continue;
                const broker::PartitionView* const found = context.broker.find(topic.name, index);
                const broker::PartitionInfo info = found ? found->info() : broker::PartitionInfo();
                start_move(context.broker, {topic.name, index}, directory,
                           info.stored_bytes > 0 || std::ranges::count(info.replicas, self) > 0,
                           pending);
            }
        }
    }
    pending->finish_one();
}

}  // namespace walrus::node::kafka
