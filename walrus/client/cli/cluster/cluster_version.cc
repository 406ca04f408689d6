#include "walrus/client/cli/cluster/cluster_version.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <vector>

namespace walrus::client {
namespace {

constexpr const char* kVersionPath = "/v1/cluster/version";

Result<Json> parse_response(const Result<HttpAnswer>& response) {
    if (!response) return response.error();
    Json document = Json::parse(response->body, nullptr, false);
    if (response->status != 200 || !document.contains("cluster_version"))
        return response_error(*response);
    if (!document["brokers"].is_array()) document["brokers"] = Json::array();
    return document;
}

ExitCode print_version(const Context& context, const Result<Json>& document) {
    if (!document) return context.fail(document.error());
    if (context.json()) {
        print_json(context, *document);
        return context.finish();
    }
    print_line("cluster version     {}", field_text(*document, "cluster_version"));
    print_line("max supported       {}", field_text(*document, "max_supported_version"));
    print_line("held                {}", field_text(*document, "held"));
    print_line("state               {}", field_text(*document, "state"));
    Table table({"BROKER>", "MAX VERSION>", "LIVE"});
    for (const Json& broker : (*document)["brokers"])
        table.add({field_text(broker, "node_id"), field_text(broker, "max_supported_version"),
                   field_text(broker, "live")});
    table.print(context);
    const ExitCode printed = context.finish();
    context.note(explain_cluster_version(*document));
    return printed;
}

// Returns the ids of the brokers that are down or do not support the newest version.
std::vector<std::string> awaited_brokers(const Json& document) {
    const std::string newest = field_text(document, "max_supported_version");
    std::vector<std::string> ids;
    for (const Json& broker : document["brokers"])
        if (field_text(broker, "max_supported_version") != newest ||
            field_text(broker, "live") != "yes")
            ids.push_back(field_text(broker, "node_id"));
    return ids;
}

// Returns the ids of the brokers that run with hold_cluster_version.
std::vector<std::string> holding_brokers(const Json& document) {
    std::vector<std::string> ids;
    for (const Json& broker : document["brokers"])
        if (field_text(broker, "holds") == "yes") ids.push_back(field_text(broker, "node_id"));
    return ids;
}

}  // namespace

Result<Json> read_cluster_version(const Context& context) {
    return parse_response(context.get(kVersionPath));
}

std::string explain_cluster_version(const Json& document) {
    const std::string state = field_text(document, "state");
    const std::string version = field_text(document, "cluster_version");
    const std::string newest = field_text(document, "max_supported_version");
    if (state == "current")
        return fmt::format("The cluster runs version {}, the newest that this broker supports.",
                           version);
    if (state == "held" && version == newest)
        return fmt::format(
            "The cluster runs version {} and will keep it through the next upgrade. To end the "
            "hold, run `walrus-cli cluster version release`.",
            version);
    if (const auto holding = holding_brokers(document); state == "held" && !holding.empty())
        return fmt::format(
            "The cluster is held at version {}, so brokers can be rolled back. To allow version "
            "{}, restart these brokers without hold_cluster_version: {}.",
            version, newest, fmt::join(holding, ", "));
    if (state == "held")
        return fmt::format(
            "The cluster is held at version {}, so brokers can be rolled back. To allow version "
            "{}, run `walrus-cli cluster version release`.",
            version, newest);
    if (state == "waiting-for-brokers") {
        const std::vector<std::string> ids = awaited_brokers(document);
        return fmt::format(
            "The cluster stays at version {} until every broker supports version {}.{}", version,
            newest,
            ids.empty()
                ? ""
                : fmt::format(" Upgrade or start these brokers: {}.", fmt::join(ids, ", ")));
    }
    return fmt::format("The cluster is moving from version {} to version {} (state: {}).", version,
                       newest, state);
}

void add_cluster_version(CLI::App& cluster, Context& context) {
    CLI::App* version =
        cluster.add_subcommand("version", "Show, hold or release the cluster version");
    version->require_subcommand(0, 1);
    version->footer(
        "\nExamples:\n  walrus-cli cluster version\n  walrus-cli -o json cluster version\n"
        "  walrus-cli cluster version hold\n\n"
        "The cluster version selects the formats that brokers store and exchange. The cluster\n"
        "raises it when every broker supports a newer version, unless it is held. After that,\n"
        "brokers cannot be rolled back to a release that does not support the new version.");
    const auto add_change = [&](const char* name, const char* help, const char* details) {
        version->add_subcommand(name, help)
            ->footer(
                fmt::format("\nExamples:\n  walrus-cli cluster version {}\n\n{}", name, details))
            ->callback([&context, path = fmt::format("{}/{}", kVersionPath, name)] {
                context.work = [&context, path] {
                    return print_version(context, parse_response(context.post(path)));
                };
            });
    };
    add_change("hold", "Keep the current cluster version, so that brokers can be rolled back",
               "During a rolling upgrade, run this before you upgrade the last broker.");
    add_change("release", "Allow the cluster version to be raised",
               "The version is raised as soon as every broker supports the newer one. This cannot\n"
               "be undone.");
    // CLI11 runs this callback after the callback of `hold` or `release`.
    version->callback([&context] {
        if (context.work) return;
        context.work = [&context] { return print_version(context, read_cluster_version(context)); };
    });
}

}  // namespace walrus::client
