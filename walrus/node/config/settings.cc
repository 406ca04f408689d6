// The table of all settings: their names, help texts, ranges and parsers.
#include <fmt/format.h>

#include <algorithm>
#include <sstream>
#include <utility>

#include "walrus/base/amount.h"
#include "walrus/node/config/authorizer_settings.h"
#include "walrus/node/config/config.h"
#include "walrus/node/config/group_settings.h"
#include "walrus/node/config/listener_security.h"
#include "walrus/node/config/logging_settings.h"
#include "walrus/node/config/maintenance_settings.h"
#include "walrus/node/config/oauth_settings.h"
#include "walrus/node/config/object_store_settings.h"
#include "walrus/node/config/setting_kinds.h"
#include "walrus/node/config/share_settings.h"
#include "walrus/node/config/topic_settings.h"
#include "walrus/node/memory/memory_limit.h"

namespace walrus::node {
namespace {

using namespace setting_kinds;

std::string_view client_use_name(ClientUse use) {
    switch (use) {
        case ClientUse::kOff: return "off";
        case ClientUse::kAllowed: return "allowed";
        case ClientUse::kRequired: break;
    }
    return "required";
}

Result<ClientUse> parse_client_use(std::string_view name) {
    for (const ClientUse use : {ClientUse::kOff, ClientUse::kAllowed, ClientUse::kRequired})
        if (name == client_use_name(use)) return use;
    return expected("off, allowed or required", name);
}

std::string_view client_proof_name(net::ClientProof proof) {
    switch (proof) {
        case net::ClientProof::kNone: return "none";
        case net::ClientProof::kAsked: return "asked";
        case net::ClientProof::kRequired: break;
    }
    return "required";
}

Result<net::ClientProof> parse_client_proof(std::string_view name) {
    using Proof = net::ClientProof;
    for (const Proof proof : {Proof::kNone, Proof::kAsked, Proof::kRequired})
        if (name == client_proof_name(proof)) return proof;
    return expected("none, asked or required", name);
}

template <std::string net::TlsFiles::*File>
Setting client_tls_file(std::string_view name, std::string_view help) {
    return {.name = name,
            .value_name = "FILE",
            .help = help,
            .set = [](Config& config, std::span<const std::string> values) -> Status {
                config.client_tls_files.*File = values.back();
                return {};
            },
            .show = [](const Config& config) { return in_quotes(config.client_tls_files.*File); }};
}

Status set_peers(Config& config, std::span<const std::string> values) {
    config.initial_peer.assign(values.begin(), values.end());
    if (config.join.empty() && !values.empty()) config.join = values.front();
    return {};
}

// Each value may hold several names, separated by commas or spaces, because an environment variable
// cannot be repeated.
Status set_allowed_hosts(Config& config, std::span<const std::string> values) {
    constexpr std::string_view kSeparators = ", \t";
    config.admin_allowed_hosts.clear();
    for (const std::string& value : values) {
        std::size_t end = 0;
        for (std::size_t begin = value.find_first_not_of(kSeparators); begin != std::string::npos;
             begin = value.find_first_not_of(kSeparators, end)) {
            end = value.find_first_of(kSeparators, begin);
            std::string host = lower_case(value.substr(begin, end - begin));
            const std::size_t name_begin = host.starts_with("*.") ? 2 : 0;
            const bool is_name = host.size() > name_begin &&
                                 host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_",
                                                        name_begin) == std::string::npos;
            if (host != "*" && !is_name)
                return expected("a host name without scheme or port, *.DOMAIN or *", host);
            config.admin_allowed_hosts.push_back(std::move(host));
        }
    }
    return {};
}

Status set_memory_budget(Config& config, std::span<const std::string> values) {
    const std::string& text = values.back();
    const auto bytes = parse_amount(lower_case(text) == "auto" ? "0" : text, AmountKind::kBytes);
    if (!bytes || (*bytes != 0 && *bytes < kMinMemoryBudgetBytes))
        return expected("auto, or a size of at least 64MiB, such as 2GiB", text);
    config.memory_budget = *bytes;
    return {};
}

std::string show_memory_budget(const Config& config) {
    return config.memory_budget == 0 ? in_quotes("auto") : std::to_string(config.memory_budget);
}

Status set_read_cache_bytes(Config& config, std::span<const std::string> values) {
    const std::string& text = values.back();
    const auto bytes = parse_amount(text, AmountKind::kBytes);
    if (!bytes && lower_case(text) != "auto") return expected("auto, or a size such as 2GiB", text);
    config.read_cache_bytes = bytes ? *bytes : UINT64_MAX;
    return {};
}

std::string show_read_cache_bytes(const Config& config) {
    if (config.read_cache_bytes == UINT64_MAX) return in_quotes("auto");
    return std::to_string(config.read_cache_bytes);
}

// Gives a released setting its standard name.  Both names are accepted everywhere.
Setting also_named(std::string_view standard_name, Setting setting) {
    setting.standard_name = standard_name;
    return setting;
}

// --- all settings ---

constexpr std::uint64_t kMiB = 1 << 20;
constexpr std::uint64_t kDayMs = 86'400'000;
constexpr std::uint64_t kMaxInt32 = 0x7FFF'FFFF;

using C = Config;

std::vector<Setting> broker_settings() {
    return {
        number<&C::node_id, 1, kMaxInt32>(
            "node_id",
            "ID of this broker. Each broker in a cluster needs its own ID. With seeds, leave it "
            "unset to have one assigned (Kafka: node.id)."),
        text<&C::rack>(
            "rack", "NAME",
            "Rack or availability zone of this broker. Replicas and Raft voters are spread "
            "over the racks, and a consumer with the same client.rack reads from this rack (Kafka: "
            "broker.rack)."),
        text<&C::data_dir>("data_dir", "DIR",
                           "Data directory. The broker stores its data in the subdirectory "
                           "node_<id> (Kafka: log.dirs)."),
        number<&C::shutdown_timeout_ms, 0, kDayMs>(
            "shutdown_timeout_ms",
            "Maximum duration of a graceful shutdown, in milliseconds. The broker uses this time "
            "to transfer partition leadership and to finish the requests in flight."),
        on_off<&C::ignore_dynamic_settings>(
            "ignore_dynamic_settings",
            "Use this configuration instead of the settings that dynamic broker configs have "
            "changed, to undo a change that locks clients out. Dynamic topic defaults and "
            "throttles still apply."),
        {.name = "memory_budget",
         .value_name = "BYTES",
         .help = "Memory for requests, responses and the broker's buffers, in bytes or with a unit "
                 "such as 2GiB. At the budget, clients are slowed down. \"auto\" is half of the "
                 "cgroup limit, of RLIMIT_DATA or of the host's memory, or a quarter of RLIMIT_AS, "
                 "whichever is lowest. Cluster metadata is not part of the budget.",
         .set = set_memory_budget,
         .show = show_memory_budget},
        number<&C::max_metadata_bytes, 0, std::uint64_t{1} << 40>(
            "max_metadata_bytes",
            "Memory for the cluster's partitions, which every broker keeps, and for the "
            "groups, committed offsets and transactional ids that a broker coordinates. The lowest "
            "value "
            "of all brokers applies. At the limit, new "
            "entries are rejected, while updates and deletions still work. 0 is five eighths of "
            "the memory that memory_budget leaves."),
        {.name = "read_cache_bytes",
         .value_name = "BYTES",
         .help =
             "Maximum size of the cache of recently written and recently read records, in bytes "
             "or with a unit such as 2GiB. The cache is part of memory_budget. \"auto\" uses "
             "all that the budget can spare, and 0 turns the cache off.",
         .set = set_read_cache_bytes,
         .show = show_read_cache_bytes},
    };
}

std::vector<Setting> listener_settings() {
    return {
        text<&C::kafka_host>("kafka_host", "HOST",
                             "Address that the Kafka listener binds to (Kafka: listeners)."),
        port<&C::kafka_port>(
            "kafka_port",
            "Port of the Kafka listener. 0 picks a free port, and \"off\" disables the listener."),
        text<&C::kafka_advertise_host>(
            "kafka_advertise_host", "HOST",
            "Host name or address that Kafka clients use to reach this broker. If it is not set, "
            "kafka_host is advertised. Required if kafka_host is 0.0.0.0 or :: (Kafka: "
            "advertised.listeners)."),
        number<&C::kafka_advertise_port, 0, 65'535>(
            "kafka_advertise_port",
            "Port that Kafka clients use to reach this broker. 0 advertises the port of the Kafka "
            "listener."),
        text<&C::kafka_listeners>(
            "kafka_listeners", "LIST",
            "Additional Kafka listeners, separated by commas. Each has the form "
            "NAME=PROTOCOL://HOST:PORT[=ADVERTISED_HOST:PORT], where PROTOCOL is PLAINTEXT, SSL, "
            "SASL_PLAINTEXT or SASL_SSL (Kafka: listeners, advertised.listeners)."),
        listener_security_setting(),
        also_named("text_host",
                   text<&C::client_host>("client_host", "HOST",
                                         "Address that the text protocol listener binds to.")),
        also_named("text_port",
                   port<&C::client_port>("client_port",
                                         "Port of the text protocol listener. 0 picks a free port, "
                                         "and \"off\" disables the listener.")),
        dynamic("max.connections",
                number<&C::max_connections, 1, 1'000'000>(
                    "max_connections",
                    "Maximum number of open connections at each Kafka or text listener. Further "
                    "connections are closed (Kafka: max.connections).")),
        number<&C::max_request_bytes, 65'536, kMaxInt32>(
            "max_request_bytes",
            "Maximum size of a Kafka request, in bytes (Kafka: socket.request.max.bytes)."),
        dynamic(
            "connections.max.idle.ms",
            number<&C::idle_timeout_ms, 0, kDayMs>(
                "idle_timeout_ms",
                "Close a Kafka or text connection that has been idle for this many milliseconds. 0 "
                "keeps idle connections open (Kafka: connections.max.idle.ms).")),
    };
}

