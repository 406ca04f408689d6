// DescribeAcls, CreateAcls, DeleteAcls: all rules as Kafka's tools show them.  Those of the file
// are changed there; the others are the cluster's (access/access_store.h).
#include <fmt/format.h>

#include <algorithm>

#include "walrus/node/kafka/book_edit.h"
#include "walrus/node/kafka/requests.h"
#include "walrus/protocol/kafka/access_messages.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

constexpr const char* kWhereRulesAre =
    "the ACL is defined in the ACL file (acl_file); change that file on every broker and "
    "reload";
constexpr const char* kNoRules =
    "authorization is off, so this broker enforces no ACLs, including those stored in the cluster; "
    "set acl_file to a file with a line such as 'super ADMIN'";

// One DeleteAcls request may compare and delete so many ACLs.
constexpr std::size_t kMaxComparedAcls = 10'000'000;
constexpr std::size_t kMaxDeletedAcls = 30'000;

// Of a rule, what it is about, without the entries.
AclResource resource_of(const Rule& rule, Resource type) {
    AclResource resource{.type = static_cast<std::int8_t>(type), .name = rule.name};
    if (type == Resource::kCluster)
        resource.name = "kafka-cluster";
    else if (rule.name.empty())
        resource.name = "*";
    else if (rule.is_prefix)
        resource.pattern_type = PatternType::kPrefixed;
    return resource;
}

std::vector<AclEntry> entries_of(const Rule& rule) {
    AclEntry entry{.principal = "User:" + rule.who,
                   .host = rule.host.empty() ? "*" : rule.host,
                   .permission = rule.allows ? Permission::kAllow : Permission::kDeny};
    if (rule.has_all_operations()) {
        entry.operation = kAllOperations;
        return {entry};
    }
    std::vector<AclEntry> entries;
    for (std::int8_t operation = kAllOperations + 1; operation < 32; ++operation) {
        if ((rule.operations >> operation & 1) == 0) continue;
        entry.operation = operation;
        entries.push_back(entry);
    }
    return entries;
}

bool passes(const AclFilter& filter, const AclResource& resource) {
    if (filter.resource_type != kAnyResource && filter.resource_type != resource.type) return false;
    const bool matches = filter.pattern_type == PatternType::kMatch;
    const bool any = filter.pattern_type == PatternType::kAny || matches;
    if (!any && filter.pattern_type != resource.pattern_type) return false;
    if (!filter.resource_name || *filter.resource_name == resource.name) return true;
    if (!matches) return false;
    // What decides about a thing of that name.
    return resource.pattern_type == PatternType::kPrefixed
               ? filter.resource_name->starts_with(resource.name)
               : resource.name == "*";
}

bool passes(const AclFilter& filter, const AclEntry& entry) {
    return (!filter.principal || *filter.principal == entry.principal) &&
           (!filter.host || *filter.host == entry.host) &&
           (filter.operation == kAnyOperation || filter.operation == entry.operation) &&
           (filter.permission == Permission::kAny || filter.permission == entry.permission);
}

void add(const Rule& rule, const AclFilter& filter, std::vector<AclResource>& all) {
    if (rule.is_super || !rule.is_listed) return;
    std::vector<AclEntry> entries = entries_of(rule);
    std::erase_if(entries, [&](const AclEntry& entry) { return !passes(filter, entry); });
    if (entries.empty()) return;
    for (const Resource type : kResources) {
        if (rule.on && *rule.on != type) continue;
        AclResource resource = resource_of(rule, type);
        if (!passes(filter, resource)) continue;
        const auto known = std::ranges::find_if(all, [&](const AclResource& other) {
            return other.type == resource.type && other.name == resource.name &&
                   other.pattern_type == resource.pattern_type;
        });
        AclResource& place = known == all.end() ? all.emplace_back(std::move(resource)) : *known;
        place.acls.insert(place.acls.end(), entries.begin(), entries.end());
    }
}

AclCreation shown(const Acl& acl) {
    return {static_cast<std::int8_t>(acl.resource),
            acl.name,
            acl.is_prefix ? PatternType::kPrefixed : PatternType::kLiteral,
            {"User:" + acl.who, acl.host, static_cast<std::int8_t>(acl.operation),
             acl.allows ? Permission::kAllow : Permission::kDeny}};
}

// The first comparisons reject most ACLs without copying a string.
bool passes(const AclFilter& filter, const Acl& acl) {
    if ((filter.host && *filter.host != acl.host) ||
        (filter.operation != kAnyOperation &&
         std::cmp_not_equal(filter.operation, acl.operation)) ||
        filter.permission == (acl.allows ? Permission::kDeny : Permission::kAllow))
        return false;
    const AclCreation full = shown(acl);
    return passes(filter, full.entry) &&
           passes(filter, AclResource{full.resource_type, full.resource_name, full.pattern_type});
}

// Returns a set that has all stored ACLs with the filter's principal.
const AclSet& candidates_for(const AclFilter& filter, const AccessState& state) {
    if (!filter.principal) return state.acls.all();
    return state.acls.of_principal(
        principal_key(filter.principal->substr(filter.principal->find(':') + 1)));
}

