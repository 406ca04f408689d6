// Looks at a server from a client's side: what is reachable, how fast, and what does not fit.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <memory>
#include <optional>
#include <set>

#include "walrus/base/clock.h"
#include "walrus/base/printable.h"
#include "walrus/base/version.h"
#include "walrus/client/cli/admin_http.h"
#include "walrus/client/cli/checkpoints/polled_operation.h"
#include "walrus/client/cli/cluster/cluster_version.h"
#include "walrus/client/cli/cluster/object_store.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/round_trip.h"
#include "walrus/client/cli/server_time.h"
#include "walrus/client/cli/verbs.h"
#include "walrus/client/kafka_admin.h"
#include "walrus/client/tcp_stream.h"

namespace walrus::client {
namespace {

constexpr std::int64_t kClockToleranceMs = 1000;

enum class Verdict { kOk, kWarning, kFailure, kUnreachable };

struct Finding {
    std::string check;
    Verdict verdict = Verdict::kOk;
    std::string detail;
    Json data = Json::object();
};

const char* verdict_name(Verdict verdict) {
    switch (verdict) {
        case Verdict::kOk: return "ok";
        case Verdict::kWarning: return "warning";
        case Verdict::kFailure: return "failure";
        case Verdict::kUnreachable: return "unreachable";
    }
    return "";
}

// Returns true if the text listener's error only means that the client is not authenticated.  The
// text protocol has no SASL, so that error is normal on a cluster that uses passwords or tokens.
bool rejects_anonymous(std::string_view error) {
    return error.ends_with("clients with a certificate only") ||
           error.ends_with("no rule lets ANONYMOUS do this");
}

class Examination {
public:
    Examination(const Context& context, bool round_trip)
        : context_(context), round_trip_(round_trip) {}

    std::vector<Finding> run() {
        add("client", Verdict::kOk,
            fmt::format("walrus-cli {} ({}), librdkafka {}", kVersion, build_commit(),
                        librdkafka_version()),
            {{"version", kVersion},
             {"commit", build_commit()},
             {"librdkafka", librdkafka_version()}});
        check_text();
        check_kafka();
        check_admin();
        return std::move(findings_);
    }

private:
    void add(std::string check, Verdict verdict, std::string detail, Json data = Json::object()) {
        findings_.push_back({std::move(check), verdict, std::move(detail), std::move(data)});
    }

    void add_error(std::string check, const Error& error) {
        const bool away = error.code == Errc::kClosed || error.code == Errc::kTimeout;
        add(std::move(check), away ? Verdict::kUnreachable : Verdict::kFailure, error.message);
    }

    double ms_since(std::uint64_t begin_ns) const {
        return static_cast<double>(system_clock().monotonic_ns() - begin_ns) / 1e6;
    }

    // Returns true if /v1/node lists the broker's listeners, and the text listener is not one.
    bool is_text_listener_off() const {
        const auto response = context_.get("/v1/node");
        const Json node = Json::parse(response ? response->body : "", nullptr, false);
        return node.contains("doors") && std::ranges::none_of(node["doors"], [](const Json& each) {
                   return field_text(each, "name") == "client";
               });
    }

    void check_text() {
        const auto address = parse_address(context_.text_address, kDefaultTextPort);
        if (!address) return add_error("text", address.error());
        const auto settings = context_.connection();
        if (!settings) return add_error("text", settings.error());
        const std::uint64_t begin = system_clock().monotonic_ns();
        auto client = TextClient::connect(
            *address, {.timeout_ms = context_.timeout_ms, .connection = *settings});
        if (!client && is_text_listener_off())
            return add("text", Verdict::kOk, "the broker's text listener is turned off");
        if (!client) return add_error("text", client.error());
        const auto reply = client->send({.command = protocol::TextCommand::kMetrics});
        if (!reply) return add_error("text", reply.error());
        const double took = ms_since(begin);
        const Json document = Json::parse(reply->text, nullptr, false);
        if (reply->kind == protocol::TextReplyKind::kError && rejects_anonymous(reply->text))
            return add("text", Verdict::kOk,
                       fmt::format("{} responds, and rejects clients without a certificate",
                                   address->to_string()));
        if (reply->kind == protocol::TextReplyKind::kError)
            return add("text", Verdict::kFailure,
                       fmt::format("{} rejected METRICS: {}", address->to_string(), reply->text));
        if (reply->kind != protocol::TextReplyKind::kDocument || !document.is_object())
            return add("text", Verdict::kFailure,
                       address->to_string() +
                           " did not return JSON for METRICS; check that --addr is the text "
                           "listener of a Walrus broker");
        const std::string state = document.value("state", "?");
        add("text", Verdict::kOk,
            fmt::format("{}: broker {}, {}; connect and METRICS {:.1f} ms", address->to_string(),
                        document.contains("id") ? document["id"].dump() : "?", state, took),
            {{"address", address->to_string()}, {"ms", took}, {"metrics", document}});
    }

