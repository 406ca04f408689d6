#include "walrus/node/admin/admin_access.h"

#include <fmt/format.h>

#include <vector>

namespace walrus::node {
namespace {

constexpr std::string_view kTopicsPath = "/v1/topics/";

bool is_of_this_machine(const std::string& address) {
    return address.starts_with("127.") || address.starts_with("::ffff:127.") || address == "::1";
}

struct Need {
    Operation operation;
    Resource resource = Resource::kCluster;
    std::string name = {};
};

Need need_of(const AdminVisit& visit) {
    if (visit.changes || visit.path == kAccessPath) return {Operation::kAlter};
    if (visit.path == "/v1/config") return {Operation::kDescribeConfigs};
    if (!visit.path.starts_with(kTopicsPath)) return {Operation::kDescribe};
    const std::string rest = visit.path.substr(kTopicsPath.size());
    const std::size_t end = rest.find('/');
    return {end == rest.npos ? Operation::kDescribeConfigs : Operation::kRead, Resource::kTopic,
            rest.substr(0, end)};
}

// A restore copies records to a name that other ACLs govern, so it also needs access to both
// topics.
std::vector<Need> needs_of(const AdminVisit& visit) {
    if (!visit.changes || !visit.path.starts_with(kTopicsPath) || !visit.path.ends_with("/restore"))
        return {need_of(visit)};
    const std::string rest = visit.path.substr(kTopicsPath.size());
    const std::string source = rest.substr(0, rest.find('/'));
    return {need_of(visit),
            {Operation::kRead, Resource::kTopic, source},
            {Operation::kCreate, Resource::kTopic,
             visit.restored_as.empty() ? source : visit.restored_as}};
}

}  // namespace

bool is_health_check(std::string_view path) {
    return path == "/livez" || path == "/readyz" || path == "/healthz";
}

AdminEntry admin_entry(const AdminAccess& access, const AdminVisit& visit) {
    using enum AdminEntry;
    if (is_health_check(visit.path)) return kFree;
    const bool is_here = is_of_this_machine(visit.host);
    const bool is_secret = visit.path == kAccessPath;
    if (access.is_tls_only && !visit.has_tls && !is_here) return kNeedsTls;
    if (visit.has_token) return kFree;
    if (!visit.certified.empty() && (!access.mapper || access.mapper->map(visit.certified))) {
        if (access.has_rules) return kByRules;
        // Without rules that tell them apart, certificates of clients do not stand in for a token.
        if (access.token.empty() && !is_secret) return kFree;
    }
    return access.is_secured() || (is_secret && !is_here) ? kNeedsProof : kFree;
}

Status check_admin_rules(Guard& guard, const AdminVisit& visit) {
    if (!guard.catch_up())
        return Error{
            Errc::kClosed,
            "this broker has not loaded the cluster's ACLs yet; try again, or use the admin token"};
    Caller caller(guard, visit.host + ":0", "admin");
    if (!caller.identify_by_certificate([&] { return visit.certified; }))
        return Error{
            Errc::kFenced,
            fmt::format("no rule of ssl_principal_mapping_rules matches the certificate '{}'",
                        visit.certified)};
    for (const Need& need : needs_of(visit)) {
        if (need.operation == Operation::kCreate &&
            caller.may_through_cluster(need.operation, need.name))
            continue;
        if (caller.asks(need.operation, need.resource, need.name)) continue;
        return Error{Errc::kFenced, fmt::format("not authorized: principal '{}' needs an ACL that "
                                                "allows {} on {} (walrus-cli acls add)",
                                                caller.name(), operation_name(need.operation),
                                                resource_text(need.resource, need.name))};
    }
    return {};
}

}  // namespace walrus::node
