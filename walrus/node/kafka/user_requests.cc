// The requests for the SCRAM credentials and the client quotas that the cluster stores.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "walrus/node/kafka/book_edit.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

namespace {

using protocol::ScramHash;

// By Kafka's numbers, from 1 on.
constexpr std::array kNumberedHashes = {ScramHash::kSha256, ScramHash::kSha512};
constexpr std::size_t kLongestUser = 1024;

// What a request wants of one user: all of it is done, or nothing.
struct UserChange {
    AlteredUser result;
    std::map<std::string, std::string> secrets;  // By mechanism; "": it goes.
    bool is_in_file = false;                     // The credentials file defines the user.

    void refuse(ErrorCode error, const std::string& why) {
        result = {.error = error, .error_message = why};
    }
    void add(const std::string& user, std::int8_t mechanism, const NewSecret* given);
};

void UserChange::add(const std::string& user, std::int8_t mechanism, const NewSecret* given) {
    const auto is_visible = [](unsigned char c) { return c >= ' ' && c != 0x7F; };
    if (user.empty() || user.size() > kLongestUser || !std::ranges::all_of(user, is_visible))
        return refuse(ErrorCode::kUnacceptableCredential,
                      "a user name must have 1 to 1,024 bytes and no control characters");
    if (mechanism != 1 && mechanism != 2)
        return refuse(ErrorCode::kUnsupportedSaslMechanism,
                      "the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512");
    const ScramHash hash = kNumberedHashes[static_cast<std::size_t>(mechanism - 1)];
    std::string text;
    if (given != nullptr) {
        text = protocol::secret_text(protocol::secret_of_salted(
            hash, as_text(given->salted_password), std::string(as_text(given->salt)),
            static_cast<std::uint32_t>(given->rounds)));
        if (const auto checked = protocol::parse_secret(hash, text); !checked)
            return refuse(ErrorCode::kUnacceptableCredential,
                          checked.error().message.substr(0, kMaxMessage));
    }
    if (!secrets.emplace(protocol::mechanism_name(hash), std::move(text)).second)
        refuse(ErrorCode::kDuplicateResource,
               "the request changes the same SCRAM credential twice");
}

std::string defined_in_file(const std::string& user) {
    return fmt::format(
        "user '{}' is defined in the credentials file (users_file), which takes precedence; "
        "change that file on every broker and reload",
        user);
}

// Fails in every case, because the password of the file stays valid.  A deletion still removes a
// stored password, which would start to work once the user is removed from the file.
AlteredUser change_file_user(const AccessState& state, AccessChange& edits, const std::string& user,
                             const UserChange& change) {
    const bool only_deletes =
        std::ranges::all_of(change.secrets, [](const auto& each) { return each.second.empty(); });
    const bool was_removed = only_deletes && state.users.find(user) != nullptr;
    if (was_removed) edits.users[user] = {};
    return {user, ErrorCode::kPolicyViolation,
            defined_in_file(user) +
                (was_removed ? " (the unused password stored in the cluster was removed)" : "")};
}

AlteredUser change_user(const AccessState& state, AccessChange& edits, const std::string& user,
                        const UserChange& change) {
    if (change.result.error != ErrorCode::kNone)
        return {user, change.result.error, change.result.error_message};
    if (change.is_in_file) return change_file_user(state, edits, user, change);
    const StoredUser* const stored = state.users.find(user);
    auto secrets = stored != nullptr ? stored->credentials : protocol::Credentials();
    for (const auto& [mechanism, text] : change.secrets) {
        if (!text.empty())
            secrets[mechanism] = text;
        else if (secrets.erase(mechanism) == 0)
            return {user, ErrorCode::kResourceNotFound,
                    fmt::format("user '{}' has no {} credential", user, mechanism)};
    }
    edits.users[user] = std::move(secrets);
    return {user};
}

constexpr const char* kUserEntity = "user";
constexpr const char* kClientIdEntity = "client-id";
enum QuotaMatch : std::int8_t { kExactName, kDefaultName, kAnyName };

// Sets `key` to the entity.  Returns why the entity is invalid, or null.
const char* parse_entity(const std::vector<QuotaEntity>& entity, QuotaKey& key) {
    for (const auto& [type, name] : entity) {
        if (type != kUserEntity && type != kClientIdEntity)
            return "quotas can be set only for users and client ids, and not for addresses";
        if (name && (name->empty() || name->size() > kLongestUser))
            return "a user name or client id must have 1 to 1,024 bytes";
        std::optional<std::string>& part = type == kUserEntity ? key.user : key.client_id;
        if (part) return "the entity of a quota names the same type twice";
        part = name.value_or("");
    }
    return entity.empty() ? "the entity of a quota must have a user, a client id or both" : nullptr;
}

// Returns why the change is invalid, or null.
const char* fault_of(const QuotaKey& key, const QuotaChange& change) {
    if (std::ranges::find(protocol::kLimitNames, change.key) == protocol::kLimitNames.end())
        return "unknown quota; expected producer_byte_rate, consumer_byte_rate, "
               "request_percentage, controller_mutation_rate, request_rate or connections";
    if (change.removes) return nullptr;
    if (change.key == "connections" && key.client_id)
        return "the quota on connections can be set only for a user, without a client id";
    const bool is_positive = change.value > 0 && change.value <= protocol::kMaxQuota;
    if (protocol::is_fractional_quota(change.key))
        return is_positive || change.value > protocol::kMaxQuota ? nullptr
                                                                 : "a quota must be greater than 0";
    const bool is_count = is_positive && std::floor(change.value) == change.value;
    return is_count ? nullptr : "a quota must be a whole number of at least 1";
}

// Adds all changes of one entity to `edits`, or none of them.
AlteredQuota alter_quota(const AccessState& state, const AlterableQuota& quota,
                         AccessChange& edits) {
    QuotaKey key;
    if (const char* const fault = parse_entity(quota.entity, key))
        return {ErrorCode::kInvalidRequest, fault, quota.entity};
    protocol::QuotaValues values;
    if (const auto edited = edits.quotas.find(key); edited != edits.quotas.end())
        values = edited->second;
    else if (const StoredQuota* const stored = state.find_quota(key))
        values = stored->values;
    for (const QuotaChange& change : quota.changes) {
        if (const char* const fault = fault_of(key, change))
            return {ErrorCode::kInvalidRequest, fault, quota.entity};
        values.erase(change.key);
        if (!change.removes) values[change.key] = std::min(change.value, protocol::kMaxQuota);
    }
    edits.quotas[key] = std::move(values);
    return {.entity = quota.entity};
}

// Returns the error that Kafka reports for these filters, if any.
std::pair<ErrorCode, const char*> check_filters(const std::vector<QuotaFilter>& filters) {
    std::set<std::string> types;
    for (const auto& [type, match_type, match] : filters) {
        if (type.empty() || !types.insert(type).second)
            return {ErrorCode::kInvalidRequest, "each quota filter needs its own entity type"};
        if (type != kUserEntity && type != kClientIdEntity && type != "ip")
            return {ErrorCode::kUnsupportedVersion,
                    "the entity type of a quota filter must be user, client-id or ip"};
        if (match_type < kExactName || match_type > kAnyName ||
            (match_type == kExactName && !match))
            return {ErrorCode::kInvalidRequest,
                    "a quota filter must match a name, the default, or any name"};
    }
    if (types.contains("ip") && types.size() > 1)
        return {ErrorCode::kInvalidRequest,
                "a quota filter for ip cannot be combined with one for user or client-id"};
    return {ErrorCode::kNone, nullptr};
}

bool passes(const DescribeClientQuotasRequest& request, const QuotaKey& key) {
    if (request.is_strict && request.filters.size() != (key.user && key.client_id ? 2U : 1U))
        return false;
    return std::ranges::all_of(request.filters, [&](const QuotaFilter& filter) {
        const auto& name = filter.type == kUserEntity ? key.user : key.client_id;
        if (filter.type == "ip" || !name) return false;
        return filter.match_type == kAnyName ||
               (filter.match_type == kDefaultName ? name->empty() : filter.match == name);
    });
}

DescribedQuota describe_quota(const StoredQuota& quota) {
    DescribedQuota described;
    const auto add_part = [&](const char* type, const std::optional<std::string>& name) {
        if (name) described.entity.push_back({type, name->empty() ? std::nullopt : name});
    };
    add_part(kUserEntity, quota.entity.user);
    add_part(kClientIdEntity, quota.entity.client_id);
    for (const auto& [key, value] : quota.values) described.values.push_back({key, value});
    return described;
}

}  // namespace