    void check_kafka() {
        auto options = context_.kafka_options();
        if (!options) return add_error("kafka", options.error());
        const std::uint64_t begin = system_clock().monotonic_ns();
        const auto admin = KafkaAdmin::open(*options);
        if (!admin) return add_error("kafka", admin.error());
        const auto cluster = (*admin)->cluster();
        if (!cluster) return add_error("kafka", cluster.error());
        const double took = ms_since(begin);
        add("kafka", Verdict::kOk,
            fmt::format("{}: cluster {}, brokers {}, topics {}; metadata {:.1f} ms",
                        context_.kafka_address,
                        cluster->cluster_id.empty() ? "(no id)" : cluster->cluster_id,
                        cluster->brokers.size(), cluster->topics.size(), took),
            {{"address", context_.kafka_address},
             {"ms", took},
             {"cluster_id", cluster->cluster_id},
             {"controller", cluster->controller},
             {"brokers", cluster->brokers.size()},
             {"topics", cluster->topics.size()}});
        for (const BrokerInfo& broker : cluster->brokers) check_advertised(broker);
        check_leaders(*cluster);
        if (round_trip_) check_round_trip(**admin, *options);
    }

    // What a broker calls itself is where every client goes next: the usual trap.
    void check_advertised(const BrokerInfo& broker) {
        const Address address{.host = broker.host, .port = static_cast<std::uint16_t>(broker.port)};
        const std::string name = fmt::format("broker {}", broker.id);
        const auto stream = TcpStream::connect(address, context_.timeout_ms);
        if (stream)
            return add(name, Verdict::kOk, "advertises " + address.to_string(),
                       {{"address", address.to_string()}});
        add(name, Verdict::kFailure,
            stream.error().message +
                ": the broker advertises an address that this host cannot reach; start the broker "
                "if it is down, or check its "
                "advertised address");
    }

    void check_leaders(const ClusterInfo& cluster) {
        std::size_t leaderless = 0;
        for (const TopicInfo& topic : cluster.topics)
            for (const PartitionInfo& partition : topic.partitions)
                leaderless += partition.leader < 0 ? 1 : 0;
        if (leaderless > 0)
            add("leaders", Verdict::kWarning,
                fmt::format("{} partitions are offline (no leader); `walrus-cli cluster brokers` "
                            "shows which brokers are down, and `walrus-cli cluster segments` which "
                            "replicas are lost",
                            leaderless),
                {{"leaderless", leaderless}});
    }

    void check_round_trip(KafkaAdmin& admin, const KafkaOptions& options) {
        const auto trip = round_trip(admin, options);
        if (!trip) return add_error("round trip", trip.error());
        add("round trip", Verdict::kOk,
            fmt::format("produced a record in {:.1f} ms and consumed it in {:.1f} ms; deleted the "
                        "test topic {}",
                        trip->produce_ms, trip->consume_ms, trip->topic),
            {{"topic", trip->topic},
             {"produce_ms", trip->produce_ms},
             {"consume_ms", trip->consume_ms}});
    }

