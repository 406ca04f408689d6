#include "walrus/simulator/broker/checkers/topic_model.h"

#include <algorithm>

#include "walrus/simulator/broker/sim_context.h"

namespace walrus::broker_sim {
namespace {

// Returns true if a request that meets the condition may have taken effect from `from_ms` on.
template <class Condition>
bool may_have_happened(const TopicModel& model, std::uint64_t from_ms, const Condition& condition) {
    return std::ranges::any_of(model.requests, [&](const TopicRequest& each) {
        return each.outcome != TopicRequest::Outcome::kRefused && each.ended_ms >= from_ms &&
               condition(each);
    });
}

bool deletes_record(const TopicRequest& request, const AcknowledgedRecord& record) {
    if (request.kind == TopicRequest::Kind::kDelete)
        return request.id.value_or(record.topic) == record.topic;
    return request.kind == TopicRequest::Kind::kPurge && request.partition == record.partition &&
           request.offset > record.offset;
}

}  // namespace

TopicModel TopicModel::as_of(std::uint64_t earliest_ms, std::uint64_t latest_ms) const {
    using enum TopicRequest::Outcome;
    TopicModel past = *this;
    std::erase_if(past.requests,
                  [&](const TopicRequest& each) { return each.sent_ms > latest_ms; });
    for (TopicRequest& each : past.requests)
        if (each.outcome == kAccepted && each.ended_ms >= earliest_ms) each.outcome = kUnknown;
    return past;
}

bool TopicModel::may_be_gone(const AcknowledgedRecord& record, std::uint64_t now_ms) const {
    std::uint64_t created_ms = 0;
    for (const TopicRequest& each : requests)
        if (each.kind == TopicRequest::Kind::kCreate && each.id == record.topic)
            created_ms = each.sent_ms;
    return may_have_happened(*this, created_ms, [&](const TopicRequest& request) {
        if (request.retention_ms == 0) return deletes_record(request, record);
        const std::uint64_t expiry_ms = record.sent_ms + request.retention_ms - kMaxClockSkewMs;
        const auto replaces_it_in_time = [&](const TopicRequest& later) {
            return later.outcome == TopicRequest::Outcome::kAccepted && later.retention_ms != 0 &&
                   later.sent_ms > request.ended_ms && later.ended_ms < expiry_ms;
        };
        return expiry_ms <= now_ms && std::ranges::none_of(requests, replaces_it_in_time);
    });
}

bool TopicModel::must_be_gone(const AcknowledgedRecord& record) const {
    return std::ranges::any_of(requests, [&](const TopicRequest& each) {
        return each.outcome == TopicRequest::Outcome::kAccepted &&
               each.sent_ms > record.acknowledged_ms && deletes_record(each, record);
    });
}

bool TopicModel::explains_partitions(std::uint32_t partitions) const {
    return may_have_happened(*this, 0,
                             [&](const auto& each) { return each.partitions == partitions; });
}

bool TopicModel::explains_retention(std::uint64_t retention_ms) const {
    return may_have_happened(*this, 0,
                             [&](const auto& each) { return each.retention_ms == retention_ms; });
}

bool TopicModel::explains_commit(std::int32_t partition, std::int64_t offset) const {
    const auto is_commit = [&](const TopicRequest& each) {
        return each.kind == TopicRequest::Kind::kCommit && each.partition == partition;
    };
    std::optional<std::uint64_t> last_sent_ms;
    for (const TopicRequest& each : requests)
        if (is_commit(each) && each.outcome == TopicRequest::Outcome::kAccepted)
            last_sent_ms = each.sent_ms;
    if (offset == 0) return !last_sent_ms;
    return may_have_happened(*this, last_sent_ms.value_or(0), [&](const TopicRequest& each) {
        return is_commit(each) && each.offset == offset;
    });
}

const TopicRequest* TopicModel::find_lost_request(std::uint32_t partitions,
                                                  std::uint64_t retention_ms) const {
    using enum TopicRequest::Kind;
    for (const TopicRequest& request : requests) {
        if (request.outcome != TopicRequest::Outcome::kAccepted || request.kind == kPurge ||
            request.kind == kCommit)
            continue;
        const auto since = [&](const auto& condition) {
            return may_have_happened(*this, request.sent_ms, condition);
        };
        if (!since([](const auto& each) { return each.kind == kDelete; }) &&
            partitions < std::max(request.partitions, 1U))
            return &request;
        if (partitions == 0) continue;
        if (request.kind == kDelete &&
            !since([](const auto& each) { return each.kind == kCreate; }))
            return &request;
        if (request.kind != kGrow &&
            !since([&](const auto& each) { return each.retention_ms == retention_ms; }))
            return &request;
    }
    return nullptr;
}

}  // namespace walrus::broker_sim
