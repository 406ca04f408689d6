// The users that the cluster keeps: their secrets and their limits.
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
        "user '{}' is defined in the credentials file (client_users), which takes precedence; "
        "change that file on every broker and reload",
        user);
}

// Fails in every case, because the password of the file stays valid.  A deletion still removes a
// stored password, which would start to work once the user is removed from the file.
AlteredUser change_file_user(AccessBook& book, const std::string& user, const UserChange& change) {
    const bool only_deletes =
        std::ranges::all_of(change.secrets, [](const auto& each) { return each.second.empty(); });
    const bool was_removed = only_deletes && book.secrets.erase(user) > 0;
    return {user, ErrorCode::kPolicyViolation,
            defined_in_file(user) +
                (was_removed ? " (the unused password stored in the cluster was removed)" : "")};
}

AlteredUser change_user(AccessBook& book, const std::string& user, const UserChange& change) {
    if (change.result.error != ErrorCode::kNone)
        return {user, change.result.error, change.result.error_message};
    if (change.is_in_file) return change_file_user(book, user, change);
    auto secrets = book.secrets.contains(user) ? book.secrets[user] : decltype(change.secrets)();
    for (const auto& [mechanism, text] : change.secrets) {
        if (!text.empty())
            secrets[mechanism] = text;
        else if (secrets.erase(mechanism) == 0)
            return {user, ErrorCode::kResourceNotFound,
                    fmt::format("user '{}' has no {} credential", user, mechanism)};
    }
    book.secrets.erase(user);
    if (!secrets.empty()) book.secrets[user] = std::move(secrets);
    return {user};
}

// Why it cannot be, or null.
const char* fault_of(const AlterableQuota& quota) {
    if (quota.entity.size() != 1 || quota.entity[0].type != "user")
        return "quotas can be set only for users, and not for client ids or addresses";
    const std::optional<std::string>& name = quota.entity[0].name;
    if (name && (name->empty() || name->size() > kLongestUser))
        return "a user name must have 1 to 1,024 bytes";
    for (const QuotaChange& change : quota.changes) {
        // Strimzi's user operator removes every quota that it does not set.
        if (change.removes &&
            (change.key == "request_percentage" || change.key == "controller_mutation_rate"))
            continue;
        if (std::ranges::find(kLimitNames, change.key) == kLimitNames.end())
            return "unknown quota; expected producer_byte_rate, consumer_byte_rate, request_rate "
                   "or connections";
        const bool is_count =
            change.value >= 1 && change.value <= 0x1p63 && std::floor(change.value) == change.value;
        if (!change.removes && !is_count) return "a quota must be a whole number of at least 1";
    }
    return nullptr;
}

}  // namespace

void handle(const Context& context, DescribeUserScramCredentialsRequest request, Call call) {
    DescribeUserScramCredentialsResponse response;
    if (!call.asker.may(Operation::kDescribe, Resource::kCluster)) {
        response.error = ErrorCode::kClusterAuthorizationFailed;
        return call.answer(response);
    }
    const auto book = book_of(context);
    std::vector<UserName> users = std::move(request.users).value_or(std::vector<UserName>());
    if (users.empty())
        for (const auto& [name, secrets] : book->secrets) users.push_back({name});
    for (const auto& [name] : users) {
        DescribedUser user{name};
        for (std::size_t i = 0; i < kNumberedHashes.size(); ++i)
            if (const auto secret = book->secret(name, kNumberedHashes[i]))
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
    if (context.guard == nullptr || context.guard->file_rules() == nullptr)
        for (auto& [user, change] : changes)
            change.refuse(ErrorCode::kSecurityDisabled,
                          "users cannot be changed while authorization is off; set acl_file "
                          "(client_rules) to a file with a line such as 'super ADMIN'");
    for (auto& [user, change] : changes)
        change.is_in_file = context.guard != nullptr && context.guard->file_users().contains(user);
    edit_book(context, std::move(call), Operation::kAlter,
              [changes = std::move(changes)](AccessBook& book) {
                  AlterUserScramCredentialsResponse response;
                  for (const auto& [user, change] : changes)
                      response.results.push_back(change_user(book, user, change));
                  return response;
              });
}

void handle(const Context& context, DescribeClientQuotasRequest request, Call call) {
    if (!call.asker.may(Operation::kDescribeConfigs, Resource::kCluster))
        return call.answer(
            DescribeClientQuotasResponse{.error = ErrorCode::kClusterAuthorizationFailed});
    const auto is_meant = [&](const std::string& user) {
        if (request.filters.size() != 1) return request.filters.empty() && !request.is_strict;
        const QuotaFilter& filter = request.filters[0];
        return filter.type == "user" &&
               (filter.match_type == 2 || filter.match.value_or("") == user);
    };
    std::vector<DescribedQuota> entries;
    const auto book = book_of(context);
    for (const auto& [user, limits] : book->limits) {
        if (!is_meant(user)) continue;
        entries.push_back({{{"user", user.empty() ? std::nullopt : std::optional(user)}}});
        for (const auto& [key, value] : limits)
            entries.back().values.push_back({key, static_cast<double>(value)});
    }
    call.answer(DescribeClientQuotasResponse{.entries = std::move(entries)});
}

void handle(const Context& context, AlterClientQuotasRequest request, Call call) {
    edit_book(
        context, std::move(call), Operation::kAlterConfigs,
        [request = std::move(request)](AccessBook& book) {
            AlterClientQuotasResponse response;
            for (const AlterableQuota& quota : request.entries) {
                const char* const fault = fault_of(quota);
                response.results.push_back({.entity = quota.entity});
                if (fault != nullptr)
                    response.results.back() = {ErrorCode::kInvalidRequest, fault, quota.entity};
                if (fault != nullptr || request.validate_only) continue;
                auto& limits = book.limits[quota.entity[0].name.value_or("")];
                for (const QuotaChange& change : quota.changes) {
                    limits.erase(change.key);
                    if (!change.removes)
                        limits[change.key] = static_cast<std::uint64_t>(change.value);
                }
            }
            std::erase_if(book.limits, [](const auto& user) { return user.second.empty(); });
            return response;
        });
}

}  // namespace walrus::node::kafka
