// The audit of changes to ACLs, SCRAM credentials and quotas.
#include <fmt/format.h>

#include <algorithm>

#include "walrus/node/kafka/audit/audited_changes.h"
#include "walrus/node/kafka/book_edit.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

std::string acl_object(const AclCreation& acl) {
    const auto resource = static_cast<Resource>(acl.resource_type);
    if (std::ranges::find(kResources, resource) == kResources.end()) return acl.resource_name;
    return resource_text(resource, acl.resource_name);
}

std::string acl_value(const AclCreation& acl) {
    const AclEntry& entry = acl.entry;
    return fmt::format("permission={} operation={} pattern={} host={} principal={}",
                       entry.permission == Permission::kAllow ? "allow" : "deny",
                       entry.operation == kAllOperations
                           ? "all"
                           : operation_name(static_cast<Operation>(entry.operation)),
                       acl.pattern_type == PatternType::kPrefixed ? "prefixed" : "literal",
                       entry.host, entry.principal);
}

// Gives each change the error of the result at the same position.
template <class Result>
AuditedChanges with_results(AuditedChanges changes, const std::vector<Result>& results) {
    changes.resize(results.size());
    for (std::size_t i = 0; i < results.size(); ++i) changes[i].error = results[i].error;
    return changes;
}

std::string_view scram_mechanism(std::int8_t number) {
    if (number != 1 && number != 2) return "unknown";
    return protocol::mechanism_name(number == 1 ? protocol::ScramHash::kSha256
                                                : protocol::ScramHash::kSha512);
}

AuditedChange quota_change(const AccessState& state, const AlterableQuota& quota) {
    AuditedChange change;
    QuotaKey key;
    for (const auto& [type, name] : quota.entity) {
        change.object += fmt::format("{}{} {}", change.object.empty() ? "" : ", ", type,
                                     name.value_or("[default]"));
        (type == "user" ? key.user : key.client_id) = name.value_or("");
    }
    const StoredQuota* const stored = state.find_quota(key);
    for (const QuotaChange& each : quota.changes) {
        if (stored != nullptr && stored->values.contains(each.key))
            add_audit_value(change.old_value, each.key,
                            fmt::to_string(stored->values.at(each.key)));
        add_audit_value(change.new_value, each.key,
                        each.removes ? "[deleted]" : fmt::to_string(each.value));
    }
    return change;
}

}  // namespace

void audit(const Context& context, const CreateAclsRequest& request, Call& call) {
    AuditedChanges changes;
    changes.reserve(request.creations.size());
    for (const AclCreation& acl : request.creations)
        changes.push_back({.object = acl_object(acl), .new_value = acl_value(acl)});
    record_response<CreateAclsResponse>(
        context, call, [changes = std::move(changes)](const auto& response) mutable {
            return with_results(std::move(changes), response.results);
        });
}

// A filter that has failed is recorded with the name and the principal that it has.
void audit(const Context& context, const DeleteAclsRequest& request, Call& call) {
    auto changes_of = [filters = request.filters](const DeleteAclsResponse& response) {
        AuditedChanges changes;
        for (std::size_t i = 0; i < std::min(filters.size(), response.results.size()); ++i) {
            const AclDeletionResult& result = response.results[i];
            if (result.error != ErrorCode::kNone)
                changes.push_back({.object = fmt::format("ACLs of {} on {}",
                                                         filters[i].principal.value_or("anyone"),
                                                         filters[i].resource_name.value_or("any")),
                                   .error = result.error});
            else
                for (const DeletedAcl& deleted : result.deleted)
                    changes.push_back(
                        {acl_object(deleted.acl), acl_value(deleted.acl), "", deleted.error});
        }
        return changes;
    };
    record_response<DeleteAclsResponse>(context, call, std::move(changes_of));
}

void audit(const Context& context, const AlterUserScramCredentialsRequest& request, Call& call) {
    std::map<std::string, AuditedChange> users;
    for (const DeletedSecret& each : request.deletions)
        add_audit_value(users[each.name].new_value, scram_mechanism(each.mechanism), "[deleted]");
    for (const NewSecret& each : request.upsertions)
        add_audit_value(users[each.name].new_value, scram_mechanism(each.mechanism), "[hidden]");
    const auto state = stored_access(context);
    for (auto& [name, change] : users)
        if (const StoredUser* const stored = state->users.find(name))
            for (const auto& credential : stored->credentials)
                add_audit_value(change.old_value, credential.first, "[hidden]");
    record_response<AlterUserScramCredentialsResponse>(
        context, call, [users = std::move(users)](const auto& response) mutable {
            AuditedChanges changes;
            changes.reserve(response.results.size());
            for (const AlteredUser& result : response.results) {
                const AuditedChange& user = users[result.name];
                changes.push_back(
                    {"user " + result.name, user.old_value, user.new_value, result.error});
            }
            return changes;
        });
}

void audit(const Context& context, const AlterClientQuotasRequest& request, Call& call) {
    if (request.validate_only) return;
    const auto state = stored_access(context);
    AuditedChanges changes;
    changes.reserve(request.entries.size());
    for (const AlterableQuota& quota : request.entries)
        changes.push_back(quota_change(*state, quota));
    record_response<AlterClientQuotasResponse>(
        context, call, [changes = std::move(changes)](const auto& response) mutable {
            return with_results(std::move(changes), response.results);
        });
}

}  // namespace walrus::node::kafka
