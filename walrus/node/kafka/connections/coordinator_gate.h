// Decides which requests wait for their coordinator before they are executed.
//
// A coordinator log is created when it is first needed, and is loaded after each change of its
// leader.  Its leader's metadata can also be behind the controller's.  Clients of a healthy cluster
// shall notice none of that.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <type_traits>

#include "walrus/broker/groups/logs/group_router.h"
#include "walrus/node/kafka/requests.h"
#include "walrus/protocol/kafka/standby_messages.h"

namespace walrus::node::kafka {

// These go to the coordinator of their transactional id, which is found like that of a group.
constexpr bool is_for_transaction_coordinator(wire::ApiKey key) {
    using enum wire::ApiKey;
    return key == kInitProducerId || key == kAddPartitionsToTxn || key == kAddOffsetsToTxn ||
           key == kEndTxn || key == kDescribeTransactions;
}

constexpr bool needs_group_coordinator(wire::ApiKey key) {
    using enum wire::ApiKey;
    switch (key) {
        case kFindCoordinator:
        case kJoinGroup:
        case kSyncGroup:
        case kHeartbeat:
        case kLeaveGroup:
        case kOffsetCommit:
        case kOffsetFetch:
        case kOffsetDelete:
        case kTxnOffsetCommit:
        case kDescribeGroups:
        case kDeleteGroups:
        case kConsumerGroupHeartbeat:
        case kConsumerGroupDescribe:
        case kShareGroupHeartbeat:
        case kShareGroupDescribe:
        case kDescribeShareGroupOffsets:
        case kAlterShareGroupOffsets:
        case kDeleteShareGroupOffsets: return true;
        default: return is_for_transaction_coordinator(key);
    }
}

// Calls `visit` with each transactional id of such a request.
void visit_transactional_ids(const auto& request, const auto& visit) {
    if constexpr (requires { request.transactions; }) {
        visit(request.transaction.transactional_id);
        for (const auto& each : request.transactions) visit(each.transactional_id);
    } else if constexpr (requires { request.transactional_ids; }) {
        for (const std::string& each : request.transactional_ids) visit(each);
    } else if constexpr (requires { request.transactional_id.has_value(); }) {
        if (request.transactional_id) visit(*request.transactional_id);
    } else {
        visit(request.transactional_id);
    }
}

// Calls `visit` with each id whose coordinator the request needs.  Fields of other versions give an
// empty id.
template <class Request>
void visit_groups(const Request& request, const auto& visit) {
    if constexpr (is_for_transaction_coordinator(Request::kKey))
        return visit_transactional_ids(request, visit);
    const auto visit_all = [&](const auto& groups) {
        for (const auto& each : groups) {
            if constexpr (requires { each.group_id; })
                visit(each.group_id);
            else
                visit(each);
        }
    };
    if constexpr (requires { request.key_type; }) {
        if (request.key_type != 0 && request.key_type != 1) return;
        visit(request.key);
        visit_all(request.keys);
    }
    if constexpr (requires { request.group_id; }) visit(request.group_id);
    if constexpr (requires { request.group_ids; }) visit_all(request.group_ids);
    if constexpr (requires { request.groups; }) visit_all(request.groups);
}

// Returns true if this broker does not know one of the partitions of these topics.
bool has_unknown_partition(const broker::Broker& broker, const auto& topics) {
    return std::ranges::any_of(topics, [&](const auto& topic) {
        const std::string* name = &topic.name;
        if constexpr (requires { topic.id; })
            if (name->empty()) name = broker.topic_name(topic.id);
        std::int32_t last = 0;
        for (const auto& partition : topic.partitions) {
            if constexpr (requires { partition.index; })
                last = std::max(last, partition.index);
            else
                last = std::max(last, partition);
        }
        return name == nullptr || broker.find(*name, last) == nullptr;
    });
}

// Returns true if the request is a commit of a standby's service, which a promotion may have
// fenced.
inline bool is_standby_commit(const wire::RequestFrame& frame) {
    return frame.key() == wire::ApiKey::kOffsetCommit && frame.client_id &&
           frame.client_id->starts_with(protocol::kafka::kStandbyWriterPrefix);
}

// Returns what the request must wait for, or nothing if it can be executed now.
template <class Request>
std::optional<broker::GroupRouter::Needs> coordinator_needs(broker::Broker& broker,
                                                            const wire::RequestFrame& frame,
                                                            const Request& request) {
    const broker::GroupRouter& router = broker.group_router();
    broker::GroupRouter::Needs needs{.is_any_broker_enough =
                                         Request::kKey == wire::ApiKey::kFindCoordinator};
    if constexpr (Request::kKey == wire::ApiKey::kOffsetCommit ||
                  Request::kKey == wire::ApiKey::kTxnOffsetCommit)
        needs.needs_current_metadata =
            router.has_logs() &&
            (is_standby_commit(frame) || has_unknown_partition(broker, request.topics));
    if constexpr (Request::kKey == wire::ApiKey::kAddPartitionsToTxn)
        needs.needs_current_metadata =
            router.has_logs() && has_unknown_partition(broker, request.transaction.topics);
    // A restored topic has its offsets from the moment at which it exists, and a topic that was
    // deleted and created again has none.
    if constexpr (Request::kKey == wire::ApiKey::kOffsetFetch)
        needs.needs_current_metadata = router.has_logs();
    visit_groups(request, [&](const std::string& group) {
        if (group.empty() || (router.is_settled(group) && !needs.needs_current_metadata)) return;
        if (!needs.is_any_broker_enough || !router.has_logs() || router.coordinator_of(group) < 0)
            needs.groups.push_back(group);
    });
    if (needs.groups.empty() && !needs.needs_current_metadata) return std::nullopt;
    return needs;
}

}  // namespace walrus::node::kafka
