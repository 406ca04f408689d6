// How a request changes the users, ACLs and quotas that the cluster stores.
#pragma once

#include <fmt/format.h>

#include "walrus/node/access/access_store.h"
#include "walrus/node/kafka/requests.h"

namespace walrus::node::kafka {

inline std::shared_ptr<const AccessState> stored_access(const Context& context) {
    return context.guard == nullptr ? std::make_shared<AccessState>() : context.guard->stored();
}

// `edit(const AccessState&, AccessChange&)` returns the response, each of whose `results` has an
// error and its message.  It may run several times.  A client that lacks `needed` on the cluster
// learns nothing about the stored entries.
template <class Edit>
void edit_book(const Context& context, Call call, Operation needed, Edit edit) {
    const auto refuse = [edit](Call& asked, ErrorCode error, const std::string& why) {
        AccessChange ignored;
        auto response = edit(AccessState(), ignored);
        for (auto& result : response.results) {
            result.error = error;
            result.error_message = why;
        }
        asked.answer(response);
    };
    const auto authorize = [asker = call.asker, needed]() -> Status {
        if (asker.may(needed, Resource::kCluster)) return {};
        return Error{Errc::kFenced,
                     fmt::format("not authorized to change users, ACLs or quotas: principal '{}' "
                                 "needs an ACL that allows {} on the cluster",
                                 asker.principal(), operation_name(needed))};
    };
    if (const Status allowed = authorize(); !allowed)
        return refuse(call, ErrorCode::kClusterAuthorizationFailed, allowed.error().message);
    if (context.guard == nullptr)
        return refuse(call, ErrorCode::kPolicyViolation,
                      "this broker cannot store users, ACLs or quotas; use the files of "
                      "users_file and acl_file");

    const auto response =
        std::make_shared<std::invoke_result_t<Edit, const AccessState&, AccessChange&>>();
    auto next = [edit, response, authorize](const AccessState& state) -> Result<AccessChange> {
        // The command expects this version of the ACLs, so it cannot follow a revocation.
        WALRUS_RETURN_IF_ERROR(authorize());
        AccessChange change;
        *response = edit(state, change);
        return change;
    };
    context.guard->change(
        std::move(next), [refuse, response, call = share(std::move(call))](const Status& status) {
            if (status) return call->answer(*response);
            const bool is_denied = status.error().code == Errc::kFenced;
            refuse(*call, is_denied ? ErrorCode::kClusterAuthorizationFailed : admin_error(status),
                   status.error().message);
        });
}

}  // namespace walrus::node::kafka
