#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "walrus/base/amount.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/start_position.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/client/kafka_groups.h"

namespace walrus::client {
namespace {

struct GroupsArguments {
    std::vector<std::string> groups;
    std::string group;  // For the subcommands that take one group and one topic.
    std::string topic;
    std::int32_t partition = -1;
    std::string to;
    std::string type;
    std::vector<std::string> config;
    std::vector<std::string> unset;
};

Result<std::unique_ptr<KafkaAdmin>> open_group_admin(const Context& context) {
    auto options = context.kafka_options();
    if (!options) return std::move(options).error();
    return KafkaAdmin::open(std::move(*options));
}

KafkaGroups groups_of(const Context& context, KafkaAdmin& admin) {
    return {admin, [&context](std::string_view text) { context.warn(text); }};
}

const char* group_type_name(GroupType type) {
    return type == GroupType::kShare ? "share" : "consumer";
}

Json number_or_null(const std::optional<std::int64_t>& number) {
    return number ? Json(*number) : Json(nullptr);
}

std::string number_or_dash(const std::optional<std::int64_t>& number) {
    return number ? std::to_string(*number) : "-";
}

std::int64_t total_lag(const GroupDescription& group) {
    std::int64_t lag = 0;
    for (const GroupPosition& position : group.positions) lag += position.lag.value_or(0);
    return lag;
}

ExitCode list(const Context& context, const GroupsArguments&) {
    const auto admin = open_group_admin(context);
    if (!admin) return context.fail(admin.error());
    KafkaGroups groups = groups_of(context, **admin);
    const auto listed = groups.list();
    if (!listed) return context.fail(listed.error());
    const auto described = groups.describe(*listed);
    if (!described) return context.fail(described.error());
    Json all = Json::array();
    Table table({"GROUP", "STATE", "MEMBERS>", "PARTITIONS>", "LAG>", "TYPE"});
    for (const GroupDescription& group : *described) {
        const std::int64_t lag = total_lag(group);
        all.push_back({{"group", group.name},
                       {"state", group.state},
                       {"members", group.members.size()},
                       {"partitions", group.positions.size()},
                       {"lag", lag},
                       {"type", group_type_name(group.type)}});
        table.add({group.name, group.state, std::to_string(group.members.size()),
                   std::to_string(group.positions.size()), std::to_string(lag),
                   group_type_name(group.type)});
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
    json["type"] = group_type_name(group.type);
    for (const GroupMember& member : group.members) {
        Json partitions = Json::array();
        for (const auto& [topic, partition] : member.partitions)
            partitions.push_back({{"topic", topic}, {"partition", partition}});
        json["members"].push_back({{"id", member.id},
                                   {"client_id", member.client_id},
                                   {"host", member.host},
                                   {"partitions", std::move(partitions)}});
    }
    for (const GroupPosition& position : group.positions) {
        Json at = {{"topic", position.topic},
                   {"partition", position.partition},
                   {"committed_offset", nullptr},
                   {"start_offset", position.start},
                   {"end_offset", position.end},
                   {"lag", number_or_null(position.lag)},
                   {"member", ""}};
        if (group.type == GroupType::kShare) {
            at["share_start_offset"] = number_or_null(position.offset);
            at["members"] = position.members;
        } else {
            at["committed_offset"] = number_or_null(position.offset);
            if (!position.members.empty()) at["member"] = position.members.back();
        }
        json["partitions"].push_back(std::move(at));
    }
    return json;
}

// Returns a member's partitions in the form "jobs:0,1 mails:0".
std::string assignment_text(const GroupMember& member) {
    std::string text;
    const std::string* last_topic = nullptr;
    for (const auto& [topic, partition] : member.partitions) {
        if (last_topic != nullptr && *last_topic == topic)
            text += fmt::format(",{}", partition);
        else
            text += fmt::format("{}{}:{}", text.empty() ? "" : " ", topic, partition);
        last_topic = &topic;
    }
    return text.empty() ? "-" : text;
}

void print_share_group(const Context& context, const GroupDescription& group) {
    print_line("share group {}: {}, members {}, lag {}", group.name, group.state,
               group.members.size(), total_lag(group));
    Table partitions({"TOPIC", "PARTITION>", "START>", "END>", "LAG>", "MEMBERS>"});
    for (const GroupPosition& position : group.positions)
        partitions.add({position.topic, std::to_string(position.partition),
                        number_or_dash(position.offset), std::to_string(position.end),
                        number_or_dash(position.lag), std::to_string(position.members.size())});
    partitions.print(context);
    if (group.members.empty()) return;
    print_escaped_line("");
    Table members({"MEMBER", "CLIENT", "HOST", "ASSIGNMENT"});
    for (const GroupMember& member : group.members)
        members.add({member.id, member.client_id, member.host, assignment_text(member)});
    members.print(context);
}

void print_group(const Context& context, const GroupDescription& group) {
    if (group.type == GroupType::kShare) return print_share_group(context, group);
    print_line("group {}: {}, members {}, lag {}", group.name, group.state, group.members.size(),
               total_lag(group));
    Table table({"TOPIC", "PARTITION>", "COMMITTED>", "END>", "LAG>", "MEMBER"});
    for (const GroupPosition& position : group.positions)
        table.add({position.topic, std::to_string(position.partition),
                   number_or_dash(position.offset), std::to_string(position.end),
                   number_or_dash(position.lag),
                   position.members.empty() ? "-" : position.members.back()});
    table.print(context);
}

ExitCode describe(const Context& context, const GroupsArguments& arguments) {
    const auto admin = open_group_admin(context);
    if (!admin) return context.fail(admin.error());
    KafkaGroups groups = groups_of(context, **admin);
    Json all = Json::array();
    for (const std::string& name : arguments.groups) {
        const auto type = groups.type_of(name);
        if (!type) return context.fail(type.error());
        const auto group = groups.describe(name, *type);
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
    const auto admin = open_group_admin(context);
    if (!admin) return context.fail(admin.error());
    if (!context.confirmed(fmt::format("Delete these groups and their offsets: {}?",
                                       fmt::join(arguments.groups, ", "))))
        return ExitCode::kUsage;
    KafkaGroups groups = groups_of(context, **admin);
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
    const auto admin = open_group_admin(context);
    if (!admin) return context.fail(admin.error());
    auto topic = (*admin)->topic(arguments.topic);
    if (!topic) return context.fail(topic.error());
    // An offset must be valid only in the partitions that are reset.
    if (arguments.partition >= 0)
        std::erase_if(topic->partitions,
                      [&](const PartitionInfo& each) { return each.id != arguments.partition; });
    if (topic->partitions.empty())
        return context.fail({Errc::kNotFound, fmt::format("topic {} has no partition {}",
                                                          arguments.topic, arguments.partition)});
    const auto offsets = resolve_start(*to, **admin, *topic);
    if (!offsets) return context.fail(offsets.error());
    KafkaGroups groups = groups_of(context, **admin);
    const std::string& name = arguments.group;
    const auto existing = groups.type_of(name);
    if (!existing) return context.fail(existing.error());
    if (*existing == GroupType::kShare && arguments.type == "consumer")
        return context.fail(
            {Errc::kAlreadyExists,
             fmt::format("cannot reset consumer group {}: the id belongs to a share group", name)});
    const GroupType type = arguments.type == "share" ? GroupType::kShare : *existing;
    if (const Status done = groups.reset(name, type, arguments.topic, *offsets); !done)
        return context.fail(done.error());
    Json all = Json::array();
    for (const auto& [partition, offset] : *offsets) {
        all.push_back({{"group", name},
                       {"topic", arguments.topic},
                       {"partition", partition},
                       {"offset", offset},
                       {"type", group_type_name(type)}});
        if (!context.json())
            print_line("{} {} reset to offset {} of topic {}, partition {}",
                       type == GroupType::kShare ? "share group" : "group", name, offset,
                       arguments.topic, partition);
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

ExitCode delete_group_offsets(const Context& context, const GroupsArguments& arguments) {
    const auto admin = open_group_admin(context);
    if (!admin) return context.fail(admin.error());
    if (!context.confirmed(fmt::format("Delete the offsets of group {} in topic {}?",
                                       arguments.group, arguments.topic)))
        return ExitCode::kUsage;
    KafkaGroups groups = groups_of(context, **admin);
    if (const Status done = groups.remove_offsets(arguments.group, arguments.topic); !done)
        return context.fail(done.error());
    if (context.json())
        print_json(context,
                   {{"group", arguments.group}, {"topic", arguments.topic}, {"deleted", true}});
    else
        print_line("deleted the offsets of group {} in topic {}", arguments.group, arguments.topic);
    return context.finish();
}

ExitCode show_group_configs(const Context& context, const GroupsArguments& arguments) {
    const auto admin = open_group_admin(context);
    if (!admin) return context.fail(admin.error());
    KafkaGroups groups = groups_of(context, **admin);
    Json all = Json::array();
    for (const std::string& name : arguments.groups) {
        const auto entries = groups.config(name);
        if (!entries) return context.fail(entries.error());
        Table table({"NAME", "VALUE", "SOURCE"});
        for (const ConfigEntry& entry : *entries) {
            all.push_back({{"group", name},
                           {"name", entry.name},
                           {"value", entry.value ? Json(*entry.value) : Json(nullptr)},
                           {"source", entry.source},
                           {"default", entry.is_default},
                           {"read_only", entry.read_only}});
            table.add({entry.name, entry.value.value_or("-"), entry.source});
        }
        if (context.json()) continue;
        if (arguments.groups.size() > 1) print_line("group {}", name);
        table.print(context);
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

ExitCode alter_group_configs(const Context& context, const GroupsArguments& arguments) {
    GroupConfigChanges changes;
    for (const std::string& text : arguments.config) {
        const std::size_t equals = text.find('=');
        if (equals == std::string::npos || equals == 0)
            return context.usage(fmt::format("--config {}: expected name=value", text));
        const std::string name = text.substr(0, equals);
        changes.emplace_back(name, without_unit(name, text.substr(equals + 1)));
    }
    for (const std::string& name : arguments.unset) changes.emplace_back(name, std::nullopt);
    if (changes.empty())
        return context.usage("nothing to alter; specify --config name=value or --unset name");
    const auto admin = open_group_admin(context);
    if (!admin) return context.fail(admin.error());
    KafkaGroups groups = groups_of(context, **admin);
    Json all = Json::array();
    for (const std::string& name : arguments.groups) {
        if (const Status changed = groups.change_config(name, changes); !changed)
            return context.fail(changed.error());
        all.push_back({{"group", name}, {"altered", true}});
        if (!context.json()) print_line("altered {}", name);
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

void add_group_config_verbs(CLI::App* groups, Context& context,
                            const std::shared_ptr<GroupsArguments>& arguments) {
    CLI::App* verb =
        groups->add_subcommand("config", "Show the configs of groups and the source of each value");
    verb->footer(
        "\nExamples:\n  walrus-cli groups config workers\n"
        "  walrus-cli -o json groups config workers");
    verb->add_option("group", arguments->groups, "Group ids")->required();
    on_chosen(verb, context, arguments, show_group_configs);

    verb = groups->add_subcommand("alter", "Change the configs of groups");
    verb->footer(
        "\nExamples:\n  walrus-cli groups alter workers -c share.auto.offset.reset=earliest\n"
        "  walrus-cli groups alter workers --unset share.auto.offset.reset\n\n"
        "The group need not exist yet, and this command does not create it.");
    verb->add_option("group", arguments->groups, "Group ids")->required();
    verb->add_option("-c,--config", arguments->config,
                     "Set a group config (name=value), such as share.record.lock.duration.ms=45s; "
                     "can be repeated")
        ->allow_extra_args(false);
    verb->add_option("--unset", arguments->unset,
                     "Reset this group config to its default; can be repeated")
        ->allow_extra_args(false);
    on_chosen(verb, context, arguments, alter_group_configs);
}

}  // namespace

void add_groups(CLI::App& app, Context& context) {
    CLI::App* groups = app.add_subcommand("groups", "Manage consumer groups and share groups");
    groups->require_subcommand(1);
    groups->footer("\nExamples:\n  walrus-cli groups list\n  walrus-cli groups describe billing");
    const auto arguments = std::make_shared<GroupsArguments>();

    CLI::App* verb =
        groups->add_subcommand("list", "List all groups with their state, total lag and type");
    verb->footer("\nExamples:\n  walrus-cli groups list\n  walrus-cli -o jsonl groups list");
    on_chosen(verb, context, arguments, list);

    verb = groups->add_subcommand("describe", "Show the members, offsets and lag of groups");
    verb->footer(
        "\nExamples:\n  walrus-cli groups describe billing\n"
        "  walrus-cli -o json groups describe billing | jq '.[].lag'");
    verb->add_option("group", arguments->groups, "Group ids")->required();
    on_chosen(verb, context, arguments, describe);

    verb = groups->add_subcommand(
        "reset", "Reset a consumer group's committed offsets or a share group's start offsets");
    verb->footer(
        "\nExamples:\n  walrus-cli groups reset billing orders --to beginning\n"
        "  walrus-cli groups reset billing orders --to 2026-11-23T18:30\n"
        "  walrus-cli groups reset billing orders --partition 0 --to 1234\n"
        "  walrus-cli groups reset workers jobs --type share --to beginning\n\n"
        "Stop the group's consumers first. The command fails if the group has members.\n"
        "A share group delivers every record from the new start offset again.");
    verb->add_option("group", arguments->group, "Group id")->required();
    verb->add_option("topic", arguments->topic, "Topic whose offsets are reset")->required();
    verb->add_option(
            "--to", arguments->to,
            "New position: beginning, end, an offset, -N for the last N records, or a time")
        ->required();
    verb->add_option("--partition", arguments->partition,
                     "Reset only this partition (default: all partitions)")
        ->check(CLI::NonNegativeNumber);
    verb->add_option("--type", arguments->type,
                     "Type of the group (default: its current type, or consumer for a new group)")
        ->check(CLI::IsMember({"consumer", "share"}));
    on_chosen(verb, context, arguments, reset);

    verb = groups->add_subcommand("delete", "Delete groups and their offsets (configs are kept)");
    verb->footer(
        "\nExamples:\n  walrus-cli groups delete billing --yes\n\n"
        "Stop the group's consumers first. The command fails if the group has members.");
    verb->add_option("group", arguments->groups, "Group ids")->required();
    on_chosen(verb, context, arguments, remove);

    verb = groups->add_subcommand("delete-offsets", "Delete a group's offsets in one topic");
    verb->footer(
        "\nExamples:\n  walrus-cli groups delete-offsets billing orders --yes\n\n"
        "A share group must have no members. A consumer group must not subscribe to the topic.");
    verb->add_option("group", arguments->group, "Group id")->required();
    verb->add_option("topic", arguments->topic, "Topic whose offsets are deleted")->required();
    on_chosen(verb, context, arguments, delete_group_offsets);

    add_group_config_verbs(groups, context, arguments);
}

}  // namespace walrus::client