void handle(const Context& context, DescribeUserScramCredentialsRequest request, Call call) {
    DescribeUserScramCredentialsResponse response;
    if (!call.asker.may(Operation::kDescribe, Resource::kCluster)) {
        response.error = ErrorCode::kClusterAuthorizationFailed;
        return call.answer(response);
    }
    const auto state = stored_access(context);
    std::vector<UserName> users = std::move(request.users).value_or(std::vector<UserName>());
    if (users.empty())
        state->users.for_each([&](const StoredUser& user) { users.push_back({user.name}); });
    for (const auto& [name] : users) {
        DescribedUser user{name};
        for (std::size_t i = 0; i < kNumberedHashes.size(); ++i)
            if (const auto secret = state->secret(name, kNumberedHashes[i]))
                user.secrets.push_back(
                    {static_cast<std::int8_t>(i + 1), static_cast<std::int32_t>(secret->rounds)});
        const bool is_in_file =
            context.guard != nullptr && context.guard->file_users().contains(name);
        if (user.secrets.empty())
            user = {name, ErrorCode::kResourceNotFound,
                    is_in_file ? defined_in_file(name)
                               : fmt::format("user '{}' has no SCRAM credentials", name)};
        response.users.push_back(std::move(user));
    }
    call.answer(response);
}

