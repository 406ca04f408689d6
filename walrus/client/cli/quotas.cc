#include "walrus/client/cli/quotas.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cmath>
#include <memory>
#include <optional>
#include <set>

#include "walrus/client/cli/cluster/cluster_request.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/size_option.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/protocol/access_book.h"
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

constexpr std::array<QuotaKind, 6> kQuotaKinds = {{
    {"producer_byte_rate", "--produce,--producer-byte-rate", "produce rate in bytes per second",
     true},
    {"consumer_byte_rate", "--consume,--consumer-byte-rate", "fetch rate in bytes per second",
     true},
    {"request_rate", "--requests,--request-rate", "number of requests per second", false},
    {"request_percentage", "--request-percentage",
     "time for handling requests, in percent of one thread", false},
    {"controller_mutation_rate", "--controller-mutation-rate",
     "number of partitions created or deleted per second", false},
    {"connections", "--connections", "number of open connections", false},
}};

struct QuotaArguments {
    std::string user;
    std::string client_id;
    std::map<std::string, std::optional<std::uint64_t>> counts;  // For `set`, by quota name.
    std::map<std::string, std::optional<double>> fractions;
    std::set<std::string> selected;  // For `delete`, by quota name.

    // Returns a text such as "user alice, client id billing".
    std::string owner_text() const {
        if (client_id.empty()) return "user " + user;
        return (user.empty() ? "" : "user " + user + ", ") + "client id " + client_id;
    }
};

// Adds the user and the client id to a subcommand, which runs `work` if one of them is given.
void add_quota_owner(CLI::App& command, Context& context,
                     const std::shared_ptr<QuotaArguments>& arguments,
                     ExitCode (*work)(const Context&, const QuotaArguments&)) {
    // An unset shell variable must not widen the quota to other clients.
    const auto is_named = [](const std::string& name) -> std::string {
        return name.empty() ? "the name must not be empty; use '*' for the default" : "";
    };
    command
        .add_option("name", arguments->user,
                    "User name, or '*' for the default quotas of all users")
        ->check(is_named);
    command
        .add_option("--client-id", arguments->client_id,
                    "Client id, or '*' for the default quotas of all client ids")
        ->check(is_named);
    command.callback([&context, arguments, work] {
        context.work = [&context, arguments, work] {
            if (arguments->user.empty() && arguments->client_id.empty())
                return context.usage("a user name, --client-id or both are required");
            return work(context, *arguments);
        };
    });
}

Json quota_owner_json(const std::string& user, const std::string& client_id) {
    Json json = {{"name", user.empty() ? Json() : Json(user)}};
    if (!client_id.empty()) json["client_id"] = client_id;
    return json;
}

// Sets the given quotas, and prints the result.  The value 0 deletes a quota.
ExitCode alter_quotas(const Context& context, const QuotaArguments& arguments,
                      const protocol::QuotaValues& changes, bool deletes) {
    AlterableQuota quota;
    for (const auto& [type, name] :
         {std::pair("user", arguments.user), std::pair("client-id", arguments.client_id)})
        if (!name.empty())
            quota.entity.push_back({type, name == "*" ? std::nullopt : std::optional(name)});
    for (const auto& [name, value] : changes) quota.changes.push_back({name, value, value == 0});
    const auto response = ask_cluster<AlterClientQuotasResponse>(
        context, AlterClientQuotasRequest{{quota}},
        fmt::format("cannot change the quotas of {}", arguments.owner_text()));
    if (!response) return context.fail(response.error());
    Json json = quota_owner_json(arguments.user, arguments.client_id);
    json["result"] = deletes ? "quotas deleted" : "limits set";  // Scripts depend on these values.
    if (context.json())
        print_json(context, json);
    else if (!context.quiet)
        print_line("{}: quotas {}", arguments.owner_text(), deletes ? "deleted" : "set");
    return context.finish();
}

ExitCode list_quotas(const Context& context) {
    const auto owners = read_quotas(context);
    if (!owners) return context.fail(owners.error());
    const bool has_client_ids =
        std::ranges::any_of(*owners, [](const auto& each) { return !each.first.second.empty(); });
    Json all = Json::array();
    Table table = has_client_ids ? Table({"USER", "CLIENT-ID", "QUOTA", "VALUE>"})
                                 : Table({"USER", "QUOTA", "VALUE>"});
    const auto cell = [](const std::string& name) { return name.empty() ? "-" : name; };
    for (const auto& [owner, quotas] : *owners) {
        all.emplace_back(quota_owner_json(owner.first, owner.second))["quotas"] = quotas;
        for (const auto& quota : quotas.items()) {
            std::vector<std::string> row = {cell(owner.first), quota.key(), quota.value().dump()};
            if (has_client_ids) row.insert(row.begin() + 1, cell(owner.second));
            table.add(row);
        }
    }
    context.json() ? print_json_list(context, all) : table.print(context);
    return context.finish();
}

