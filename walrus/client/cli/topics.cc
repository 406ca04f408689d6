#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <memory>

#include "walrus/base/amount.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/client/kafka_admin.h"

namespace walrus::client {
namespace {

struct TopicsArguments {
    std::vector<std::string> topics;
    NewTopic made;
    std::vector<std::string> config;
    std::vector<std::string> back_to_default;
    bool if_not_exists = false;
    bool if_exists = false;
    bool names_only = false;
};

Result<std::unique_ptr<KafkaAdmin>> open(const Context& context) {
    auto options = context.kafka_options();
    if (!options) return std::move(options).error();
    return KafkaAdmin::open(std::move(*options));
}

// --- list ---

ExitCode list(const Context& context, const TopicsArguments& arguments) {
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    const auto cluster = (*admin)->cluster();
    if (!cluster) return context.fail(cluster.error());
    Json all = Json::array();
    Table table({"TOPIC", "PARTITIONS>", "REPLICAS>"});
    for (const TopicInfo& topic : cluster->topics) {
        const std::size_t replicas =
            topic.partitions.empty() ? 0 : topic.partitions.front().replicas.size();
        if (arguments.names_only) {
            print_line("{}", topic.name);
            continue;
        }
        all.push_back({{"topic", topic.name},
                       {"partitions", topic.partitions.size()},
                       {"replicas", replicas}});
        table.add({topic.name, std::to_string(topic.partitions.size()), std::to_string(replicas)});
    }
    if (!arguments.names_only) {
        if (context.json())
            print_json_list(context, all);
        else
            table.print(context);
    }
    return context.finish();
}

// --- describe ---

Json partition_json(const PartitionInfo& partition, const PartitionOffsets& offsets) {
    return {{"partition", partition.id},      {"leader", partition.leader},
            {"replicas", partition.replicas}, {"in_sync", partition.in_sync},
            {"start_offset", offsets.start},  {"end_offset", offsets.end}};
}

void print_topic(const Context& context, const TopicInfo& topic,
                 const std::vector<PartitionOffsets>& offsets) {
    print_line("topic {}", topic.name);
    Table table({"PARTITION>", "LEADER>", "REPLICAS", "IN SYNC", "START>", "END>"});
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
        const PartitionInfo& partition = topic.partitions[i];
        table.add({std::to_string(partition.id), std::to_string(partition.leader),
                   fmt::format("{}", fmt::join(partition.replicas, ",")),
                   fmt::format("{}", fmt::join(partition.in_sync, ",")),
                   std::to_string(offsets[i].start), std::to_string(offsets[i].end)});
    }
    table.print(context);
}

ExitCode describe(const Context& context, const TopicsArguments& arguments) {
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    Json all = Json::array();
    for (const std::string& name : arguments.topics) {
        const auto topic = (*admin)->topic(name);
        if (!topic) return context.fail(topic.error());
        const auto offsets = (*admin)->offsets(*topic);
        if (!offsets) return context.fail(offsets.error());
        if (!context.json()) {
            print_topic(context, *topic, *offsets);
            continue;
        }
        Json partitions = Json::array();
        for (std::size_t i = 0; i < topic->partitions.size(); ++i)
            partitions.push_back(partition_json(topic->partitions[i], (*offsets)[i]));
        all.push_back({{"topic", name}, {"partitions", std::move(partitions)}});
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

// --- create and delete ---

ExitCode create(const Context& context, const TopicsArguments& arguments) {
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    Json all = Json::array();
    for (const std::string& name : arguments.topics) {
        NewTopic topic = arguments.made;
        topic.name = name;
        const Status created = (*admin)->create_topic(topic);
        const bool there = !created && created.error().code == Errc::kAlreadyExists;
        if (!created && !(there && arguments.if_not_exists)) return context.fail(created.error());
        all.push_back({{"topic", name}, {"created", !there}});
        if (!context.json()) print_line("{} {}", there ? "exists" : "created", name);
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

ExitCode remove(const Context& context, const TopicsArguments& arguments) {
    const std::string question =
        fmt::format("Permanently delete these topics and all their records: {}?",
                    fmt::join(arguments.topics, ", "));
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    if (!context.confirmed(question)) return ExitCode::kUsage;
    Json all = Json::array();
    for (const std::string& name : arguments.topics) {
        const Status deleted = (*admin)->delete_topic(name);
        const bool absent = !deleted && deleted.error().code == Errc::kNotFound;
        if (!deleted && !(absent && arguments.if_exists)) return context.fail(deleted.error());
        all.push_back({{"topic", name}, {"deleted", !absent}});
        if (!context.json()) print_line("{} {}", absent ? "absent" : "deleted", name);
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

// --- config ---

ExitCode config(const Context& context, const TopicsArguments& arguments) {
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    Json all = Json::array();
    Table table({"NAME", "VALUE", "SOURCE"});
    for (const std::string& name : arguments.topics) {
        const auto entries = (*admin)->topic_config(name);
        if (!entries) return context.fail(entries.error());
        for (const ConfigEntry& entry : *entries) {
            Json json = {{"topic", name},
                         {"name", entry.name},
                         {"value", nullptr},
                         {"source", entry.source},
                         {"default", entry.is_default},
                         {"read_only", entry.read_only}};
            if (entry.value) json["value"] = *entry.value;
            all.push_back(std::move(json));
            table.add({entry.name, entry.value.value_or("(hidden)"), entry.source});
        }
    }
    if (context.json())
        print_json_list(context, all);
    else
        table.print(context);
    return context.finish();
}

// --- alter, add-partitions ---

ExitCode alter(const Context& context, const TopicsArguments& arguments) {
    std::vector<std::pair<std::string, std::optional<std::string>>> changes;
    for (const std::string& text : arguments.config) {
        const auto setting = parse_setting(text);
        if (!setting) return context.fail(setting.error());
        changes.emplace_back(*setting);
    }
    for (const std::string& name : arguments.back_to_default)
        changes.emplace_back(name, std::nullopt);
    if (arguments.made.replication_factor > 0)
        changes.emplace_back("walrus.replication.factor",
                             std::to_string(arguments.made.replication_factor));
    if (changes.empty())
        return context.fail({Errc::kInvalidArgument,
                             "nothing to alter; specify --config name=value, --unset name or "
                             "--replication-factor N"});
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    Json all = Json::array();
    for (const std::string& name : arguments.topics) {
        if (const Status changed = (*admin)->change_topic_config(name, changes); !changed)
            return context.fail(changed.error());
        all.push_back({{"topic", name}, {"altered", true}});
        if (!context.json()) print_line("altered {}", name);
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

ExitCode add_partitions(const Context& context, const TopicsArguments& arguments) {
    const auto admin = open(context);
    if (!admin) return context.fail(admin.error());
    Json all = Json::array();
    for (const std::string& name : arguments.topics) {
        if (const Status grown = (*admin)->set_partitions(name, arguments.made.partitions); !grown)
            return context.fail(grown.error());
        all.push_back({{"topic", name}, {"partitions", arguments.made.partitions}});
        if (!context.json()) print_line("{} has {} partitions", name, arguments.made.partitions);
    }
    if (context.json()) print_json_list(context, all);
    return context.finish();
}

// --- the command line ---

using TopicsVerb = ExitCode (*)(const Context&, const TopicsArguments&);

CLI::App* add(CLI::App* topics, const char* name, const char* help, const char* examples) {
    CLI::App* verb = topics->add_subcommand(name, help);
    verb->footer(std::string("\nExamples:\n") + examples);
    return verb;
}

void on_chosen(CLI::App* verb, Context& context, std::shared_ptr<TopicsArguments> arguments,
               TopicsVerb run) {
    verb->callback([&context, arguments = std::move(arguments), run] {
        context.work = [&context, arguments, run] { return run(context, *arguments); };
    });
}

void add_create(CLI::App* topics, Context& context,
                const std::shared_ptr<TopicsArguments>& arguments) {
    CLI::App* verb = add(topics, "create", "Create topics",
                         "  walrus-cli topics create orders\n"
                         "  walrus-cli topics create clicks -p 4 -c retention.ms=3600000\n"
                         "  walrus-cli topics create orders --if-not-exists");
    verb->add_option("topic", arguments->topics, "Topic names")->required();
    verb->add_option("-p,--partitions", arguments->made.partitions,
                     "Number of partitions (default: the broker's default_partitions)")
        ->check(CLI::Range(1, 100'000));
    verb->add_option("-r,--replication-factor,--replicas", arguments->made.replication_factor,
                     "Number of replicas of each partition (default: the cluster's default)")
        ->check(CLI::Range(1, 100));
    verb->add_option("-c,--config", arguments->config,
                     "Set a topic config (name=value), such as retention.ms=7d; can be repeated")
        ->allow_extra_args(false);
    verb->add_flag("--if-not-exists", arguments->if_not_exists,
                   "Do not fail if the topic already exists");
    verb->callback([&context, arguments] {
        context.work = [&context, arguments] {
            for (const std::string& text : arguments->config) {
                auto setting = parse_setting(text);
                if (!setting) return context.fail(setting.error());
                arguments->made.config.push_back(std::move(*setting));
            }
            return create(context, *arguments);
        };
    });
}

void add_changes(CLI::App* topics, Context& context,
                 const std::shared_ptr<TopicsArguments>& arguments) {
    CLI::App* verb = add(
        topics, "alter", "Change the configs or the replication factor of topics",
        "  walrus-cli topics alter orders -c retention.ms=3600000\n"
        "  walrus-cli topics alter orders --unset retention.ms\n"
        "  walrus-cli topics alter orders --replication-factor 3\n\n"
        "New replicas are created while the topic stays available. `topics describe` shows them.");
    verb->add_option("topic", arguments->topics, "Topic names")->required();
    verb->add_option("-c,--config", arguments->config,
                     "Set a topic config (name=value), such as retention.ms=7d; can be repeated")
        ->allow_extra_args(false);
    verb->add_option("--unset", arguments->back_to_default,
                     "Reset this topic config to its default; can be repeated")
        ->allow_extra_args(false);
    verb->add_option("-r,--replication-factor,--replicas", arguments->made.replication_factor,
                     "New replication factor; also applies to existing records")
        ->check(CLI::Range(1, 16));
    on_chosen(verb, context, arguments, alter);

    verb = add(
        topics, "add-partitions", "Increase the number of partitions of topics",
        "  walrus-cli topics add-partitions orders -p 8\n\n"
        "Adding partitions changes which partition a key maps to. Existing records do not move.");
    verb->add_option("topic", arguments->topics, "Topic names")->required();
    verb->add_option("-p,--partitions", arguments->made.partitions,
                     "New total number of partitions")
        ->required()
        ->check(CLI::Range(1, 100'000));
    on_chosen(verb, context, arguments, add_partitions);
}

}  // namespace

Result<std::pair<std::string, std::string>> parse_setting(const std::string& text) {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos || equals == 0)
        return Error{Errc::kInvalidArgument, "--config " + text + ": expected name=value"};
    const std::string name = text.substr(0, equals);
    return std::pair(name, without_unit(name, text.substr(equals + 1)));
}

void add_topics(CLI::App& app, Context& context) {
    CLI::App* topics =
        app.add_subcommand("topics", "Create, list, describe, alter, delete and restore topics");
    topics->require_subcommand(1);
    topics->footer(
        "\nExamples:\n  walrus-cli topics list\n  walrus-cli topics create orders -p 4\n"
        "  walrus-cli topics SUBCOMMAND --help");
    const auto arguments = std::make_shared<TopicsArguments>();

    CLI::App* verb = add(topics, "list", "List all topics",
                         "  walrus-cli topics list\n  walrus-cli -o jsonl topics list");
    verb->add_flag("--names", arguments->names_only, "Print only the topic names, one per line");
    on_chosen(verb, context, arguments, list);

    verb = add(topics, "describe", "Show the leader, replicas and offsets of each partition",
               "  walrus-cli topics describe orders\n  walrus-cli -o json topics describe orders");
    verb->add_option("topic", arguments->topics, "Topic names")->required();
    on_chosen(verb, context, arguments, describe);

    add_create(topics, context, arguments);

    add_changes(topics, context, arguments);

    verb = add(topics, "delete", "Delete topics and all their records",
               "  walrus-cli topics delete orders\n  walrus-cli topics delete orders clicks --yes");
    verb->add_option("topic", arguments->topics, "Topic names")->required();
    verb->add_flag("--if-exists", arguments->if_exists, "Do not fail if the topic does not exist");
    on_chosen(verb, context, arguments, remove);

    add_topic_restore(*topics, context);

    verb = add(topics, "config", "Show the configs of topics and the source of each value",
               "  walrus-cli topics config orders\n  walrus-cli -o json topics config orders");
    verb->add_option("topic", arguments->topics, "Topic names")->required();
    on_chosen(verb, context, arguments, config);
}

}  // namespace walrus::client
