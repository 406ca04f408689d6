// How a request changes the users, rules and limits that the cluster keeps.
#pragma once

#include <fmt/format.h>

#include "walrus/broker/notes.h"
#include "walrus/node/kafka/requests.h"

namespace walrus::node::kafka {

inline std::shared_ptr<const AccessBook> book_of(const Context& context) {
    return context.guard == nullptr ? std::make_shared<AccessBook>() : context.guard->book();
}

// `edit(AccessBook&)` returns the response, each of whose `results` has an error and its message;
// it may run several times.  Who lacks `needed` on the cluster learns nothing of the book.
template <class Edit>
void edit_book(const Context& context, Call call, Operation needed, Edit edit) {
    const auto refuse = [edit](Call& asked, ErrorCode error, const std::string& why) {
        AccessBook blank;
        auto response = edit(blank);
        for (auto& result : response.results) {
            result.error = error;
            result.error_message = why;
        }
        asked.answer(response);
    };
    const auto authorize = [guard = context.guard, asker = call.asker, needed]() -> Status {
        if (guard != nullptr) guard->catch_up();
        if (asker.may(needed, Resource::kCluster)) return {};
        return Error{Errc::kFenced,
                     fmt::format("not authorized to change users, ACLs or quotas: principal '{}' "
                                 "needs an ACL that allows {} on the cluster",
                                 asker.principal(), operation_name(needed))};
    };
    if (const Status allowed = authorize(); !allowed)
        return refuse(call, ErrorCode::kClusterAuthorizationFailed, allowed.error().message);
    broker::Notebook* const notebook = context.broker.notebook();
    if (notebook == nullptr)
        return refuse(call, ErrorCode::kPolicyViolation,
                      "this broker cannot store users, ACLs or quotas; use the files of "
                      "client_users and client_rules");

    const auto response = std::make_shared<std::invoke_result_t<Edit, AccessBook&>>();
    auto next = [edit, response, authorize](std::string_view bytes) -> Result<std::string> {
        // The command expects this version of the ACLs, so it cannot follow a revocation.
        WALRUS_RETURN_IF_ERROR(authorize());
        auto book = AccessBook::decode(bytes);
        if (!book) return book.error();
        *response = edit(*book);
        return book->encode();
    };
    notebook->write(
        broker::kAccessNote, std::move(next),
        [refuse, response, call = share(std::move(call))](const Status& status) {
            if (status) return call->answer(*response);
            const bool is_denied = status.error().code == Errc::kFenced;
            refuse(*call, is_denied ? ErrorCode::kClusterAuthorizationFailed : admin_error(status),
                   status.error().message);
        });
}

}  // namespace walrus::node::kafka
