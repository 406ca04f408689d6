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
    if (!call.asker.may(needed, Resource::kCluster))
        return refuse(call, ErrorCode::kClusterAuthorizationFailed,
                      fmt::format("not authorized to change users, ACLs or quotas: principal '{}' "
                                  "needs an ACL that allows {} on the cluster",
                                  call.asker.principal(), operation_name(needed)));
    broker::Notebook* const notebook = context.broker.notebook();
    if (notebook == nullptr)
        return refuse(call, ErrorCode::kPolicyViolation,
                      "this broker cannot store users, ACLs or quotas; use the files of "
                      "client_users and client_rules");

    const auto response = std::make_shared<std::invoke_result_t<Edit, AccessBook&>>();
    auto next = [edit, response](std::string_view bytes) -> Result<std::string> {
        auto book = AccessBook::decode(bytes);
        if (!book) return book.error();
        *response = edit(*book);
        return book->encode();
    };
    notebook->write(broker::kAccessNote, std::move(next),
                    [refuse, response, call = share(std::move(call))](const Status& status) {
                        status ? call->answer(*response)
                               : refuse(*call, admin_error(status), status.error().message);
                    });
}

}  // namespace walrus::node::kafka