    void check_admin() {
        const auto address = parse_http_address(context_.admin_address, kDefaultAdminPort);
        if (!address) return add_error("admin", address.error());
        const std::int64_t before_ms = static_cast<std::int64_t>(system_clock().wall_ms());
        const auto ready = http_get(*address, "/readyz?verbose", context_.http());
        const std::int64_t after_ms = static_cast<std::int64_t>(system_clock().wall_ms());
        if (!ready) return add_error("admin", ready.error());
        const bool is_ready = ready->status == 200;
        add("admin", is_ready ? Verdict::kOk : Verdict::kFailure,
            fmt::format("{}: {}", address->to_string(),
                        is_ready ? "ready" : "not ready: " + reasons(ready->body)),
            {{"address", address->to_string()}, {"status", ready->status}});
        if (is_ready) check_details(ready->body);
        check_node(*address);
        const auto nodes = context_.get("/v1/nodes");
        Json brokers = Json::parse(nodes ? nodes->body : "", nullptr, false);
        check_brokers(brokers);
        if (is_ready) check_corruption(brokers);
        if (is_ready) check_replicas();
        check_racks(brokers);
        check_cluster_space(brokers);
        check_cluster_version();
        check_topics();
        check_object_store();
        check_version(*address);
        check_clock(ready->date, before_ms, after_ms);
    }

    // Of /readyz, what does not begin with "ok".
    static std::string reasons(const std::string& body) {
        const Json document = Json::parse(body, nullptr, false);
        if (!document.is_object() || !document.contains("checks")) return body;
        std::string all;
        for (const auto& [check, says] : document["checks"].items())
            if (says.is_string() && !says.get_ref<const std::string&>().starts_with("ok"))
                all += (all.empty() ? "" : "; ") + says.get<std::string>();
        return all;
    }

    // What is wrong and keeps nobody away yet.
    void check_details(const std::string& body) {
        const Json document = Json::parse(body, nullptr, false);
        if (!document.is_object() || !document.contains("checks")) return;
        for (const auto& [check, says] : document["checks"].items())
            if (check != "disk" && says.is_string() &&
                !says.get_ref<const std::string&>().starts_with("ok"))
                add(check, Verdict::kWarning, says.get<std::string>());
    }

    // Reports the disk state and the configuration warnings in /v1/node.
    void check_node(const Address& address) {
        const auto answer = http_get(address, "/v1/node", context_.http());
        if (!answer || answer->status != 200)
            return add("settings", Verdict::kWarning,
                       fmt::format("cannot read the broker's configuration warnings: {}",
                                   (answer ? response_error(*answer) : answer.error()).message));
        const Json node = Json::parse(answer->body, nullptr, false);
        if (node.contains("disk") && node["disk"].is_object()) check_disk(node["disk"]);
        if (node.contains("limits")) check_limits(node["limits"]);
        if (node.contains("memory") && node["memory"].is_object()) check_memory(node["memory"]);
        if (!node.contains("warnings")) return;
        for (const Json& warning : node["warnings"])
            add(field_text(warning, "id"), Verdict::kWarning, field_text(warning, "message"));
    }

    // Reports each capacity limit that is near or reached.  If there is none, reports the fullest.
    void check_limits(const Json& limits) {
        const auto fraction = [](const Json& limit) {
            return limit.value("used", 0.0) / std::max(1.0, limit.value("max", 0.0));
        };
        const Json* fullest = nullptr;
        for (const Json& limit : limits) {
            if (!limit.is_object()) continue;
            if (field_text(limit, "state") != "ok")
                add("limits", Verdict::kWarning, field_text(limit, "message"), limit);
            if (fullest == nullptr || fraction(limit) > fraction(*fullest)) fullest = &limit;
        }
        if (fullest != nullptr && field_text(*fullest, "state") == "ok")
            add("limits", Verdict::kOk, "none is near; " + field_text(*fullest, "message"),
                *fullest);
    }

    // Reports the brokers in /v1/nodes that are sick or down.
    void check_brokers(Json& document) {
        if (!document.contains("nodes")) return;
        for (Json& node : document["nodes"]) {
            const Json id = node["node_id"];
            if (node["sickness"].is_string())
                add("health", Verdict::kFailure,
                    fmt::format("broker {} is sick: {}", id.dump(), field_text(node, "sickness")),
                    {{"node_id", id}});
            else if (node["state"] == "down")
                add("health", Verdict::kWarning,
                    fmt::format("broker {} is marked down; check that it runs, that its disks "
                                "respond, and that it can reach the other brokers' peer ports",
                                id.dump()),
                    {{"node_id", id}});
        }
    }

