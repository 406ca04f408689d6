#include "walrus/client/backup/permissions.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>
#include <set>

#include "walrus/client/internal_topics.h"
#include "walrus/protocol/kafka/access_messages.h"

namespace walrus::client::backup {

using namespace protocol::kafka;

namespace {

// Returns the topic patterns that the principal may not describe.  A broker authorizes a name
// before it looks the topic up, and only an ACL can make two names differ.  So it is enough to
// request one name for each ACL, and one that no ACL mentions.
Result<std::set<std::string>> denied_topic_patterns(KafkaNodes& source,
                                                    const DescribeAclsResponse& acls) {
    const std::string suffix = "0-walrus-permission-check";
    std::map<std::string, std::string> pattern_of_name = {{suffix, "*"}};
    for (const AclResource& resource : acls.resources) {
        if (resource.pattern_type == PatternType::kPrefixed)
            pattern_of_name[resource.name + suffix] = resource.name + "*";
        else if (resource.name != "*" && !is_internal_topic(resource.name))
            pattern_of_name[resource.name] = resource.name;
    }
    constexpr std::size_t kNamesPerRequest = 5'000;
    std::set<std::string> denied;
    for (auto next = pattern_of_name.begin(); next != pattern_of_name.end();) {
        std::vector<MetadataTopic> names;
        for (; next != pattern_of_name.end() && names.size() < kNamesPerRequest; ++next)
            if (source.topic(next->first) == nullptr) names.push_back({.name = next->first});
        const auto response = source.ask_controller<MetadataResponse>(
            MetadataRequest{.topics = std::move(names), .allow_auto_topic_creation = false}, 5);
        if (!response) return response.error();
        for (const MetadataTopicResponse& topic : response->topics)
            if (const auto asked = pattern_of_name.find(topic.name);
                asked != pattern_of_name.end() &&
                topic.error == ErrorCode::kTopicAuthorizationFailed)
                denied.insert(asked->second);
    }
    return denied;
}

// Asks one broker for a few ACLs.  Only a broker with an authorizer lists them or denies that.
Result<bool> is_authorizing(const Result<KafkaLink*>& broker) {
    if (!broker) return broker.error();
    const auto acls = (*broker)->ask<DescribeAclsResponse>(
        DescribeAclsRequest{{.resource_name = "kafka-cluster"}}, 1);
    if (!acls) return acls.error();
    if (acls->error == ErrorCode::kRequestTimedOut)
        return kafka_error(acls->error, "cannot list the ACLs", acls->error_message.value_or(""));
    return acls->error == ErrorCode::kNone || acls->error == ErrorCode::kClusterAuthorizationFailed;
}

}  // namespace

Result<bool> has_authorization(KafkaNodes& source) {
    Result<bool> has_acl_api = source.offers(ApiKey::kDescribeAcls);
    if (!has_acl_api || !*has_acl_api) return has_acl_api;
    return is_authorizing(source.controller());
}

Status check_authorization_is_on(KafkaNodes& target, std::string_view flag) {
    std::set<std::int32_t> open;
    for (const MetadataBroker& broker : target.metadata().brokers) {
        const Result<bool> is_on = is_authorizing(target.node(broker.node_id));
        if (!is_on) return is_on.error();
        if (!*is_on) open.insert(broker.node_id);
    }
    if (open.empty()) return {};
    return Error{Errc::kIo,
                 fmt::format("cannot copy topics that ACLs protect, because authorization is off "
                             "on the target's brokers {}; set acl_file on all brokers, or pass {} "
                             "to give every client full access",
                             fmt::join(open, ", "), flag)};
}

Status report_omission(const std::string& omission, const Observer& observer) {
    if (!observer.omit)
        return Error{Errc::kIo,
                     fmt::format("{}, or pass --allow-incomplete to continue anyway", omission)};
    observer.omit(omission);
    return {};
}

Status check_nothing_is_hidden(KafkaNodes& source, bool needs_all_topics,
                               const Observer& observer) {
    const auto has_acl_api = source.offers(ApiKey::kDescribeAcls);
    if (!has_acl_api) return has_acl_api.error();
    if (!*has_acl_api) return {};
    constexpr std::int8_t kTopicAcls = 2;
    const auto acls = source.ask_controller<DescribeAclsResponse>(
        DescribeAclsRequest{{.resource_type = kTopicAcls, .pattern_type = PatternType::kAny}}, 1);
    if (!acls) return acls.error();
    if (acls->error == ErrorCode::kRequestTimedOut)
        return kafka_error(acls->error, "cannot list the ACLs", acls->error_message.value_or(""));
    // With this permission, ListGroups returns every group, and an unreadable group is an error.
    if (acls->error == ErrorCode::kClusterAuthorizationFailed)
        return report_omission(
            "consumer groups or topics of the source may be hidden, because the principal lacks "
            "the Describe permission on the cluster; grant that permission",
            observer);
    if (!needs_all_topics) return {};
    const auto denied = denied_topic_patterns(source, *acls);
    if (!denied) return denied.error();
    if (denied->empty()) return {};
    return report_omission(
        fmt::format("topics of the source may be hidden, because the principal lacks the Describe "
                    "permission on the topics {}; grant Read and DescribeConfigs on them",
                    fmt::join(*denied, ", ")),
        observer);
}

Status check_topic_permissions(const KafkaNodes& nodes, const std::string& topic,
                               ClusterRole role) {
    const MetadataTopicResponse* const listed = nodes.topic(topic);
    if (listed == nullptr || listed->authorized_operations == kNoAuthorizedOperations) return {};
    std::vector<std::string_view> missing;
    const auto require = [&](int operation, std::string_view name) {
        if ((listed->authorized_operations >> operation & 1) == 0) missing.push_back(name);
    };
    require(3, "Read");
    require(10, "DescribeConfigs");
    if (role == ClusterRole::kTarget) {
        require(4, "Write");
        require(6, "Delete");
        require(7, "Alter");
        require(11, "AlterConfigs");
    }
    if (missing.empty()) return {};
    return Error{Errc::kIo, fmt::format("cannot copy topic {}: the principal lacks the permissions "
                                        "{} on it in {}; grant them and run the command again",
                                        topic, fmt::join(missing, ", "),
                                        role == ClusterRole::kSource ? "the source" : "Walrus")};
}

}  // namespace walrus::client::backup