ExitCode set_quotas(const Context& context, const QuotaArguments& arguments) {
    protocol::QuotaValues changes;
    for (const auto& [name, value] : arguments.counts)
        if (value) changes[name] = static_cast<double>(*value);
    for (const auto& [name, value] : arguments.fractions)
        if (value) changes[name] = *value;
    if (changes.empty())
        return context.usage("no quota given; specify at least one, such as --produce 10MiB");
    return alter_quotas(context, arguments, changes, false);
}

ExitCode delete_quotas(const Context& context, const QuotaArguments& arguments) {
    auto owners = read_quotas(context);
    if (!owners) return context.fail(owners.error());
    protocol::QuotaValues changes;
    for (const auto& quota : (*owners)[{arguments.user, arguments.client_id}].items())
        if (arguments.selected.empty() || arguments.selected.contains(quota.key()))
            changes[quota.key()] = 0;
    if (changes.empty())
        return context.fail(
            {Errc::kNotFound,
             fmt::format("{} has no such quota; `walrus-cli quotas list` shows all quotas",
                         arguments.owner_text())});
    return alter_quotas(context, arguments, changes, true);
}

void add_delete_quotas(CLI::App& parent, Context& context) {
    const auto arguments = std::make_shared<QuotaArguments>();
    CLI::App* command =
        parent.add_subcommand("delete", "Delete some or all quotas of a user or client id");
    command->footer(
        "\nExamples:\n  walrus-cli quotas delete alice\n"
        "  walrus-cli quotas delete alice --connections\n\n"
        "If no quota is selected, all of them are deleted. The default quotas then apply.");
    add_quota_owner(*command, context, arguments, delete_quotas);
    for (const QuotaKind& kind : kQuotaKinds)
        command->add_flag_callback(
            kind.flags, [arguments, name = kind.name] { arguments->selected.insert(name); },
            fmt::format("Delete the quota on the {}", kind.description));
}

}  // namespace

Result<std::map<QuotaOwner, Json>> read_quotas(const Context& context) {
    const auto response = ask_cluster<DescribeClientQuotasResponse>(
        context, DescribeClientQuotasRequest{}, "cannot list quotas");
    if (!response) return response.error();
    std::map<QuotaOwner, Json> owners;
    if (!response->entries) return owners;
    for (const DescribedQuota& entry : *response->entries) {
        QuotaOwner owner;
        for (const auto& [type, name] : entry.entity) {
            if (type == "user") owner.first = name.value_or("*");
            if (type == "client-id") owner.second = name.value_or("*");
        }
        if (owner == QuotaOwner()) continue;  // Kafka also has quotas for addresses.
        for (const auto& [name, value] : entry.values) {
            const bool is_count =
                value >= 0 && value <= protocol::kMaxQuota && std::floor(value) == value;
            owners[owner][name] = is_count ? Json(static_cast<std::uint64_t>(value)) : Json(value);
        }
    }
    return owners;
}

void add_set_quotas(CLI::App& parent, const std::string& name, const std::string& help,
                    Context& context) {
    const auto arguments = std::make_shared<QuotaArguments>();
    CLI::App* command = parent.add_subcommand(name, help);
    command->footer(fmt::format(
        "\nExamples:\n  walrus-cli {0} {1} alice --produce 10MiB --connections 20\n"
        "  walrus-cli {0} {1} '*' --consume 50MiB\n"
        "  walrus-cli {0} {1} --client-id billing --request-percentage 25\n\n"
        "Quotas apply per broker. A client that exceeds a rate quota is throttled. A connection\n"
        "that exceeds the connection quota is closed. The value 0 deletes a quota.",
        parent.get_name(), name));
    add_quota_owner(*command, context, arguments, set_quotas);
    for (const QuotaKind& kind : kQuotaKinds) {
        const std::string text = fmt::format("Maximum {}", kind.description);
        CLI::Option* option =
            protocol::is_fractional_quota(kind.name)
                ? command->add_option(kind.flags, arguments->fractions[kind.name], text)
                : command->add_option(kind.flags, arguments->counts[kind.name], text);
        if (kind.is_bytes) option->transform(decimal_size());
    }
}

void add_quotas(CLI::App& app, Context& context) {
    CLI::App* quotas = app.add_subcommand("quotas", "Manage the quotas of users and client ids");
    quotas->require_subcommand(1);
    quotas->footer(
        "\nExamples:\n  walrus-cli quotas set alice --produce 10MiB\n  walrus-cli quotas list");
    quotas->add_subcommand("list", "List all quotas")
        ->footer("\nExamples:\n  walrus-cli quotas list\n  walrus-cli -o json quotas list")
        ->callback([&context] { context.work = [&context] { return list_quotas(context); }; });
    add_set_quotas(*quotas, "set", "Set quotas for a user or client id, or the default quotas",
                   context);
    add_delete_quotas(*quotas, context);
}

}  // namespace walrus::client