// Visits the stored ACLs that can have the filter's principal and name, until `visit` is false.
void visit_candidates(const AclFilter& filter, const AccessState& state,
                      const std::function<bool(const IndexedAcl&)>& visit) {
    const AclSet& acls = candidates_for(filter, state);
    if (!filter.resource_name) return acls.scan([](const IndexedAcl&) { return false; }, visit);
    for (const Resource type : kResources)
        if ((filter.resource_type == kAnyResource ||
             filter.resource_type == static_cast<std::int8_t>(type)) &&
            any_matching(acls, type, *filter.resource_name, std::not_fn(std::cref(visit))))
            return;
}

// A DescribeAcls response that is collected in slices, from one version of the stored ACLs.
struct AclListing {
    Call call;
    AclFilter filter;
    std::shared_ptr<const AccessState> state;
    DescribeAclsResponse response = {};

    void add(const Acl& stored) {
        if (!passes(filter, stored)) return;
        AclCreation acl = shown(stored);
        std::vector<AclResource>& all = response.resources;
        if (all.empty() || all.back().type != acl.resource_type ||
            all.back().name != acl.resource_name || all.back().pattern_type != acl.pattern_type)
            all.push_back({acl.resource_type, std::move(acl.resource_name), acl.pattern_type});
        all.back().acls.push_back(std::move(acl.entry));
    }
};

// Lists the ACLs after `last`, or from the start if `last` is null, and then responds.
void list_acls_after(const Context& context, const std::shared_ptr<AclListing>& listing,
                     const IndexedAcl* last) {
    constexpr std::size_t kAclsPerSlice = 4'000;
    const RequestMeter::Timer timer(listing->call.meter);
    std::size_t count = 0;
    const auto is_listed = [last](const IndexedAcl& each) {
        return last != nullptr && each.key() <= last->key();
    };
    candidates_for(listing->filter, *listing->state).scan(is_listed, [&](const IndexedAcl& each) {
        listing->add(each.acl);
        last = &each;
        return ++count < kAclsPerSlice;
    });
    if (count < kAclsPerSlice) return listing->call.answer(listing->response);
    context.loop.after_ms(1, [context, listing, last] {
        if (!context.alive.expired()) list_acls_after(context, listing, last);
    });
}

// Why it is no rule, or null.
const char* fault_of(const AclCreation& acl) {
    constexpr std::size_t kLongest = 1024;
    const AclEntry& entry = acl.entry;
    const auto resource = static_cast<Resource>(acl.resource_type);
    if (std::ranges::find(kResources, resource) == kResources.end())
        return "the resource type must be topic, group, transactional id or cluster";
    if (resource == Resource::kCluster && acl.resource_name != "kafka-cluster")
        return "the name of the cluster resource must be kafka-cluster";
    if (acl.pattern_type != PatternType::kLiteral && acl.pattern_type != PatternType::kPrefixed)
        return "the pattern type must be literal or prefixed";
    if (entry.permission != Permission::kAllow && entry.permission != Permission::kDeny)
        return "the permission type must be allow or deny";
    if (entry.operation != kAllOperations &&
        operation_name(static_cast<Operation>(entry.operation)).empty())
        return "the operation is unknown or not supported";
    if (!entry.principal.starts_with("User:")) return "the principal must have the form User:NAME";
    for (const std::size_t size :
         {acl.resource_name.size(), entry.principal.size() - 5, entry.host.size()})
        if (size == 0 || size > kLongest)
            return "the resource name, principal and host must each have 1 to 1,024 bytes";
    return nullptr;
}

// Returns the ACL to store, or why it is rejected.  Kafka accepts an ACL that can never match.  We
// reject it if it would leave access open, or if its host is no address.
Result<Acl> to_stored_acl(const AclCreation& creation) {
    if (const char* const fault = fault_of(creation)) return Error{Errc::kInvalidArgument, fault};
    const AclEntry& entry = creation.entry;
    Acl acl{entry.permission == Permission::kAllow,
            entry.principal.substr(5),
            entry.host,
            static_cast<std::uint8_t>(entry.operation),
            static_cast<std::uint8_t>(creation.resource_type),
            creation.resource_name,
            creation.pattern_type == PatternType::kPrefixed};
    const Rule rule = rule_of(acl);
    if (acl.allows && (rule.host.empty() || !rule.addresses.empty())) return acl;
    const std::string problem = rule.why_ineffective();
    if (problem.empty()) return acl;
    return Error{Errc::kInvalidArgument, problem.substr(0, kMaxMessage)};
}

std::shared_ptr<const Rules> file_rules(const Context& context) {
    return context.guard == nullptr ? nullptr : context.guard->file_rules();
}

