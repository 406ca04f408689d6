// What a node knows of its cluster, from its admin port.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <map>
#include <string>
#include <utility>

#include "walrus/client/cli/admin_http.h"
#include "walrus/client/cli/cluster/cluster_operate.h"
#include "walrus/client/cli/cluster/cluster_version.h"
#include "walrus/client/cli/cluster/may_stop.h"
#include "walrus/client/cli/cluster/object_store.h"
#include "walrus/client/cli/cluster/recover.h"
#include "walrus/client/cli/cluster/scrub.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/verbs.h"

namespace walrus::client {
namespace {

Result<Json> ask_admin(const Context& context, const std::string& path) {
    const auto answer = context.get(path);
    if (!answer) return answer.error();
    Json json = Json::parse(answer->body, nullptr, false);
    if (answer->status == 404)
        return Error{Errc::kNotFound,
                     json.is_object() && json.contains("error")
                         ? json["error"].get<std::string>()
                         : fmt::format("the server at {} does not provide {}; check --admin",
                                       context.admin_address, path)};
    if (answer->status != 200 || !json.is_object())
        return Error{Errc::kIo, fmt::format("{}: unexpected response (HTTP status {}) to GET {}",
                                            context.admin_address, answer->status, path)};
    return json;
}

ExitCode print_list(const Context& context, const Json& list,
                    const std::vector<std::pair<std::string, const char*>>& columns) {
    if (context.json()) {
        print_json_list(context, list);
        return context.finish();
    }
    std::vector<std::string> heads;
    for (const auto& [head, field] : columns) heads.push_back(head);
    Table table(std::move(heads));
    for (const Json& element : list) {
        std::vector<std::string> row;
        for (const auto& [head, field] : columns) row.push_back(field_text(element, field));
        table.add(std::move(row));
    }
    table.print(context);
    return context.finish();
}

ExitCode status(const Context& context) {
    const auto cluster = ask_admin(context, "/v1/cluster");
    if (!cluster) return context.fail(cluster.error());
    if (cluster->value("controller", Json()).is_null())
        context.warn(
            "this broker knows no controller, so its counts may be out of date; if that lasts, "
            "run `walrus-cli doctor` to find the brokers that are down");
    if (context.json()) {
        print_json(context, *cluster);
        return context.finish();
    }
    const Json& json = *cluster;
    const Json log = json.value("metadata", Json::object());
    print_line("cluster {}, as seen by broker {}", field_text(json, "cluster_id"),
               field_text(json, "self"));
    print_line("controller          {}", field_text(json, "controller"));
    print_line("brokers             {} live of {}", field_text(json, "live_nodes"),
               field_text(json, "nodes"));
    print_line("metadata            term {}, commit {}, applied {}, voters {}, learners {}",
               field_text(log, "term"), field_text(log, "commit_index"),
               field_text(log, "applied_index"), field_text(log, "voters"),
               field_text(log, "learners"));
    print_line("partitions          {}, without leader {}", field_text(json, "topics"),
               field_text(json, "segments_without_leader"));
    if (json.value("coordinator_logs", 0) > 0)
        print_line("  coordinator logs  {}, without leader {}",
                   field_text(json, "coordinator_logs"),
                   field_text(json, "coordinator_logs_without_leader"));
    print_line("segments            {}, under-replicated {}", field_text(json, "segments"),
               field_text(json, "under_replicated_segments"));
    return context.finish();
}

std::string replicas_text(const Json& repair, const char* replicas, const char* bytes) {
    return fmt::format("{} replicas, {:.1f} MB", field_text(repair, replicas),
                       repair.value(bytes, 0.0) / 1e6);
}

ExitCode repair_status(const Context& context) {
    const auto cluster = ask_admin(context, "/v1/cluster");
    if (!cluster) return context.fail(cluster.error());
    Json repair = cluster->value("repair", Json());
    if (!repair.is_object())
        return context.fail(
            Error{Errc::kUnsupported,
                  fmt::format("the broker at {} does not report the progress of repair; upgrade it",
                              context.admin_address)});
    repair["under_replicated_segments"] = cluster->value("under_replicated_segments", Json());
    if (context.json()) {
        print_json(context, repair);
        return context.finish();
    }
    const Json estimate = repair.value("estimated_seconds", Json());
    const std::uint64_t seconds = estimate.is_number() ? estimate.get<std::uint64_t>() : 0;
    print_line("under-replicated    {} segments", field_text(repair, "under_replicated_segments"));
    print_line("left to copy        {}",
               replicas_text(repair, "remaining_replicas", "remaining_bytes"));
    print_line("on draining brokers {}",
               replicas_text(repair, "draining_replicas", "draining_bytes"));
    print_line("rate                {:.1f} MB/s", repair.value("bytes_per_second", 0.0) / 1e6);
    print_line("estimated time      {}",
               estimate.is_number()
                   ? fmt::format("{}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)
                   : "unknown");
    return context.finish();
}

ExitCode nodes(const Context& context) {
    auto answer = ask_admin(context, "/v1/nodes");
    if (!answer) return context.fail(answer.error());
    Json list = (*answer)["nodes"];
    for (Json& node : list)
        node["connected"] = node["link"].is_object() ? node["link"]["connected"] : Json();
    return print_list(context, list,
                      {{"NODE>", "node_id"},
                       {"STATE", "state"},
                       {"CONTROLLER", "is_controller"},
                       {"CONNECTED", "connected"},
                       {"COPIES>", "copies"},
                       {"PEERS", "peer_address"},
                       {"TEXT", "text_address"},
                       {"KAFKA", "kafka_address"}});
}

ExitCode show_load(const Context& context) {
    auto answer = ask_admin(context, "/v1/nodes");
    if (!answer) return context.fail(answer.error());
    return print_list(context, (*answer)["nodes"],
                      {{"BROKER>", "node_id"},
                       {"STATE", "state"},
                       {"RACK", "rack"},
                       {"LEADERS>", "leaders"},
                       {"OPEN REPLICAS>", "open_replicas"},
                       {"SEALED BYTES>", "sealed_bytes"}});
}

ExitCode segments(const Context& context) {
    auto answer = ask_admin(context, "/v1/segments");
    if (!answer) return context.fail(answer.error());
    return print_list(context, (*answer)["segments"],
                      {{"TOPIC", "topic"},
                       {"SEGMENT>", "segment"},
                       {"STATE", "state"},
                       {"EPOCH>", "epoch"},
                       {"LEADER>", "leader"},
                       {"REPLICAS", "replicas"},
                       {"BASE>", "base_offset"},
                       {"RECORDS>", "records"},
                       {"LOST>", "lost_records"}});
}

// The last segment of each topic is the one that is open, or will be followed.
ExitCode topics(const Context& context) {
    auto answer = ask_admin(context, "/v1/segments");
    if (!answer) return context.fail(answer.error());
    std::map<std::string, Json> by_name;
    std::map<std::string, std::uint64_t> counts;
    for (const Json& segment : (*answer)["segments"]) {
        const std::string name = segment["topic"];
        if (name.starts_with('/')) continue;  // Compaction output is not a partition of its own.
        by_name[name] = segment;
        ++counts[name];
    }
    Json list = Json::array();
    for (const auto& [name, last] : by_name)
        list.push_back({{"topic", name},
                        {"segments", counts[name]},
                        {"current_segment", last["segment"]},
                        {"state", last["state"]},
                        {"leader", last["leader"]},
                        {"replicas", last["replicas"]},
                        {"ack_quorum", last["ack_quorum"]},
                        {"topic_id", last.value("topic_id", Json())}});
    return print_list(context, list,
                      {{"TOPIC", "topic"},
                       {"SEGMENTS>", "segments"},
                       {"CURRENT>", "current_segment"},
                       {"STATE", "state"},
                       {"LEADER>", "leader"},
                       {"REPLICAS", "replicas"},
                       {"ACKS>", "ack_quorum"},
                       {"ID>", "topic_id"}});
}

}  // namespace

void add_cluster(CLI::App& app, Context& context) {
    CLI::App* noun = app.add_subcommand(
        "cluster", "Inspect and operate the cluster through a broker's admin API");
    noun->require_subcommand(1);
    noun->footer(
        "\nExamples:\n"
        "  walrus-cli cluster status\n"
        "  walrus-cli --admin 10.0.0.2:9090 -o json cluster brokers\n"
        "  walrus-cli cluster drain 3 && walrus-cli --yes cluster decommission 3\n"
        "  walrus-cli cluster transfer --topic logs --to 2\n\n"
        "Exit codes: 0 success, 1 rejected, 2 usage error or impossible operation, 3 unknown "
        "broker\n"
        "or topic, 4 no response or timed out.");
    const auto add = [&](const char* name, const char* help, const char* details,
                         ExitCode (*work)(const Context&)) {
        CLI::App* verb = noun->add_subcommand(name, help);
        verb->footer(
            fmt::format("\nExamples:\n  walrus-cli cluster {0}\n"
                        "  walrus-cli -o json cluster {0}\n\n{1}",
                        name, details));
        verb->callback(
            [&context, work] { context.work = [&context, work] { return work(context); }; });
        return verb;
    };
    add("status", "Show the controller, live brokers, and offline or under-replicated data",
        "The metadata line shows the state of the Raft log that holds the cluster metadata.",
        status);
    add("brokers", "List the brokers with their state and addresses",
        "NODE is the broker id. COPIES is the number of segment replicas on the broker.", nodes)
        ->alias("nodes");
    add("partitions", "List the partitions with their leader and replicas",
        "TOPIC shows partition 0 as TOPIC and any other partition as TOPIC/PARTITION. ACKS is the\n"
        "number of replicas that acknowledge a write. ID identifies the partition in the WAL.",
        topics);
    add("segments", "List the segments of all partitions",
        "BASE is the segment's first offset. LOST counts the offsets that `unclean-seal` "
        "discarded\nfrom the brokers. Those that had been uploaded stay readable in the object "
        "store.",
        segments);
    add("load", "Show the rack and the load of each broker",
        "OPEN REPLICAS counts the partitions whose new records the broker stores. The controller\n"
        "evens out all three numbers by itself.",
        show_load);
    add("repair-status", "Show the progress of repair, reassignments and decommissions",
        "\"left to copy\" counts the missing replicas of sealed segments for which a live broker "
        "is\n"
        "available. Replicas on draining brokers move only during `cluster decommission`.",
        repair_status);
    add_cluster_version(*noun, context);
    add_may_stop(*noun, context);
    add_cluster_operations(*noun, context);
    add_cluster_scrub(*noun, context);
    add_cluster_object_store(*noun, context);
    add_cluster_recover(*noun, context);
}

}  // namespace walrus::client
