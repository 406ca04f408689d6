#include "walrus/client/cli/quotas.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <array>
#include <memory>
#include <optional>
#include <set>

#include "walrus/client/cli/cluster/cluster_request.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/protocol/kafka/user_messages.h"

namespace walrus::client {
namespace {

using namespace protocol::kafka;

struct QuotaKind {
    const char* name;  // As in AlterClientQuotas.
    const char* flags;
    const char* description;
    bool is_bytes;
};

constexpr std::array<QuotaKind, 4> kQuotaKinds = {{
    {"producer_byte_rate", "--produce,--producer-byte-rate", "produce rate in bytes per second",
     true},
    {"consumer_byte_rate", "--consume,--consumer-byte-rate", "fetch rate in bytes per second",
     true},
    {"request_rate", "--requests,--request-rate", "number of requests per second", false},
    {"connections", "--connections", "number of open connections", false},
}};

constexpr const char* kUserHelp = "User name, or '*' for the default quotas of all users";

struct QuotaArguments {
    std::string user;
    std::map<std::string, std::optional<std::uint64_t>> values;  // For `set`, by quota name.
    std::set<std::string> selected;                              // For `delete`, by quota name.
};

// Sets the given quotas of `user`.  The value 0 deletes a quota.
Status alter_quotas(const Context& context, const std::string& user, const Quotas& changes) {
    AlterableQuota quota{{{"user"}}};
    if (user != "*") quota.entity[0].name = user;
    for (const auto& [name, value] : changes)
        quota.changes.push_back({name, static_cast<double>(value), value == 0});
    const auto response = ask_cluster<AlterClientQuotasResponse>(
        context, AlterClientQuotasRequest{{quota}},
        fmt::format("cannot change the quotas of user {}", user));
    return response ? Status() : Status(response.error());
}

ExitCode list_quotas(const Context& context) {
    const auto users = read_quotas(context);
    if (!users) return context.fail(users.error());
    Json all = Json::array();
    Table table({"USER", "QUOTA", "VALUE>"});
    for (const auto& [user, quotas] : *users) {
        all.push_back({{"name", user}, {"quotas", quotas}});
        for (const auto& [name, value] : quotas) table.add({user, name, std::to_string(value)});
    }
    context.json() ? print_json_list(context, all) : table.print(context);
    return context.finish();
}

ExitCode set_quotas(const Context& context, const QuotaArguments& arguments) {
    Quotas changes;
    for (const auto& [name, value] : arguments.values)
        if (value) changes[name] = *value;
    if (changes.empty())
        return context.usage("no quota given; specify at least one, such as --produce 10MiB");
    if (const Status altered = alter_quotas(context, arguments.user, changes); !altered)
        return context.fail(altered.error());
    if (context.json())  // Scripts depend on this value of "result".
        print_json(context, {{"name", arguments.user}, {"result", "limits set"}});
    else if (!context.quiet)
        print_line("user {}: quotas set", arguments.user);
    return context.finish();
}

ExitCode delete_quotas(const Context& context, const QuotaArguments& arguments) {
    auto users = read_quotas(context);
    if (!users) return context.fail(users.error());
    Quotas changes;
    for (const auto& quota : (*users)[arguments.user])
        if (arguments.selected.empty() || arguments.selected.contains(quota.first))
            changes[quota.first] = 0;
    if (changes.empty())
        return context.fail({Errc::kNotFound, fmt::format("user {} has no such quota; `walrus-cli "
                                                          "quotas list` shows all quotas",
                                                          arguments.user)});
    if (const Status altered = alter_quotas(context, arguments.user, changes); !altered)
        return context.fail(altered.error());
    if (context.json())
        print_json(context, {{"name", arguments.user}, {"result", "quotas deleted"}});
    else if (!context.quiet)
        print_line("user {}: quotas deleted", arguments.user);
    return context.finish();
}

void add_delete_quotas(CLI::App& parent, Context& context) {
    const auto arguments = std::make_shared<QuotaArguments>();
    CLI::App* command = parent.add_subcommand("delete", "Delete some or all quotas of a user");
    command->footer(
        "\nExamples:\n  walrus-cli quotas delete alice\n"
        "  walrus-cli quotas delete alice --connections\n\n"
        "Without an option, all quotas of the user are deleted. The default quotas then apply.");
    command->add_option("name", arguments->user, kUserHelp)->required();
    for (const QuotaKind& kind : kQuotaKinds)
        command->add_flag_callback(
            kind.flags, [arguments, name = kind.name] { arguments->selected.insert(name); },
            fmt::format("Delete the quota on the {}", kind.description));
    command->callback([&context, arguments] {
        context.work = [&context, arguments] { return delete_quotas(context, *arguments); };
    });
}

}  // namespace

Result<std::map<std::string, Quotas>> read_quotas(const Context& context) {
    const auto response = ask_cluster<DescribeClientQuotasResponse>(
        context, DescribeClientQuotasRequest{}, "cannot list quotas");
    if (!response) return response.error();
    std::map<std::string, Quotas> users;
    if (!response->entries) return users;
    for (const DescribedQuota& entry : *response->entries) {
        // Kafka also has quotas for client ids and addresses.
        if (entry.entity.size() != 1 || entry.entity[0].type != "user") continue;
        for (const auto& [name, value] : entry.values)
            users[entry.entity[0].name.value_or("*")][name] = static_cast<std::uint64_t>(value);
    }
    return users;
}

void add_set_quotas(CLI::App& parent, const std::string& name, const std::string& help,
                    Context& context) {
    const auto arguments = std::make_shared<QuotaArguments>();
    CLI::App* command = parent.add_subcommand(name, help);
    command->footer(fmt::format(
        "\nExamples:\n  walrus-cli {0} {1} alice --produce 10MiB --connections 20\n"
        "  walrus-cli {0} {1} '*' --consume 50MiB\n\n"
        "Quotas apply per broker. A client that exceeds a rate quota is throttled. A connection\n"
        "that exceeds the connection quota is closed. The value 0 deletes a quota.",
        parent.get_name(), name));
    command->add_option("name", arguments->user, kUserHelp)->required();
    for (const QuotaKind& kind : kQuotaKinds) {
        CLI::Option* option = command->add_option(kind.flags, arguments->values[kind.name],
                                                  fmt::format("Maximum {}", kind.description));
        if (kind.is_bytes) option->transform(CLI::AsSizeValue(true).description("SIZE"));
    }
    command->callback([&context, arguments] {
        context.work = [&context, arguments] { return set_quotas(context, *arguments); };
    });
}

void add_quotas(CLI::App& app, Context& context) {
    CLI::App* quotas = app.add_subcommand("quotas", "Manage the quotas of users");
    quotas->require_subcommand(1);
    quotas->footer(
        "\nExamples:\n  walrus-cli quotas set alice --produce 10MiB\n  walrus-cli quotas list");
    quotas->add_subcommand("list", "List the quotas of all users")
        ->footer("\nExamples:\n  walrus-cli quotas list\n  walrus-cli -o json quotas list")
        ->callback([&context] { context.work = [&context] { return list_quotas(context); }; });
    add_set_quotas(*quotas, "set", "Set quotas for a user, or the default quotas", context);
    add_delete_quotas(*quotas, context);
}

}  // namespace walrus::client