    // Reports the corrupt replicas that the scrubbers of the live brokers have not repaired.
    void check_corruption(Json& document) {
        if (!document.contains("nodes")) return;
        for (Json& node : document["nodes"]) {
            if (node["state"] != "live") continue;
            const Json id = node["node_id"];
            const auto response = context_.get(fmt::format("/v1/nodes/{}/scrub", id.dump()));
            const Json status = Json::parse(response ? response->body : "", nullptr, false);
            if (!status.is_object() || status.value("unrepaired_replicas", 0) == 0) continue;
            add("health", Verdict::kWarning,
                fmt::format("broker {} has corrupt replicas that are not repaired; run "
                            "`walrus-cli cluster scrub`",
                            id.dump()),
                {{"node_id", id}});
        }
    }

    // Reports the segments that have fewer complete replicas than their replication factor, and
    // the coordinator logs that are offline.
    void check_replicas() {
        const auto response = context_.get("/v1/cluster");
        const Json cluster = Json::parse(response ? response->body : "", nullptr, false);
        if (!cluster.is_object()) return;
        if (const int offline = cluster.value("coordinator_logs_without_leader", 0); offline > 0)
            add("groups", Verdict::kWarning,
                fmt::format(
                    "{} coordinator logs have no leader, so their groups cannot join, commit "
                    "or be listed; `walrus-cli cluster brokers` shows which brokers to start, "
                    "and `walrus-cli cluster unclean-seal --help` what to do if they are lost",
                    offline),
                {{"coordinator_logs_without_leader", offline}});
        if (cluster.value("under_replicated_segments", 0) == 0) return;
        add("health", Verdict::kWarning,
            fmt::format("{} segments are under-replicated; see `walrus-cli cluster segments`, and "
                        "ask `walrus-cli cluster may-stop` before you stop a broker",
                        field_text(cluster, "under_replicated_segments")),
            {{"under_replicated_segments", cluster["under_replicated_segments"]}});
    }

    // Reports whether the cluster survives the loss of a rack, if any broker has a rack.
    void check_racks(Json& document) {
        if (!document.contains("rack_risks")) return;
        std::set<std::string> racks;
        std::vector<std::string> without_rack;
        for (Json& node : document["nodes"]) {
            if (node["state"] == "removed") continue;
            if (node["rack"].is_string())
                racks.insert(field_text(node, "rack"));
            else
                without_rack.push_back(node["node_id"].dump());
        }
        if (racks.empty()) return;
        const Json& risks = document["rack_risks"];
        for (const Json& risk : risks)
            add("racks", Verdict::kWarning,
                fmt::format("{}; use three racks and a replication factor of 3, and wait until "
                            "`walrus-cli cluster load` stops changing",
                            risk.get<std::string>()));
        if (!without_rack.empty())
            add("racks", Verdict::kWarning,
                fmt::format("these brokers have no rack: {}; start them with --rack",
                            fmt::join(without_rack, ", ")));
        else if (risks.empty())
            add("racks", Verdict::kOk,
                fmt::format("every partition survives the loss of any one of the {} racks",
                            racks.size()));
    }

    // Reports an upgrade that is not finished.  Brokers that predate cluster versions have none.
    void check_cluster_version() {
        const auto version = read_cluster_version(context_);
        if (version && field_text(*version, "state") != "current")
            add("upgrade", Verdict::kWarning, explain_cluster_version(*version), *version);
    }

    // Reports conflicting configs, orphaned partitions and defaults that differ between brokers.
    void check_topics() {
        const auto response = context_.get("/v1/topic-warnings");
        const Json document = Json::parse(response ? response->body : "", nullptr, false);
        if (!document.contains("warnings")) return;
        for (const Json& each : document["warnings"])
            add("topics", Verdict::kWarning, field_text(each, "message"),
                {{"kind", field_text(each, "kind")}, {"topic", field_text(each, "topic")}});
    }

