#include "walrus/client/cli/acl_enforcement.h"

#include <fmt/format.h>

#include "walrus/protocol/kafka/access_messages.h"

namespace walrus::client {
namespace {

using namespace protocol::kafka;

constexpr std::int16_t kDescribeAclsVersion = 1;

Result<bool> enforces_acls(KafkaNodes& nodes, std::int32_t broker_id) {
    const auto link = nodes.node(broker_id);
    if (!link) return link.error();
    // Only the error code matters.  The filter keeps the response small.
    const DescribeAclsRequest request{{.resource_name = "kafka-cluster"}};
    const auto response = (*link)->ask<DescribeAclsResponse>(request, kDescribeAclsVersion);
    if (!response) return response.error();
    if (response->error == ErrorCode::kSecurityDisabled) return false;
    // Only a broker that enforces ACLs denies the request.
    if (response->error == ErrorCode::kNone ||
        response->error == ErrorCode::kClusterAuthorizationFailed)
        return true;
    return kafka_error(response->error, "DescribeAcls failed",
                       response->error_message.value_or(""));
}

}  // namespace

std::vector<std::string> acl_enforcement_warnings(KafkaNodes& nodes) {
    std::vector<std::string> warnings;
    for (const MetadataBroker& broker : nodes.metadata().brokers) {
        const auto enforces = enforces_acls(nodes, broker.node_id);
        if (!enforces)
            warnings.push_back(fmt::format("cannot check whether broker {} enforces ACLs: {}",
                                           broker.node_id, enforces.error().message));
        else if (!*enforces)
            warnings.push_back(fmt::format(
                "ACLs are not enforced on broker {}, so its clients have full access; set acl_file "
                "(client_rules) on that broker to enable authorization",
                broker.node_id));
    }
    return warnings;
}

}  // namespace walrus::client
