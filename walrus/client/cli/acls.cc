// walrus-cli acls: the rules that the cluster keeps, in the words of walrusd's client_rules.
#include <CLI/CLI.hpp>
#include <algorithm>

#include "walrus/client/cli/cluster_request.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/protocol/kafka/access_messages.h"

namespace walrus::client {
namespace {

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

Result<std::vector<AclCreation>> acls_of(const AclArguments& arguments) {
    const std::size_t colon = arguments.on.find(':');
    AclCreation acl{acl_number(kAclResources, arguments.on.substr(0, colon)), "kafka-cluster"};
    if (acl.resource_type == 0 || (colon == std::string::npos) != (arguments.on == "cluster"))
        return Error{
            Errc::kInvalidArgument,
            "'" + arguments.on + "' must be topic:NAME, group:NAME, transaction:ID or cluster"};
    if (colon != std::string::npos) acl.resource_name = arguments.on.substr(colon + 1);
    if (acl.resource_name.size() > 1 && acl.resource_name.ends_with('*')) {
        acl.resource_name.pop_back();
        acl.pattern_type = PatternType::kPrefixed;
    }
    acl.entry = {(arguments.who.starts_with("User:") ? "" : "User:") + arguments.who,
                 arguments.host, 0,
                 arguments.verdict == "allow" ? Permission::kAllow : Permission::kDeny};
    std::vector<AclCreation> acls;
    for (const std::string& word : CLI::detail::split(arguments.operations, ',')) {
        acl.entry.operation = acl_number(kAclOperations, word);
        if (acl.entry.operation == 0)
            return Error{Errc::kInvalidArgument, "'" + word + "' is no operation; there are " +
                                                     CLI::detail::join(kAclOperations, ", ")};
        acls.push_back(acl);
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
    const auto answer = ask_cluster<DescribeAclsResponse>(context, request, "cannot list rules");
    if (!answer) return context.fail(answer.error());
    std::vector<AclCreation> acls;
    for (const AclResource& on : answer->resources)
        for (const AclEntry& entry : on.acls)
            acls.push_back({on.type, on.name, on.pattern_type, entry});
    return print_acls(context, acls);
}

ExitCode create_acls(const Context& context, const std::vector<AclCreation>& acls) {
    const auto answer =
        ask_cluster<CreateAclsResponse>(context, CreateAclsRequest{acls}, "cannot add the rule");
    return answer ? print_acls(context, acls) : context.fail(answer.error());
}

ExitCode remove_acls(const Context& context, const std::vector<AclCreation>& acls) {
    DeleteAclsRequest request;
    for (const auto& [type, name, pattern, entry] : acls)
        request.filters.push_back(
            {type, name, pattern, entry.principal, entry.host, entry.operation, entry.permission});
    const auto answer = ask_cluster<DeleteAclsResponse>(context, request, "cannot remove the rule");
    if (!answer) return context.fail(answer.error());
    std::vector<AclCreation> removed;
    for (const AclDeletionResult& result : answer->results)
        for (const DeletedAcl& each : result.deleted) removed.push_back(each.acl);
    if (removed.empty())
        return context.fail(
            {Errc::kNotFound, "there is no such rule; `walrus-cli acls list` shows all"});
    return print_acls(context, removed);
}

}  // namespace

void add_acls(CLI::App& app, Context& context) {
    CLI::App* noun = app.add_subcommand("acls", "What each client may do");
    noun->require_subcommand(1);
    noun->add_subcommand("list", "All rules, those of client_rules too")
        ->footer("\nExamples:\n  walrus-cli acls list -o json")
        ->callback([&context] { context.work = [&context] { return list_acls(context); }; });
    const auto arguments = std::make_shared<AclArguments>();
    const auto add = [&](const std::string& name, const char* about, auto change) {
        CLI::App* verb = noun->add_subcommand(name, about);
        verb->footer("\nExamples:\n  walrus-cli acls " + name +
                     " allow alice read,write topic:orders\n  walrus-cli acls " + name +
                     " deny '*' delete 'topic:audit-*'");
        verb->add_option("rule", arguments->verdict, "A denial wins")
            ->check(CLI::IsMember({"allow", "deny"}))
            ->required();
        verb->add_option("who", arguments->who, "A user, a certificate's subject, ANONYMOUS or *")
            ->required();
        verb->add_option("what", arguments->operations,
                         "all, or read,write,create,delete,alter,...")
            ->required();
        verb->add_option("on", arguments->on, "topic:NAME, group:NAME, transaction:ID or cluster")
            ->required();
        verb->add_option("--from", arguments->host, "Only from this address");
        verb->callback([&context, arguments, change] {
            context.work = [&context, arguments, change] {
                const auto acls = acls_of(*arguments);
                return acls ? change(context, *acls) : context.usage(acls.error().message);
            };
        });
    };
    add("add", "Add a rule, for all nodes", create_acls);
    add("remove", "Take one back", remove_acls);
}

}  // namespace walrus::client
