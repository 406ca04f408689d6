#include "walrus/client/backup/principals.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "walrus/protocol/kafka/access_messages.h"
#include "walrus/protocol/kafka/user_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

// Returns an empty response if the cluster lacks the API.  A denial or disabled authorization is
// left in the response, and every other error fails.
template <class Response>
Result<Response> list_if_offered(KafkaNodes& nodes, const auto& request, std::int16_t version) {
    const auto is_offered = nodes.offers(Response::kKey);
    if (!is_offered) return is_offered.error();
    if (!*is_offered) return Response();
    auto response = nodes.ask_controller<Response>(request, version);
    if (!response || response->error == ErrorCode::kNone ||
        response->error == ErrorCode::kClusterAuthorizationFailed ||
        response->error == ErrorCode::kSecurityDisabled)
        return response;
    return kafka_error(response->error, "cannot list the users, ACLs and quotas",
                       response->error_message.value_or(""));
}

}  // namespace

Result<PrincipalSettings> list_users_and_quotas(KafkaNodes& nodes) {
    const auto users = list_if_offered<DescribeUserScramCredentialsResponse>(
        nodes, DescribeUserScramCredentialsRequest{}, 0);
    if (!users) return users.error();
    const auto quotas =
        list_if_offered<DescribeClientQuotasResponse>(nodes, DescribeClientQuotasRequest{}, 0);
    if (!quotas) return quotas.error();
    PrincipalSettings found;
    found.is_denied = users->error == ErrorCode::kClusterAuthorizationFailed ||
                      quotas->error == ErrorCode::kClusterAuthorizationFailed;
    for (const DescribedUser& user : users->users) found.names.insert("SCRAM user " + user.name);
    if (!quotas->entries) return found;
    for (const DescribedQuota& quota : *quotas->entries) {
        std::set<std::string> parts;
        for (const QuotaEntity& part : quota.entity)
            parts.insert(fmt::format("{} {}", part.type, part.name.value_or("<default>")));
        found.names.insert(fmt::format("the quota of {}", fmt::join(parts, " and ")));
    }
    return found;
}

Result<bool> lists_acls(KafkaNodes& nodes) {
    const auto acls = list_if_offered<DescribeAclsResponse>(
        nodes, DescribeAclsRequest{{.pattern_type = PatternType::kAny}}, 1);
    if (!acls) return acls.error();
    return !acls->resources.empty();
}

}  // namespace walrus::client::backup
