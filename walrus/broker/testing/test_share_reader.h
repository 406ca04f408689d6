// ShareReader: a member of a share group in a World, which reads partition 0 of one topic.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "walrus/broker/share/share_groups.h"
#include "walrus/broker/testing/test_world.h"
#include "walrus/cluster/metadata/coordinator_logs.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::broker {

// Each method lets time pass until it has its result.
class ShareReader {
public:
    using Offsets = std::vector<std::int64_t>;

    ShareReader(World& world, std::string group, std::string topic)
        : world_(world), group_(std::move(group)), topic_(std::move(topic)) {}

    std::uint64_t connection = 1;  // The next requests arrive on it.

    // Sets the start offset, and creates the group if necessary.
    ErrorCode reset(std::int64_t start) {
        return await<ErrorCode>([&](auto done) {
            coordinator().reset_offsets(group_, {{{topic_, 0}, start}}, done);
        });
    }
    ErrorCode remove_group() {
        return await<ErrorCode>([&](auto done) { coordinator().remove(group_, done); });
    }
    // Returns the start offset that the controller reports, or -1.
    std::int64_t described_start() {
        ShareCoordinator& controller = world_[world_.controller()].share_groups()->coordinator();
        const auto offsets = await<Result<std::vector<ShareOffset>>>(
            [&](auto done) { controller.describe_offsets(group_, done); });
        return offsets && !offsets->empty() ? offsets->front().start : -1;
    }

    // Acquires up to `count` records in a new session with the partition's leader.
    Offsets acquire(std::int32_t count) {
        leader_ = world_.leader(topic_);
        session_epoch_ = protocol::kafka::kOpensShareSession;
        Offsets offsets;
        for (const protocol::kafka::AcquiredRecords& range : send(count, {}).acquired)
            for (std::int64_t at = range.first_offset; at <= range.last_offset; ++at)
                offsets.push_back(at);
        return offsets;
    }
    // Accepts one record of the last acquire().
    ErrorCode accept(std::int64_t offset) {
        return send(0, {{offset, offset, {protocol::kafka::AcknowledgeType::kAccept}}})
            .acknowledge_error;
    }

    // These two use the controller's metadata.
    const cluster::Topic* log() {
        return metadata().find_topic(
            cluster::coordinator_log_name(cluster::coordinator_log_number(group_)));
    }
    cluster::ShareState base_state() {
        const std::string name =
            cluster::share_state_note(group_, metadata().find_topic(topic_)->id);
        return cluster::decode_share_state(metadata().note(name).text).value();
    }

private:
    template <class Reply, class Request>
    Reply await(const Request& request) {
        std::optional<Reply> reply;
        request([&reply](const Reply& given) { reply.emplace(given); });
        const bool has_ended = world_.run_until([&] { return reply.has_value(); });
        WALRUS_ASSERT(has_ended);
        return *std::move(reply);
    }
    const cluster::ClusterState& metadata() { return world_.member(world_.controller()).state(); }
    ShareCoordinator& coordinator() {
        return world_[world_.coordinator(group_)].share_groups()->coordinator();
    }

    SharePartitionResult send(std::int32_t records,
                              std::vector<protocol::kafka::AcknowledgementBatch> acknowledged) {
        const TopicUuid uuid = world_[leader_].topic_uuid(topic_);
        const ShareRequest request{
            .fetch = {.group_id = group_,
                      .member_id = "member",
                      .session_epoch = session_epoch_++,
                      .max_wait_ms = records > 0 ? 5'000 : 0,
                      .min_bytes = 1,
                      .max_bytes = 1 << 20,
                      .max_records = records,
                      .acquire_mode = protocol::kafka::ShareAcquireMode::kRecordLimit,
                      .topics = {{uuid, {{0, std::move(acknowledged)}}}}},
            .is_fetch = records > 0,
            .connection = connection};
        auto result = await<ShareResult>(
            [&](auto done) { world_[leader_].share_groups()->sessions().execute(request, done); });
        WALRUS_ASSERT(result.error == ErrorCode::kNone);
        return result.partitions[{uuid, 0}];
    }

    World& world_;
    const std::string group_;
    const std::string topic_;
    cluster::NodeId leader_ = cluster::kNobody;
    std::int32_t session_epoch_ = 0;
};

}  // namespace walrus::broker