std::vector<Setting> admin_settings() {
    return {
        text<&C::admin_host>("admin_host", "HOST",
                             "Address that the admin listener binds to. It serves health checks, "
                             "metrics, the admin API and the status page over HTTP."),
        port<&C::admin_port>(
            "admin_port",
            "Port of the admin listener. 0 picks a free port, and \"off\" disables the listener."),
        text<&C::admin_token_file>(
            "admin_token_file", "FILE",
            "File whose first line is the admin token. If it is set, admin requests need a token "
            "or an authorized client certificate, except for health checks."),
        on_off<&C::admin_tls_only>("admin_tls_only",
                                   "Require HTTPS for admin requests from other hosts, except for "
                                   "health checks. The admin listener presents client_tls_cert."),
        {.name = "admin_allowed_hosts",
         .value_name = "HOST,...",
         .help =
             "Additional host names that an admin request without credentials may use in its Host "
             "header. IP addresses, localhost, this host's name and the broker's configured and "
             "advertised names are always allowed. *.DOMAIN allows all names in a domain, and * "
             "allows any name. The check stops web pages from reading data through DNS rebinding.",
         .is_list = true,
         .set = set_allowed_hosts,
         .show = show_list<&C::admin_allowed_hosts>},
        number<&C::admin_max_connections, 8, 65'536>(
            "admin_max_connections",
            "Maximum number of open connections at the admin listener. At the limit, a new "
            "connection replaces the connection that has waited longest, so that health checks "
            "still get through."),
    };
}