void handle(const Context& context, AlterUserScramCredentialsRequest request, Call call) {
    std::map<std::string, UserChange> changes;
    for (const DeletedSecret& each : request.deletions)
        changes[each.name].add(each.name, each.mechanism, nullptr);
    for (const NewSecret& each : request.upsertions)
        changes[each.name].add(each.name, each.mechanism, &each);
    // Else whoever may log in, or need not, could make himself a way in that outlasts his own.
    if (context.guard == nullptr ||
        (context.guard->file_rules() == nullptr && !context.options.lets_clients_change_users))
        for (auto& [user, change] : changes)
            change.refuse(ErrorCode::kSecurityDisabled,
                          "users cannot be changed while authorization is off; set acl_file "
                          "to a file with a line such as 'super ADMIN'");
    for (auto& [user, change] : changes)
        change.is_in_file = context.guard != nullptr && context.guard->file_users().contains(user);
    edit_book(context, std::move(call), Operation::kAlter,
              [changes = std::move(changes)](const AccessState& state, AccessChange& edits) {
                  AlterUserScramCredentialsResponse response;
                  for (const auto& [user, change] : changes)
                      response.results.push_back(change_user(state, edits, user, change));
                  return response;
              });
}

void handle(const Context& context, DescribeClientQuotasRequest request, Call call) {
    if (!call.asker.may(Operation::kDescribeConfigs, Resource::kCluster))
        return call.answer(
            DescribeClientQuotasResponse{.error = ErrorCode::kClusterAuthorizationFailed});
    if (const auto [error, why] = check_filters(request.filters); error != ErrorCode::kNone)
        return call.answer(DescribeClientQuotasResponse{.error = error, .error_message = why});
    QuotaKey first;  // The entries of one user are adjacent.
    for (const QuotaFilter& filter : request.filters)
        if (filter.type == kUserEntity && filter.match_type == kExactName)
            first = normalize({filter.match});
    std::vector<DescribedQuota> entries;
    stored_access(context)->quotas.scan(
        [&](const StoredQuota& quota) { return quota.normalized < first; },
        [&](const StoredQuota& quota) {
            if (passes(request, quota.entity)) entries.push_back(describe_quota(quota));
            return !first.user || quota.normalized.user == first.user;
        });
    call.answer(DescribeClientQuotasResponse{.entries = std::move(entries)});
}

void handle(const Context& context, AlterClientQuotasRequest request, Call call) {
    edit_book(context, std::move(call), Operation::kAlterConfigs,
              [request = std::move(request)](const AccessState& state, AccessChange& edits) {
                  AlterClientQuotasResponse response;
                  for (const AlterableQuota& quota : request.entries)
                      response.results.push_back(alter_quota(state, quota, edits));
                  if (request.validate_only) edits = {};
                  return response;
              });
}

}  // namespace walrus::node::kafka
