// What the handlers of share groups check before they act.
#pragma once

#include <string>

#include "walrus/broker/share/share_groups.h"
#include "walrus/node/kafka/context.h"

namespace walrus::node::kafka {

// Returns null if the broker is starting or shutting down.
inline broker::ShareGroups* available_share_groups(const Context& context) {
    broker::ShareGroups* const groups = context.broker.share_groups();
    return groups != nullptr && groups->is_open() ? groups : nullptr;
}

// Checks the ACLs, the id, and that this broker is the coordinator.
inline ErrorCode share_coordinator_error(const Context& context, const Asker& asker,
                                         Operation operation, const std::string& group) {
    if (!asker.may(operation, Resource::kGroup, group)) return ErrorCode::kGroupAuthorizationFailed;
    const bool is_available = available_share_groups(context) != nullptr;
    if (is_available && (group.empty() || group.size() > context.options.groups.max_id_bytes))
        return ErrorCode::kInvalidGroupId;
    if (const ErrorCode error = context.groups.ownership(group); error != ErrorCode::kNone)
        return error;
    return is_available ? ErrorCode::kNone : ErrorCode::kCoordinatorNotAvailable;
}

// Returns a message for the errors whose names do not tell the user what to do.
inline std::optional<std::string> share_error_message(ErrorCode error) {
    switch (error) {
        case ErrorCode::kGroupIdNotFound: return "there is no share group with this id";
        case ErrorCode::kNonEmptyGroup: return "the share group has members; stop them first";
        case ErrorCode::kPolicyViolation:
            return "the cluster has no space for further states of share groups; delete some";
        default: return std::nullopt;
    }
}

}  // namespace walrus::node::kafka