std::vector<Setting> client_tls_settings() {
    return {
        choice<&C::client_tls, &parse_client_use, &client_use_name>(
            "client_tls", "off|allowed|required",
            "Whether the Kafka and text listeners use TLS. With \"allowed\", they accept both TLS "
            "and plaintext connections."),
        dynamic(
            "walrus.client.tls.cert",
            client_tls_file<&net::TlsFiles::certificate>(
                "client_tls_cert",
                "PEM file with the certificate chain that the broker presents to clients (Kafka: "
                "ssl.keystore.location).")),
        dynamic("walrus.client.tls.key",
                client_tls_file<&net::TlsFiles::key>(
                    "client_tls_key",
                    "PEM file with the unencrypted private key for client_tls_cert.")),
        client_tls_file<&net::TlsFiles::authority>(
            "client_tls_ca",
            "PEM file with the certificate authorities (CAs) that are trusted to issue client "
            "certificates (Kafka: ssl.truststore.location)."),
        choice<&C::client_tls_auth, &parse_client_proof, &client_proof_name>(
            "client_tls_auth", "none|asked|required",
            "Whether TLS clients must present a client certificate (mTLS). With \"asked\", the "
            "certificate is optional. Setting client_tls_ca changes the default to \"asked\" "
            "(Kafka: ssl.client.auth)."),
    };
}