// Nothing, where the filter also means what cannot be taken back from here.
AclDeletionResult delete_acls(const AclFilter& filter, const Rules& file, const AccessState& state,
                              std::set<Acl>& deleted, std::size_t& compared) {
    std::vector<AclResource> lines;
    for (const Rule& rule : file.all()) add(rule, filter, lines);
    if (!lines.empty()) return {ErrorCode::kPolicyViolation, kWhereRulesAre};
    AclDeletionResult result;
    visit_candidates(filter, state, [&](const IndexedAcl& each) {
        if (passes(filter, each.acl) && deleted.insert(each.acl).second)
            result.deleted.push_back({.acl = shown(each.acl)});
        return ++compared <= kMaxComparedAcls && deleted.size() <= kMaxDeletedAcls;
    });
    return result;
}

DeleteAclsResponse delete_acls(const DeleteAclsRequest& request, const Rules& file,
                               const AccessState& state, AccessChange& change) {
    DeleteAclsResponse response;
    std::size_t compared = 0;
    for (const AclFilter& filter : request.filters)
        response.results.push_back(delete_acls(filter, file, state, change.removed_acls, compared));
    if (compared <= kMaxComparedAcls && change.removed_acls.size() <= kMaxDeletedAcls)
        return response;
    change = {};
    response.results.assign(
        request.filters.size(),
        {ErrorCode::kInvalidRequest,
         fmt::format("the request would delete more than {} ACLs or search more than {}; name a "
                     "principal or a resource in each filter, or send fewer filters",
                     kMaxDeletedAcls, kMaxComparedAcls)});
    return response;
}

}  // namespace

std::int32_t Asker::operations_on(Resource resource, std::string_view name) const {
    using enum Operation;
    std::vector all = {kDescribe, kDescribeConfigs, kAlterConfigs};
    if (resource == Resource::kGroup) all.insert(all.end(), {kRead, kDelete});
    if (resource == Resource::kTopic)
        all.insert(all.end(), {kRead, kWrite, kCreate, kDelete, kAlter});
    if (resource == Resource::kCluster)
        all.insert(all.end(), {kCreate, kAlter, kClusterAction, kIdempotentWrite});
    std::int32_t bits = 0;
    for (const Operation operation : all)
        if (caller_ == nullptr || caller_->may(operation, resource, name))
            bits |= 1 << static_cast<int>(operation);
    return bits;
}

void handle(const Context& context, DescribeAclsRequest request, Call call) {
    if (!call.asker.may(Operation::kDescribe, Resource::kCluster))
        return call.answer(DescribeAclsResponse{.error = ErrorCode::kClusterAuthorizationFailed});
    const auto rules = file_rules(context);
    if (rules == nullptr)
        return call.answer(
            DescribeAclsResponse{.error = ErrorCode::kSecurityDisabled, .error_message = kNoRules});
    const auto listing = std::make_shared<AclListing>(
        AclListing{std::move(call), std::move(request.filter), stored_access(context)});
    for (const Rule& rule : rules->all()) add(rule, listing->filter, listing->response.resources);
    if (!listing->filter.resource_name) return list_acls_after(context, listing, nullptr);
    visit_candidates(listing->filter, *listing->state, [&](const IndexedAcl& each) {
        listing->add(each.acl);
        return true;
    });
    listing->call.answer(listing->response);
}

void handle(const Context& context, CreateAclsRequest request, Call call) {
    if (file_rules(context) == nullptr)
        return call.answer(CreateAclsResponse{
            .results = std::vector<AclCreationResult>(request.creations.size(),
                                                      {ErrorCode::kSecurityDisabled, kNoRules})});
    edit_book(context, std::move(call), Operation::kAlter,
              [request = std::move(request)](const AccessState&, AccessChange& change) {
                  CreateAclsResponse response;
                  for (const AclCreation& creation : request.creations) {
                      const Result<Acl> acl = to_stored_acl(creation);
                      response.results.push_back(
                          acl ? AclCreationResult()
                              : AclCreationResult{ErrorCode::kInvalidRequest, acl.error().message});
                      if (acl) change.added_acls.insert(*acl);
                  }
                  return response;
              });
}

void handle(const Context& context, DeleteAclsRequest request, Call call) {
    constexpr std::size_t kMostFilters = 1'000;
    const auto refuse = [&](const AclDeletionResult& why) {
        call.answer(DeleteAclsResponse{.results = std::vector(request.filters.size(), why)});
    };
    // Without a file no rule holds, which is the way back for who has locked himself out.
    auto file = file_rules(context);
    if (file == nullptr && stored_access(context)->acls.all().empty())
        return refuse({ErrorCode::kSecurityDisabled, kNoRules});
    if (file == nullptr) file = std::make_shared<Rules>();
    if (request.filters.size() > kMostFilters)
        return refuse(
            {ErrorCode::kInvalidRequest, fmt::format("the request has {} filters, the limit is {}",
                                                     request.filters.size(), kMostFilters)});
    edit_book(context, std::move(call), Operation::kAlter,
              [file, request = std::move(request)](const AccessState& state, AccessChange& change) {
                  return delete_acls(request, *file, state, change);
              });
}

}  // namespace walrus::node::kafka