    // Reports what has failed, and lets the broker write, read, list and delete a test object.
    void check_object_store() {
        const auto shown = context_.get("/v1/object-store");
        if (shown && shown->status == 400)
            return add("bucket", Verdict::kFailure, response_error(*shown).message);
        const Json status = Json::parse(shown ? shown->body : "", nullptr, false);
        if (!status.is_object() || !status.contains("url")) return;
        const auto tested = context_.post("/v1/object-store/check");
        Json test = Json::parse(tested ? tested->body : "", nullptr, false);
        const std::string url = field_text(status, "url");
        if (!tested || tested->status != 200 || !test.is_object())
            add("bucket", Verdict::kWarning,
                fmt::format("cannot test {}, which may not be responding: {}", url,
                            (tested ? response_error(*tested) : tested.error()).message));
        else if (!test.value("error", "").empty())
            add("bucket", Verdict::kFailure, test["error"]);
        else if (!test.value("warning", "").empty())
            add("bucket", Verdict::kWarning, test["warning"]);
        else
            add("bucket", Verdict::kOk,
                fmt::format("{} accepts {}", url,
                            status.value("read_only", false)
                                ? "listings; this broker never writes to it"
                                : "writes, reads, listings and deletions"),
                status);
        const Json failures = status.value("failures", Json::object());
        for (const auto& [activity, message] : failures.items())
            add("bucket", Verdict::kWarning,
                fmt::format("the last {} has failed: {}", activity,
                            field_text(failures, activity.c_str())));
        const std::string progress = status.value("checkpoint_progress", "");
        if (failures.empty() && progress.starts_with("failed"))
            add("bucket", Verdict::kWarning, "the last checkpoint has " + progress);
        const std::string partial =
            partial_checkpoint_text(status.value("last_checkpoint", Json()));
        if (!partial.empty())
            add("bucket", Verdict::kWarning,
                partial +
                    "; bring offline partitions back, or run `walrus-cli checkpoints verify`");
        if (status.value("damaged_extents", 0) > 0)
            add("bucket", Verdict::kWarning,
                fmt::format("{} ranges of offsets are missing or corrupt in the object store; run "
                            "`walrus-cli checkpoints verify`",
                            field_text(status, "damaged_extents")));
        if (!test.is_object() || test.value("error", "").empty()) check_versioning();
    }

    // Warns if the bucket keeps deleted objects.  The broker need not have the permission to ask.
    void check_versioning() {
        const auto started = context_.get("/v1/object-store/versioning");
        if (!started || started->status != 200) return;
        const auto versioning = await_operation(context_, started, "checking the bucket");
        if (!versioning)
            add("bucket", Verdict::kOk,
                "versioning was not checked: " + versioning.error().message);
        else if (!versioning->value("warning", "").empty())
            add("bucket", Verdict::kWarning, field_text(*versioning, "warning"));
    }

    void check_disk(const Json& disk) {
        const std::string state = disk.value("state", "");
        const double free = disk.value("free_bytes", 0.0);
        const double size = std::max(1.0, disk.value("size_bytes", 0.0));
        add("disk",
            state == "ok"     ? Verdict::kOk
            : state == "full" ? Verdict::kFailure
                              : Verdict::kWarning,
            state == "ok"
                ? fmt::format("{:.1f} GiB free, {:.0f} %", free / (1 << 30), 100 * free / size)
                : disk.value("text", state),
            disk);
    }

    // Reports the brokers that lack disk space, and the space that the loss of one broker needs.
    void check_cluster_space(Json& document) {
        if (!document.contains("disk_shortages")) return;
        for (const Json& shortage : document["disk_shortages"])
            add("space", Verdict::kWarning, shortage.get<std::string>());
        const Json& loss = document["broker_loss"];
        if (loss.is_object())
            add("space", loss.value("fits", true) ? Verdict::kOk : Verdict::kWarning,
                field_text(loss, "message"), loss);
    }

    void check_memory(const Json& memory) {
        const auto mebibytes = [&](const char* key) {
            return memory.value(key, std::uint64_t{0}) >> 20;
        };
        const std::uint64_t waiting = memory.value("waiting_clients", std::uint64_t{0});
        const std::string warning = memory.value("warning", "");
        std::string detail =
            fmt::format("budget {} MiB ({}), {} MiB reserved, {} MiB used by clients",
                        mebibytes("budget_bytes"), memory.value("origin", ""),
                        mebibytes("reserved_bytes"), mebibytes("used_bytes"));
        if (waiting > 0)
            detail += fmt::format(
                "; {} clients are waiting for memory, so look for slow clients or raise "
                "memory_budget",
                waiting);
        if (!warning.empty()) detail += "; " + warning;
        add("memory", waiting == 0 && warning.empty() ? Verdict::kOk : Verdict::kWarning, detail,
            memory);
    }