std::vector<Setting> authentication_settings() {
    return {
        also_named("client_authentication",
                   choice<&C::client_login, &parse_client_use, &client_use_name>(
                       "client_login", "off|allowed|required",
                       "Whether clients authenticate with SASL, by a password or a token. With "
                       "\"allowed\", unauthenticated clients are also accepted. With \"required\", "
                       "a client needs SASL or a client certificate.")),
        also_named("users_file",
                   text<&C::client_users>(
                       "client_users", "FILE",
                       "File with the SCRAM credentials of users, one per line. `walrus-cli users` "
                       "generates the lines. Without it, SCRAM and PLAIN are off.")),
        dynamic(
            "connections.max.reauth.ms",
            number<&C::connections_max_reauth_ms, 0, 366 * 86'400'000ULL>(
                "connections_max_reauth_ms",
                "Maximum length of a SASL session, in milliseconds. The client must then "
                "authenticate "
                "again, or is disconnected. 0 means that only the expiry of a token ends a session "
                "(Kafka: connections.max.reauth.ms).")),
        also_named(
            "acl_file",
            text<&C::client_rules>(
                "client_rules", "FILE",
                "File with ACLs, one per line, such as 'allow alice read topic:orders'. Setting it "
                "turns authorization on. Without authorization, every client has full access.")),
        text<&C::ssl_principal_mapping_rules>(
            "ssl_principal_mapping_rules", "RULES",
            "Rules that map the subject of a client certificate to a principal name, separated by "
            "commas. A rule is RULE:pattern/replacement/[LU] or DEFAULT, and the first matching "
            "rule applies. DEFAULT uses the whole subject (Kafka: ssl.principal.mapping.rules)."),
        number<&C::file_check_interval_ms, 0, kDayMs>(
            "file_check_interval_ms",
            "Interval between checks of the certificates, the users file, the ACL file and the "
            "admin token, in milliseconds. A changed file takes effect when two successive checks "
            "find the same content. With 0, only SIGHUP reloads the files."),
    };
}

std::vector<Setting> coordinator_settings() {
    return {
        number<&C::transaction_max_timeout_ms, 1, kMaxInt32>(
            "transaction_max_timeout_ms",
            "Maximum transaction.timeout.ms that a producer may request, in milliseconds (Kafka: "
            "transaction.max.timeout.ms)."),
        number<&C::transactional_id_expiration_ms, 1, kMaxInt32>(
            "transactional_id_expiration_ms",
            "Delete a transactional ID that has no open transaction and has been unused for this "
            "many milliseconds (Kafka: transactional.id.expiration.ms)."),
        number<&C::max_transactional_ids, 1, 10'000'000>(
            "max_transactional_ids",
            "Maximum number of transactional IDs that one broker coordinates. At this limit, a new "
            "ID evicts "
            "the least recently used IDs that have no open transaction."),
        number<&C::producer_id_expiration_ms, 1, kMaxInt32>(
            "producer_id_expiration_ms",
            "A partition forgets a producer ID that has no open transaction and has not written "
            "to it for this many milliseconds (Kafka: producer.id.expiration.ms). Keep it above "
            "the producers' delivery.timeout.ms, or a retry can be stored twice."),
    };
}

Setting forget_offline_setting() {
    return on_off<&C::forget_offline_data_dirs>(
        "forget_offline_data_dirs",
        "Forget each data directory that is missing at this start, and use empty directories "
        "as new ones. Records that no other broker has are lost for good. Pass it for one "
        "start, after replacing or removing a disk. A config file cannot set it.");
}

