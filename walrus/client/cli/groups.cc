#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "walrus/client/cli/print.h"
#include "walrus/client/cli/start_position.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/client/kafka_groups.h"

namespace walrus::client {
namespace {

struct GroupsArguments {
    std::vector<std::string> groups;
    std::string group;  // Of a reset, as those below.
    std::string topic;
    std::int32_t partition = -1;
    std::string to;
};

Result<std::unique_ptr<KafkaAdmin>> open(const Context& context) {
    auto options = context.kafka_options();
    if (!options) return std::move(options).error();
    return KafkaAdmin::open(std::move(*options));
}

std::int64_t total_lag(const GroupDescription& group) {
    std::int64_t lag = 0;
    for (const GroupPosition& position : group.positions) lag += position.lag();
    return lag;
}

ExitCode list(const Context& context, const GroupsArguments&) {
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    KafkaGroups groups(**admin);
    const auto listed = groups.list();
    if (!listed) return context.fail(listed.error());
    Json all = Json::array();
    Table table({"GROUP", "STATE", "MEMBERS>", "PARTITIONS>", "LAG>"});
    for (const GroupListing& listing : *listed) {
        const auto group = groups.describe(listing.name);
        // Gone since it was listed.
        if (!group && group.error().code == Errc::kNotFound) continue;
        if (!group) return context.fail(group.error());
        const std::int64_t lag = total_lag(*group);
        all.push_back({{"group", group->name},
                       {"state", group->state},
                       {"members", group->members.size()},
                       {"partitions", group->positions.size()},
                       {"lag", lag}});
        table.add({group->name, group->state, std::to_string(group->members.size()),
                   std::to_string(group->positions.size()), std::to_string(lag)});
    }
    if (context.json())
        print_json_list(context, all);
    else
        table.print(context);
    return context.finish();
}

Json group_json(const GroupDescription& group) {
    Json json = {{"group", group.name},        {"state", group.state},
                 {"assignor", group.assignor}, {"coordinator", group.coordinator},
                 {"lag", total_lag(group)},    {"members", Json::array()},
                 {"partitions", Json::array()}};
    for (const GroupMember& member : group.members)
        json["members"].push_back(
            {{"id", member.id}, {"client_id", member.client_id}, {"host", member.host}});
    for (const GroupPosition& position : group.positions) {
        Json at = {{"topic", position.topic},     {"partition", position.partition},
                   {"committed_offset", nullptr}, {"start_offset", position.start},
                   {"end_offset", position.end},  {"lag", position.lag()},
                   {"member", position.member}};
        if (position.committed) at["committed_offset"] = *position.committed;
        json["partitions"].push_back(std::move(at));
    }
    return json;
}

void print_group(const Context& context, const GroupDescription& group) {
    print_line("group {}: {}, members {}, lag {}", group.name, group.state, group.members.size(),
               total_lag(group));
    Table table({"TOPIC", "PARTITION>", "COMMITTED>", "END>", "LAG>", "MEMBER"});
    for (const GroupPosition& position : group.positions)
        table.add({position.topic, std::to_string(position.partition),
                   position.committed ? std::to_string(*position.committed) : "-",
                   std::to_string(position.end), std::to_string(position.lag()),
                   position.member.empty() ? "-" : position.member});
    table.print(context);
}

ExitCode describe(const Context& context, const GroupsArguments& arguments) {
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    KafkaGroups groups(**admin);
    Json all = Json::array();
    for (const std::string& name : arguments.groups) {
        const auto group = groups.describe(name);
        if (!group) return context.fail(group.error());
        if (context.json())
            all.push_back(group_json(*group));
        else
            print_group(context, *group);
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

ExitCode remove(const Context& context, const GroupsArguments& arguments) {
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    if (!context.confirmed(
            fmt::format("Delete these consumer groups and their committed offsets: {}?",
                        fmt::join(arguments.groups, ", "))))
        return ExitCode::kUsage;
    KafkaGroups groups(**admin);
    Json all = Json::array();
    for (const std::string& name : arguments.groups) {
        if (const Status deleted = groups.remove(name); !deleted)
            return context.fail(deleted.error());
        all.push_back({{"group", name}, {"deleted", true}});
        if (!context.json()) print_line("deleted {}", name);
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

ExitCode reset(const Context& context, const GroupsArguments& arguments) {
    const auto to = parse_start_position(arguments.to);
    if (!to) return context.fail(to.error());
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    const auto topic = (*admin)->topic(arguments.topic);
    if (!topic) return context.fail(topic.error());
    auto offsets = resolve_start(*to, **admin, *topic);
    if (!offsets) return context.fail(offsets.error());
    if (arguments.partition >= 0)
        std::erase_if(*offsets, [&](const auto& at) { return at.first != arguments.partition; });
    if (offsets->empty())
        return context.fail({Errc::kNotFound, fmt::format("topic {} has no partition {}",
                                                          arguments.topic, arguments.partition)});
    KafkaGroups groups(**admin);
    const std::string& name = arguments.group;
    if (const Status done = groups.commit(name, arguments.topic, *offsets); !done)
        return context.fail(done.error());
    Json all = Json::array();
    for (const auto& [partition, offset] : *offsets) {
        all.push_back({{"group", name},
                       {"topic", arguments.topic},
                       {"partition", partition},
                       {"offset", offset}});
        if (!context.json())
            print_line("group {} reset to offset {} of topic {}, partition {}", name, offset,
                       arguments.topic, partition);
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

using GroupsVerb = ExitCode (*)(const Context&, const GroupsArguments&);

void on_chosen(CLI::App* verb, Context& context, std::shared_ptr<GroupsArguments> arguments,
               GroupsVerb run) {
    verb->callback([&context, arguments = std::move(arguments), run] {
        context.work = [&context, arguments, run] { return run(context, *arguments); };
    });
}

}  // namespace

void add_groups(CLI::App& app, Context& context) {
    CLI::App* groups =
        app.add_subcommand("groups", "List, describe, reset and delete consumer groups");
    groups->require_subcommand(1);
    groups->footer("\nExamples:\n  walrus-cli groups list\n  walrus-cli groups describe billing");
    const auto arguments = std::make_shared<GroupsArguments>();

    CLI::App* verb =
        groups->add_subcommand("list", "List all consumer groups with their state and total lag");
    verb->footer("\nExamples:\n  walrus-cli groups list\n  walrus-cli -o jsonl groups list");
    on_chosen(verb, context, arguments, list);

    verb = groups->add_subcommand("describe",
                                  "Show the members, committed offsets and lag of consumer groups");
    verb->footer(
        "\nExamples:\n  walrus-cli groups describe billing\n"
        "  walrus-cli -o json groups describe billing | jq '.[].lag'");
    verb->add_option("group", arguments->groups, "Consumer group ids")->required();
    on_chosen(verb, context, arguments, describe);

    verb = groups->add_subcommand("reset", "Reset a consumer group's committed offsets");
    verb->footer(
        "\nExamples:\n  walrus-cli groups reset billing orders --to beginning\n"
        "  walrus-cli groups reset billing orders --to 2026-11-23T18:30\n"
        "  walrus-cli groups reset billing orders --partition 0 --to 1234\n\n"
        "Stop the group's consumers first. The command fails if the group has members.");
    verb->alias("reset-offsets");
    verb->add_option("group", arguments->group, "Consumer group id")->required();
    verb->add_option("topic", arguments->topic, "Topic whose offsets are reset")->required();
    verb->add_option(
            "--to", arguments->to,
            "New position: beginning, end, an offset, -N for the last N records, or a time")
        ->required();
    verb->add_option("--partition", arguments->partition,
                     "Reset only this partition (default: all partitions)")
        ->check(CLI::NonNegativeNumber);
    on_chosen(verb, context, arguments, reset);

    verb = groups->add_subcommand("delete", "Delete consumer groups and their committed offsets");
    verb->footer(
        "\nExamples:\n  walrus-cli groups delete billing --yes\n\n"
        "Stop the group's consumers first. The command fails if the group has members.");
    verb->add_option("group", arguments->groups, "Consumer group ids")->required();
    on_chosen(verb, context, arguments, remove);
}

}  // namespace walrus::client
