// Runs administrative requests on current metadata.
//
// Any broker accepts these requests, and its metadata can be old, for example after a pause.  It
// would then obey a revoked ACL, or report success for a topic that has been replaced.  So a
// request first waits until the broker has applied every command that was committed before it.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "walrus/broker/groups/logs/group_router.h"
#include "walrus/node/kafka/audit/request_audit.h"
#include "walrus/node/kafka/requests.h"
#include "walrus/node/kafka/standby_fence.h"

namespace walrus::node::kafka {

constexpr bool administers_groups(wire::ApiKey key) {
    using enum wire::ApiKey;
    return key == kDeleteGroups || key == kOffsetDelete || key == kAlterShareGroupOffsets ||
           key == kDeleteShareGroupOffsets;
}

constexpr bool is_administrative_change(wire::ApiKey key) {
    using enum wire::ApiKey;
    switch (key) {
        case kCreateTopics:
        case kDeleteTopics:
        case kCreatePartitions:
        case kAlterConfigs:
        case kIncrementalAlterConfigs:
        case kDeleteRecords:
        case kAlterReplicaLogDirs:
        case kAlterPartitionReassignments:
        case kElectLeaders:
        case kCreateAcls:
        case kDeleteAcls:
        case kAlterUserScramCredentials:
        case kAlterClientQuotas: return true;
        default: return administers_groups(key);
    }
}

// Tools decide from the three descriptions what they have to grant or revoke.
constexpr bool needs_current_metadata(wire::ApiKey key) {
    using enum wire::ApiKey;
    return is_administrative_change(key) || key == kDescribeAcls ||
           key == kDescribeUserScramCredentials || key == kDescribeClientQuotas;
}

// Each returns the response to a request that was not executed, because no controller responded.
wire::CreateTopicsResponse not_executed(const wire::CreateTopicsRequest& request);
wire::DeleteTopicsResponse not_executed(const wire::DeleteTopicsRequest& request);
wire::CreatePartitionsResponse not_executed(const wire::CreatePartitionsRequest& request);
wire::AlterConfigsResponse not_executed(const wire::AlterConfigsRequest& request);
wire::IncrementalAlterConfigsResponse not_executed(
    const wire::IncrementalAlterConfigsRequest& request);
wire::DeleteRecordsResponse not_executed(const wire::DeleteRecordsRequest& request);
wire::AlterReplicaLogDirsResponse not_executed(const wire::AlterReplicaLogDirsRequest& request);
wire::ElectLeadersResponse not_executed(const wire::ElectLeadersRequest& request);
wire::CreateAclsResponse not_executed(const wire::CreateAclsRequest& request);
wire::DeleteAclsResponse not_executed(const wire::DeleteAclsRequest& request);
wire::AlterUserScramCredentialsResponse not_executed(
    const wire::AlterUserScramCredentialsRequest& request);
wire::AlterClientQuotasResponse not_executed(const wire::AlterClientQuotasRequest& request);
wire::DeleteGroupsResponse not_executed(const wire::DeleteGroupsRequest& request);

std::string not_executed_message();

// Sets the retriable error of a request that was not executed, in a response or in a part of one.
template <class Part>
Part with_timeout_error(Part part) {
    part.error = ErrorCode::kRequestTimedOut;
    if constexpr (requires { part.error_message; }) part.error_message = not_executed_message();
    return part;
}

// Decodes a request, and executes it after a read barrier.  kInvalidArgument: the request is
// malformed, and `call` has not been used.
template <class Request, class Response>
Status handle_on_current_metadata(const Context& context, wire::RequestFrame frame, Call& call) {
    // The decoded request may refer to its bytes.
    const auto body = std::make_shared<const std::string>(as_text(frame.body));
    frame.body = as_bytes(*body);
    const auto request = std::make_shared<Request>();
    WALRUS_RETURN_IF_ERROR(
        decode_request_into(frame, context.options.max_request_elements, *request));
    auto execute = [context, body, request, client_id = std::string(frame.client_id.value_or("")),
                    waiting = share(std::move(call))](const Status& status) {
        if (context.alive.expired()) return;
        const bool is_current =
            status && (context.guard == nullptr || context.guard->catch_up_fully());
        const RequestMeter::Timer timer(waiting->meter);
        if constexpr (is_administrative_change(Request::kKey)) {
            if (is_fenced_standby_service(context.broker, client_id)) waiting->asker.deny_all();
            if (is_current) audit(context, *request, *waiting);
        }
        if (is_current) return handle(context, std::move(*request), std::move(*waiting));
        if constexpr (requires { not_executed(std::declval<const Request&>()); })
            waiting->answer(not_executed(*request));
        else if constexpr (administers_groups(Request::kKey))
            waiting->answer(Response{.error = ErrorCode::kCoordinatorNotAvailable});
        else
            waiting->answer(with_timeout_error(Response()));
    };
    broker::Notebook* const metadata = context.broker.notebook();
    if (metadata == nullptr ||
        (administers_groups(Request::kKey) && !context.broker.group_router().has_logs() &&
         context.groups.controller_refusal() != ErrorCode::kNone))
        execute(Status());
    else
        metadata->read_barrier(std::move(execute));
    return {};
}

}  // namespace walrus::node::kafka