std::vector<Setting> storage_settings() {
    return {
        choice<&C::durability, &wal::parse_durability_class, &wal::durability_class_name>(
            "durability", "process|os-interval|disk",
            "Default durability class of topics, which decides when a replica acknowledges a "
            "record. \"disk\" waits until the record is synced. \"process\" waits until the "
            "operating system has the record, so it survives a crash of the broker but not a power "
            "failure. \"os-interval\" also syncs periodically. The topic config walrus.durability "
            "overrides this setting."),
        number<&C::sync_interval_ms, 1, kDayMs>(
            "sync_interval_ms",
            "Interval between syncs for the durability class os-interval, in milliseconds (Kafka: "
            "log.flush.interval.ms)."),
        choice<&C::io_backend, &wal::parse_backend, &wal::backend_name>(
            "io_backend", "auto|uring|direct|buffered|mmap",
            "I/O method for writing write-ahead log (WAL) files. \"auto\" picks a method that the "
            "kernel and the file system support."),
        on_off<&C::disable_io_uring>(
            "disable_io_uring",
            "Do not use io_uring. The io_backend \"auto\" then means \"buffered\"."),
        number<&C::ring_size_bytes, kMiB, 16'384 * kMiB>(
            "ring_size_bytes",
            "Size of the in-memory write buffer of each durability class, in bytes. A record batch "
            "can use at most about a quarter of it. Must be a multiple of 4096."),
        also_named("wal_file_bytes",
                   number<&C::log_file_bytes, kMiB, 16'384 * kMiB>(
                       "log_file_bytes",
                       "Size of each write-ahead log (WAL) file, in bytes. Must be a multiple of "
                       "4096 and at least ring_size_bytes. Fixed when a data directory is created. "
                       "Unrelated to log_file.")),
        number<&C::max_segment_replicas, 0, 100'000'000>(
            "max_segment_replicas",
            "Maximum number of segment replicas in each data directory, per durability class. At "
            "the limit, the broker rejects new partitions and writes that start a segment. 0 "
            "allows one for each KiB of max_metadata_bytes, from 10,000 to 2,000,000."),
        also_named("wal_rewrite_percent",
                   number<&C::sort_percent, 0, 100>(
                       "sort_percent",
                       "Maximum percentage of time spent rewriting old WAL files while producers "
                       "are writing, up to wal_rewrite_backlog_bytes. "
                       "Rewriting reclaims disk space. With 0, files are rewritten "
                       "only while the broker is idle.")),
        number<&C::wal_rewrite_backlog_bytes, 0, 1'048'576 * kMiB>(
            "wal_rewrite_backlog_bytes",
            "If WAL files of this total size wait for a rewrite, the rewrite exceeds "
            "wal_rewrite_percent to keep pace with producers, and slows them down if necessary. "
            "With 0, the backlog can grow without limit."),
    };
}

std::vector<Setting> thread_and_disk_settings() {
    return {
        number<&C::workers, 1, 64>("workers",
                                   "Number of threads that read records from disk when they are "
                                   "not in memory (Kafka: num.io.threads)."),
        number<&C::loops, 0, 64>(
            "loops",
            "Number of event loops. Each loop serves a part of the Kafka connections. The first "
            "one also serves the metadata, the coordinators and the text protocol. With 0, the "
            "broker runs one loop fewer than it has usable cores, at most 16, or one loop if it "
            "has fewer than four cores."),
        number<&C::shards, 0, 64>(
            "shards",
            "Number of shards over which the partitions are spread. Each shard runs on one event "
            "loop, and all shards share the WAL of each data directory. With 0, each loop except "
            "the first gets a shard if there are three or more loops, up to one shard per 128 MiB "
            "of the memory budget. With 1, the first loop owns all partitions."),
        {.name = "extra_data_dirs",
         .value_name = "DIR",
         .help = "Further data directories, usually one per disk. Partitions are spread over these "
                 "and data_dir. Repeat the flag, or separate them with commas (Kafka: log.dirs).",
         .is_list = true,
         .set = set_comma_list<&Config::extra_data_dirs>,
         .show = show_list<&C::extra_data_dirs>},
        forget_offline_setting(),
    };
}

