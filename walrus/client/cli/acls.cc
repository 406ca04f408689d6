// walrus-cli acls: the ACLs that the cluster stores, in the syntax of walrusd's ACL file.
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <sstream>
#include <tuple>

#include "walrus/client/cli/cluster/cluster_request.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/protocol/kafka/access_messages.h"

namespace walrus::client {
namespace {

// Splits a list and trims its items.  An empty list has one empty item.
std::vector<std::string> comma_separated(const std::string& list) {
    constexpr const char* kSpace = " \t\r\n";
    std::vector<std::string> items;
    std::istringstream stream(list);
    for (std::string item; std::getline(stream, item, ',');) {
        item.erase(0, item.find_first_not_of(kSpace));
        items.push_back(item.substr(0, item.find_last_not_of(kSpace) + 1));
    }
    if (items.empty()) items.emplace_back();
    return items;
}

using namespace protocol::kafka;
using AclWords = std::vector<std::string>;

// By Kafka's numbers, from 2 on.
const AclWords kAclOperations = {"all",
                                 "read",
                                 "write",
                                 "create",
                                 "delete",
                                 "alter",
                                 "describe",
                                 "cluster-action",
                                 "describe-configs",
                                 "alter-configs",
                                 "idempotent-write"};
const AclWords kAclResources = {"topic", "group", "cluster", "transaction"};

// 0: it is none of them.
std::int8_t acl_number(const AclWords& words, const std::string& word) {
    const auto found = std::ranges::find(words, word);
    return static_cast<std::int8_t>(found == words.end() ? 0 : found - words.begin() + 2);
}

std::string acl_word(const AclWords& words, std::int8_t number) {
    const auto index = static_cast<std::size_t>(number - 2);
    return index < words.size() ? words[index] : std::to_string(number);
}

struct AclArguments {
    std::string verdict;
    std::string who;
    std::string operations;
    std::string on;
    std::string host = "*";
};

// Returns one ACL for each operation in `arguments`, which name a single resource.
Result<std::vector<AclCreation>> acls_of_resource(const AclArguments& arguments) {
    const std::size_t colon = arguments.on.find(':');
    AclCreation acl{acl_number(kAclResources, arguments.on.substr(0, colon)), "kafka-cluster"};
    if (acl.resource_type == 0 || (colon == std::string::npos) != (arguments.on == "cluster"))
        return Error{
            Errc::kInvalidArgument,
            fmt::format(
                "invalid resource '{}': expected topic:NAME, group:NAME, transaction:ID or cluster",
                arguments.on)};
    if (colon != std::string::npos) acl.resource_name = arguments.on.substr(colon + 1);
    if (acl.resource_name.size() > 1 && acl.resource_name.ends_with('*')) {
        acl.resource_name.pop_back();
        acl.pattern_type = PatternType::kPrefixed;
    }
    acl.entry = {(arguments.who.starts_with("User:") ? "" : "User:") + arguments.who,
                 arguments.host, 0,
                 arguments.verdict == "allow" ? Permission::kAllow : Permission::kDeny};
    std::vector<AclCreation> acls;
    for (const std::string& word : comma_separated(arguments.operations)) {
        acl.entry.operation = acl_number(kAclOperations, word);
        if (acl.entry.operation == 0)
            return Error{Errc::kInvalidArgument,
                         fmt::format("unknown operation '{}': expected one of {}", word,
                                     fmt::join(kAclOperations, ", "))};
        acls.push_back(acl);
    }
    return acls;
}

// Returns the ACLs that `arguments` describe.  "topic:a,b" stands for two topics, because a topic
// name cannot contain a comma.  `with_unsplit` adds the ACL for the literal name "a,b", which
// earlier releases stored.
Result<std::vector<AclCreation>> acls_of(AclArguments arguments, bool with_unsplit) {
    constexpr std::string_view kTopic = "topic:";
    auto acls = acls_of_resource(arguments);
    if (!acls || !arguments.on.starts_with(kTopic) || arguments.on.find(',') == std::string::npos)
        return acls;
    if (!with_unsplit) acls->clear();
    for (const std::string& name : comma_separated(arguments.on.substr(kTopic.size()))) {
        arguments.on = name;
        if (!arguments.on.starts_with(kTopic)) arguments.on.insert(0, kTopic);
        const auto more = acls_of_resource(arguments);
        if (!more) return more.error();
        acls->insert(acls->end(), more->begin(), more->end());
    }
    return acls;
}

ExitCode print_acls(const Context& context, const std::vector<AclCreation>& acls) {
    Json all = Json::array();
    Table table({"RULE", "WHO", "WHAT", "ON", "FROM"});
    for (const auto& [type, name, pattern, entry] : acls) {
        std::string on = acl_word(kAclResources, type);
        if (on != "cluster") on += ":" + name + (pattern == PatternType::kPrefixed ? "*" : "");
        const AclWords row = {entry.permission == Permission::kAllow ? "allow" : "deny",
                              entry.principal.substr(entry.principal.find(':') + 1),
                              acl_word(kAclOperations, entry.operation), on, entry.host};
        table.add(row);
        all.push_back({{"rule", row[0]},
                       {"who", row[1]},
                       {"what", row[2]},
                       {"on", on},
                       {"from", entry.host}});
    }
    context.json() ? print_json_list(context, all) : table.print(context);
    return context.finish();
}

ExitCode list_acls(const Context& context) {
    const DescribeAclsRequest request{{.pattern_type = PatternType::kAny}};
    const auto answer = ask_cluster<DescribeAclsResponse>(context, request, "cannot list ACLs");
    if (!answer) return context.fail(answer.error());
    std::vector<AclCreation> acls;
    for (const AclResource& on : answer->resources)
        for (const AclEntry& entry : on.acls)
            acls.push_back({on.type, on.name, on.pattern_type, entry});
    std::ranges::sort(acls, {}, [](const AclCreation& acl) {
        return std::tie(acl.entry.permission, acl.entry.principal, acl.entry.host,
                        acl.entry.operation, acl.resource_type, acl.resource_name,
                        acl.pattern_type);
    });
    return print_acls(context, acls);
}

ExitCode create_acls(const Context& context, const std::vector<AclCreation>& acls) {
    const auto answer =
        ask_cluster<CreateAclsResponse>(context, CreateAclsRequest{acls}, "cannot add the ACL");
    if (!answer) return context.fail(answer.error());
    return print_acls(context, acls);
}

ExitCode remove_acls(const Context& context, const std::vector<AclCreation>& acls) {
    DeleteAclsRequest request;
    for (const auto& [type, name, pattern, entry] : acls)
        request.filters.push_back(
            {type, name, pattern, entry.principal, entry.host, entry.operation, entry.permission});
    const auto answer = ask_cluster<DeleteAclsResponse>(context, request, "cannot remove the ACL");
    if (!answer) return context.fail(answer.error());
    std::vector<AclCreation> removed;
    for (const AclDeletionResult& result : answer->results)
        for (const DeletedAcl& each : result.deleted) removed.push_back(each.acl);
    if (removed.empty())
        return context.fail(
            {Errc::kNotFound, "no ACL matches; `walrus-cli acls list` shows all ACLs"});
    return print_acls(context, removed);
}

}  // namespace

void add_acls(CLI::App& app, Context& context) {
    CLI::App* noun = app.add_subcommand("acls", "Manage access control lists (ACLs)");
    noun->require_subcommand(1);
    noun->footer(
        "\nExamples:\n  walrus-cli acls add allow alice read,write topic:orders\n"
        "  walrus-cli acls list\n\n"
        "A broker enforces ACLs only if acl_file, super_users or\n"
        "allow_everyone_if_no_acl_found is set.");
    noun->add_subcommand("list", "List the ACLs, including those from the controller's ACL file")
        ->footer(
            "\nExamples:\n"
            "  walrus-cli acls list\n"
            "  walrus-cli acls list -o json\n\n"
            "The columns are the permission (RULE), principal (WHO), operation (WHAT), resource "
            "(ON) and\n"
            "client address (FROM).")
        ->callback([&context] { context.work = [&context] { return list_acls(context); }; });
    const auto arguments = std::make_shared<AclArguments>();
    const auto add = [&](const std::string& name, const char* about, auto change) {
        CLI::App* verb = noun->add_subcommand(name, about);
        verb->footer("\nExamples:\n  walrus-cli acls " + name +
                     " allow alice read,write topic:orders\n  walrus-cli acls " + name +
                     " deny '*' delete 'topic:audit-*'");
        verb->add_option("permission", arguments->verdict,
                         "Permission; a matching deny ACL overrides any allow ACL")
            ->check(CLI::IsMember({"allow", "deny"}))
            ->required();
        verb->add_option("principal", arguments->who,
                         "Principal: a user name, a certificate subject, ANONYMOUS or *")
            ->required();
        verb->add_option(
                "what", arguments->operations,
                "Operations, separated by commas: all, read, write, create, delete, alter, "
                "describe, describe-configs, alter-configs, cluster-action, idempotent-write")
            ->required();
        verb->add_option("resource", arguments->on,
                         "Resource: topic:NAME[,NAME...], group:NAME, transaction:ID or cluster; a "
                         "trailing * matches a prefix")
            ->required();
        verb->add_option("--from,--host", arguments->host,
                         "Match only clients that connect from this IP address (default: any)");
        verb->callback([&context, arguments, change, is_removal = name == "remove"] {
            context.work = [&context, arguments, change, is_removal] {
                const auto acls = acls_of(*arguments, is_removal);
                return acls ? change(context, *acls) : context.usage(acls.error().message);
            };
        });
    };
    add("add", "Add an ACL to the cluster", create_acls);
    add("remove", "Remove an ACL", remove_acls);
}

}  // namespace walrus::client