    void check_version(const Address& address) {
        const auto answer = http_get(address, "/v1/version", context_.http());
        if (!answer) return add("versions", Verdict::kWarning, answer.error().message);
        const Json document = Json::parse(answer->body, nullptr, false);
        if (!document.is_object() || !document.contains("version"))
            return add("versions", Verdict::kWarning, "the broker does not report its version");
        const std::string server = document["version"].is_string()
                                       ? document["version"].get<std::string>()
                                       : document["version"].dump();
        const bool same = server == kVersion;
        add("versions", same ? Verdict::kOk : Verdict::kWarning,
            same ? "broker and client both have version " + server
                 : fmt::format("the broker has version {}, but this client has version {}", server,
                               kVersion),
            {{"server", server}, {"client", kVersion}});
    }

    void check_clock(const std::string& date, std::int64_t before_ms, std::int64_t after_ms) {
        const auto server_ms = parse_http_date_ms(date);
        if (!server_ms)
            return add("clock", Verdict::kWarning, "the broker does not report its time");
        // It counts whole seconds: the true time lies in [server, server + 1 s).
        const std::int64_t ahead = clock_difference_ms(*server_ms, before_ms, after_ms);
        const bool close = std::abs(ahead) <= kClockToleranceMs;
        add("clock", close ? Verdict::kOk : Verdict::kWarning,
            close ? "the clocks of broker and client agree within one second"
                  : fmt::format("the broker's clock is {} ms {}, which affects record timestamps "
                                "and retention; synchronize the clocks",
                                std::abs(ahead), ahead > 0 ? "ahead" : "behind"),
            {{"server_ahead_ms", ahead}});
    }

    const Context& context_;
    const bool round_trip_;
    std::vector<Finding> findings_;
};

void print_text(const Context& context, const std::vector<Finding>& findings) {
    const auto painted = [&](Verdict verdict) -> std::string {
        const std::string name = fmt::format("{:<12}", verdict_name(verdict));
        if (!context.colours) return name;
        const char* colour = verdict == Verdict::kOk        ? "\x1b[32m"
                             : verdict == Verdict::kWarning ? "\x1b[33m"
                                                            : "\x1b[31m";
        return colour + name + "\x1b[0m";
    };
    for (const Finding& finding : findings)
        std::cout << painted(finding.verdict)
                  << fmt::format("{:<10}  {}\n", printable(finding.check),
                                 printable(finding.detail));
}

ExitCode doctor(const Context& context, bool round_trip) {
    const std::vector<Finding> findings = Examination(context, round_trip).run();
    ExitCode code = ExitCode::kOk;
    Json all = Json::array();
    for (const Finding& finding : findings) {
        if (finding.verdict == Verdict::kFailure && code == ExitCode::kOk)
            code = ExitCode::kFailure;
        if (finding.verdict == Verdict::kUnreachable) code = ExitCode::kUnavailable;
        Json json = {{"check", finding.check},
                     {"verdict", verdict_name(finding.verdict)},
                     {"detail", finding.detail}};
        json.update(finding.data);
        all.push_back(std::move(json));
    }
    if (context.json())
        print_json_list(context, all);
    else
        print_text(context, findings);
    return context.finish(code);
}

}  // namespace

void add_doctor(CLI::App& app, Context& context) {
    CLI::App* verb = app.add_subcommand(
        "doctor", "Diagnose connectivity, configuration and security problems of a broker");
    verb->footer(
        "\nExamples:\n  walrus-cli doctor\n  walrus-cli doctor --round-trip\n"
        "  walrus-cli --kafka 10.0.0.5:9092 -o json doctor\n\n"
        "Configuration warnings come from the broker at --admin, so run doctor against each "
        "broker.\n"
        "Exit codes: 0 no failures (warnings are possible), 1 a check failed, 4 a listener is\n"
        "unreachable.");
    const auto with_round_trip = std::make_shared<bool>(false);
    verb->add_flag("--round-trip", *with_round_trip,
                   "Also create a test topic, produce and consume a record, and delete the topic");
    verb->callback([&context, with_round_trip] {
        context.work = [&context, with_round_trip] { return doctor(context, *with_round_trip); };
    });
}

}  // namespace walrus::client
