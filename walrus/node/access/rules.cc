#include "walrus/node/access/rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <utility>

#include "walrus/broker/topics/topic_config_table.h"
#include "walrus/net/tls/distinguished_name.h"
#include "walrus/node/access/acl_tokens.h"

namespace walrus::node {
namespace {

struct OperationName {
    Operation operation;
    std::string_view name;
};
constexpr std::array kOperations = {
    OperationName{Operation::kRead, "read"},
    OperationName{Operation::kWrite, "write"},
    OperationName{Operation::kCreate, "create"},
    OperationName{Operation::kDelete, "delete"},
    OperationName{Operation::kAlter, "alter"},
    OperationName{Operation::kDescribe, "describe"},
    OperationName{Operation::kClusterAction, "cluster-action"},
    OperationName{Operation::kDescribeConfigs, "describe-configs"},
    OperationName{Operation::kAlterConfigs, "alter-configs"},
    OperationName{Operation::kIdempotentWrite, "idempotent-write"},
};

constexpr std::uint32_t bit(Operation operation) {
    return std::uint32_t{1} << static_cast<unsigned>(operation);
}

constexpr std::uint32_t bits(auto... operations) {
    return (bit(operations) | ...);
}

// Who may do one of the first may also do the second.
constexpr std::array<std::pair<std::uint32_t, std::uint32_t>, 2> kImplied = {{
    {bits(Operation::kRead, Operation::kWrite, Operation::kDelete, Operation::kAlter),
     bit(Operation::kDescribe)},
    {bit(Operation::kAlterConfigs), bit(Operation::kDescribeConfigs)},
}};

// Returns the operations that requests can need on a type of resource.
constexpr std::uint32_t operations_of(Resource resource) {
    using enum Operation;
    switch (resource) {
        case Resource::kTopic:
            return bits(kRead, kWrite, kCreate, kDelete, kAlter, kDescribe, kDescribeConfigs,
                        kAlterConfigs);
        case Resource::kGroup:
            return bits(kRead, kDelete, kDescribe, kDescribeConfigs, kAlterConfigs);
        case Resource::kCluster:
            return bits(kCreate, kDelete, kAlter, kDescribe, kClusterAction, kDescribeConfigs,
                        kAlterConfigs, kIdempotentWrite);
        case Resource::kTransaction: return bits(kWrite, kDescribe);
    }
    return 0;
}

std::string operation_names(std::uint32_t operations) {
    std::vector<std::string_view> names;
    for (const OperationName& each : kOperations)
        if ((operations & bit(each.operation)) != 0) names.push_back(each.name);
    return fmt::format("{}", fmt::join(names, ", "));
}

bool can_match_topic(const std::string& name, bool is_prefix) {
    return broker::check_topic_name(name) || (is_prefix && broker::check_topic_name(name + "x"));
}

// "CN=*.example.org" is the subject of a wildcard certificate, and not a pattern.
bool has_wildcard(std::string principal) {
    for (std::size_t at = 0; (at = principal.find("=*.", at)) != std::string::npos;)
        principal.erase(++at, 1);
    return principal != "*" && principal.find('*') != std::string::npos;
}

// Returns true for a list such as "User:a, User:b", which would be the name of one principal.
bool is_comma_separated(std::string principals) {
    std::erase(principals, ' ');
    return principals.find(",User:") != std::string::npos;
}

}  // namespace

std::string_view operation_name(Operation operation) {
    const auto known = std::ranges::find(kOperations, operation, &OperationName::operation);
    return known == kOperations.end() ? "" : known->name;
}

Result<std::uint32_t> parse_operation(std::string_view name) {
    const std::string keyword = to_keyword(name);
    std::uint32_t operations = 0;
    for (const OperationName& each : kOperations)
        if (keyword == "all" || keyword == to_keyword(each.name)) operations |= bit(each.operation);
    if (operations != 0) return operations;
    return Error{Errc::kInvalidArgument, fmt::format("unknown operation '{}'; expected all, {}",
                                                     name, operation_names(~0U))};
}

bool is_subject(std::string_view principal) {
    return net::distinguished_name_key(principal.substr(0, principal.find('=') + 1)).has_value();
}

std::string resource_text(Resource resource, std::string_view name) {
    if (resource == Resource::kCluster) return "the cluster";
    if (resource == Resource::kTransaction) return "transaction " + std::string(name);
    return (resource == Resource::kTopic ? "topic " : "group ") + std::string(name);
}

void Rule::set_host(std::string_view text) {
    host = text == "*" ? "" : text;
    addresses.clear();
    if (!host.empty()) addresses = parse_hosts(host).value_or(std::vector<AddressRange>());
}

std::string Rule::why_ineffective() const {
    if (has_wildcard(who))
        return fmt::format(
            "principal '{}' is not a supported pattern; list the principals, or use * alone for "
            "all of them",
            who);
    if (on == Resource::kTopic && !can_match_topic(name, is_prefix))
        return fmt::format(
            "'{}{}' can match no topic; a topic name has only a-z, A-Z, 0-9, '.', '_' and '-', and "
            "* works only at the end",
            name, is_prefix ? "*" : "");
    if (on && (operations & operations_of(*on)) == 0)
        return fmt::format(
            "no request needs '{}' on {}; the operations there are {}", operation_names(operations),
            resource_text(*on, name.empty() ? "*" : name), operation_names(operations_of(*on)));
    if (!host.empty() && addresses.empty()) return parse_hosts(host).error().message;
    return {};
}

void Rule::add_implied() {
    for (const auto& [one, also] : kImplied)
        if (allows && (operations & one) != 0) operations |= also;
}

Result<std::shared_ptr<const Rules>> Rules::with_settings(const std::string& super_users,
                                                          bool allows_without_acl) const {
    constexpr std::string_view kUserType = "User:";
    const auto all = std::make_shared<Rules>(*this);
    all->allows_without_acl_ = allows_without_acl;
    std::istringstream list(super_users);
    for (std::string entry; std::getline(list >> std::ws, entry, ';');) {
        entry.erase(entry.find_last_not_of(" \t\r\n") + 1);
        if (entry.empty()) continue;
        // In Kafka, User:* is not a wildcard here.
        if (!entry.starts_with(kUserType) || entry == kUserType || entry == "User:*" ||
            is_comma_separated(entry))
            return Error{Errc::kInvalidArgument,
                         fmt::format("super_users (super.users): '{}' must be User:NAME; separate "
                                     "several with semicolons",
                                     entry)};
        Rule rule{.allows = true, .operations = *parse_operation("all"), .is_super = true};
        rule.who = entry.substr(kUserType.size());
        all->rules_.push_back(std::move(rule));
    }
    return std::shared_ptr<const Rules>(all);
}

bool Rules::is_unprotected(Resource resource, std::string_view name) const {
    return allows_without_acl_ && std::ranges::none_of(rules_, [&](const Rule& rule) {
               if (!rule.on) return !rule.is_super;
               return *rule.on == resource &&
                      (rule.is_prefix ? name.starts_with(rule.name) : name == rule.name);
           });
}

bool Rule::has_all_operations() const {
    return std::ranges::all_of(kOperations, [&](const OperationName& each) {
        return (operations & bit(each.operation)) != 0;
    });
}

bool Rule::is_about(Operation operation, Resource resource, std::string_view resource_name) const {
    if ((operations & bit(operation)) == 0) return false;
    if (!on) return true;
    if (*on != resource) return false;
    return is_prefix ? resource_name.starts_with(name) : resource_name == name;
}

}  // namespace walrus::node