std::vector<Setting> cluster_settings() {
    return {
        {.name = "seeds",
         .value_name = "HOST:PORT,...",
         .help =
             "Peer addresses of the brokers that form the cluster. Use the same list on every "
             "broker. A broker with an empty data directory joins the cluster of the seeds, and "
             "replaces a dead broker that had its peer address. A new cluster is created only when "
             "all seeds are running and empty (Kafka: controller.quorum.bootstrap.servers).",
         .is_list = true,
         .set = set_comma_list<&Config::seeds>,
         .show = show_list<&C::seeds>},
        text<&C::instance_id>("instance_id", "TEXT",
                              "Identifies one deployment of this broker, such as the UID of a pod. "
                              "With seeds, a decommissioned broker joins again under a new ID when "
                              "it starts with another instance_id."),
        on_off<&C::bootstrap>("bootstrap",
                              "Create a new cluster with this broker as its first member. A broker "
                              "with an empty data directory also does this without join or seeds. "
                              "Ignored once the data directory belongs to a cluster."),
        text<&C::join>(
            "join", "HOST:PORT",
            "Join an existing cluster through the broker that has this peer address (its raft_host "
            "and raft_port). Ignored once the data directory belongs to a cluster."),
        {.name = "initial_peer",
         .value_name = "HOST:PORT",
         .help = "Peer address of a broker to join through, like join. Repeat the flag, or use a "
                 "list in the file, to give several brokers to try.",
         .is_list = true,
         .set = set_peers,
         .show = show_list<&C::initial_peer>},
        text<&C::raft_host>("raft_host", "HOST",
                            "Address that the peer listener binds to. The peer listener carries "
                            "Raft and replication traffic between brokers."),
        number<&C::raft_port, 0, 65'535>("raft_port",
                                         "Port of the peer listener. 0 picks a free port."),
        text<&C::raft_advertise_host>("raft_advertise_host", "HOST",
                                      "Host name or address that other brokers use to reach this "
                                      "broker. If it is not set, raft_host is advertised."),
        number<&C::raft_advertise_port, 0, 65'535>(
            "raft_advertise_port",
            "Port that other brokers use to reach this broker. 0 advertises the port of the peer "
            "listener."),
        number<&C::first_start_wait_ms, 0, kDayMs>(
            "first_start_wait_ms",
            "With an empty data directory, wait this many milliseconds for an existing cluster to "
            "contact this broker before creating a new cluster. This detects a lost or unmounted "
            "disk. Without seeds, a broker whose peer, Kafka and text listeners are all on "
            "loopback waits at most 250 ms. 0 disables the wait."),
        number<&C::broker_session_timeout_ms, 500, 600'000>(
            "broker_session_timeout_ms",
            "A broker is marked down, and its partitions fail over, after it has sent no heartbeat "
            "or completed no disk write for this many milliseconds. A broker whose process has "
            "ended is detected immediately. Use the same value on all brokers (Kafka: "
            "broker.session.timeout.ms)."),
    };
}

std::vector<Setting> peer_security_settings() {
    return {
        text<&C::cluster_secret_file>(
            "cluster_secret_file", "FILE",
            "File with the secret by which brokers authenticate each other. Use the same file on "
            "all brokers. Without it, a secured "
            "broker needs peer certificates from a separate CA, or uses its admin token as the "
            "secret."),
        text<&C::peer_tls_cert>("peer_tls_cert", "FILE",
                                "PEM file with the certificate chain that this broker presents to "
                                "other brokers. Setting it turns on mutual TLS at the peer "
                                "listener, which all brokers of the cluster must then use."),
        text<&C::peer_tls_key>("peer_tls_key", "FILE",
                               "PEM file with the unencrypted private key for peer_tls_cert."),
        text<&C::peer_tls_ca>("peer_tls_ca", "FILE",
                              "PEM file with the certificate authorities (CAs) that issue broker "
                              "certificates. If they also issue the certificates of clients, the "
                              "brokers need a cluster secret too."),
        text<&C::peer_tls_client_cert>(
            "peer_tls_client_cert", "FILE",
            "PEM file with the certificate chain that this broker presents when it connects to "
            "other brokers. Set it if peer_tls_cert lacks the usage clientAuth."),
        text<&C::peer_tls_client_key>(
            "peer_tls_client_key", "FILE",
            "PEM file with the unencrypted private key for peer_tls_client_cert."),
    };
}

std::vector<Setting> make_settings() {
    std::vector<Setting> all;
    const auto add = [&all](std::string_view group, const std::vector<Setting>& members) {
        for (const Setting& setting : members) all.emplace_back(setting).group = group;
    };
    add("Broker", broker_settings());
    add("Client listeners", listener_settings());
    add("Admin listener", admin_settings());
    add("TLS for clients", client_tls_settings());
    add("Authentication and authorization", authentication_settings());
    add("Authentication and authorization", authorizer_settings());
    add("OAuth (SASL/OAUTHBEARER)", oauth_settings());
    add("Topics", topic_settings());
    add("Consumer groups", group_settings());
    add("Share groups", share_settings());
    add("Transactions", coordinator_settings());
    add("Storage", storage_settings());
    add("Storage", thread_and_disk_settings());
    add("Object storage", object_store_settings());
    add("Cluster", cluster_settings());
    add("Cluster", maintenance_settings());
    add("Security between brokers", peer_security_settings());
    add("Server log", logging_settings());
    return all;
}

}  // namespace

std::span<const Setting> settings() {
    static const std::vector<Setting> all = make_settings();
    return all;
}

}  // namespace walrus::node
