#include "walrus/node/config/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <limits>
#include <utility>

#include "walrus/base/amount.h"
#include "walrus/base/text.h"
#include "walrus/node/config/config_check.h"

namespace walrus::node {
namespace {

Error expected(std::string_view what, std::string_view got) {
    return {Errc::kInvalidArgument, fmt::format("'{}': must be {}", got, what)};
}

std::string in_quotes(std::string_view text) {
    std::string out = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') out += '\\';
        const auto code = static_cast<unsigned char>(c);
        if (code < 0x20 || code == 0x7F) {
            out += fmt::format("\\u{:04x}", code);
        } else {
            out += c;
        }
    }
    return out + '"';
}

std::string small_letters(std::string text) {
    for (char& c : text)
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    return text;
}

// --- kinds of settings ---

template <auto Member>
Setting text(std::string_view name, std::string_view help) {
    return {.name = name,
            .help = help,
            .set = [](Config& config, std::span<const std::string> values) -> Status {
                config.*Member = values.back();
                return {};
            },
            .show = [](const Config& config) { return in_quotes(config.*Member); }};
}

Result<std::uint64_t> parse_number(std::string_view text, std::uint64_t least, std::uint64_t most,
                                   AmountKind kind = AmountKind::kCount) {
    const auto value = parse_amount(text, kind);
    if (value && *value >= least && *value <= most) return *value;
    return expected(fmt::format("a number from {} to {}{}", least, most, amount_hint(kind)), text);
}

template <auto Member, std::uint64_t Least, std::uint64_t Most, AmountKind kKind>
Status set_number(Config& config, std::span<const std::string> values) {
    using Number = std::remove_reference_t<decltype(config.*Member)>;
    static_assert(Most <= std::numeric_limits<Number>::max());
    const auto value = parse_number(values.back(), Least, Most, kKind);
    if (!value) return value.error();
    config.*Member = static_cast<Number>(*value);
    return {};
}

template <auto Member, std::uint64_t Least, std::uint64_t Most>
Setting number(std::string_view name, std::string_view help) {
    Setting setting{.name = name, .help = help, .show = [](const Config& config) {
                        return fmt::format("{}", config.*Member);
                    }};
    switch (amount_kind(name)) {
        case AmountKind::kCount:
            setting.set = set_number<Member, Least, Most, AmountKind::kCount>;
            break;
        case AmountKind::kBytes:
            setting.set = set_number<Member, Least, Most, AmountKind::kBytes>;
            break;
        case AmountKind::kTime:
            setting.set = set_number<Member, Least, Most, AmountKind::kTime>;
            break;
    }
    return setting;
}

template <auto Member>
Setting port(std::string_view name, std::string_view help) {
    return {.name = name,
            .help = help,
            .set = [](Config& config, std::span<const std::string> values) -> Status {
                if (values.back() == "off") {
                    config.*Member = std::nullopt;
                    return {};
                }
                const auto value = parse_number(values.back(), 0, 65'535);
                if (!value) return expected("a port from 0 (any) to 65535, or off", values.back());
                config.*Member = static_cast<std::uint16_t>(*value);
                return {};
            },
            .show =
                [](const Config& config) {
                    const Port& value = config.*Member;
                    return value ? fmt::format("{}", *value) : in_quotes("off");
                }};
}

template <auto Member>
Setting on_off(std::string_view name, std::string_view help) {
    return {
        .name = name,
        .help = help,
        .is_switch = true,
        .set = [](Config& config, std::span<const std::string> values) -> Status {
            constexpr std::array<std::string_view, 5> kTrue = {"", "true", "1", "yes", "on"};
            constexpr std::array<std::string_view, 4> kFalse = {"false", "0", "no", "off"};
            const std::string value = small_letters(values.back());
            config.*Member = std::ranges::find(kTrue, value) != kTrue.end();
            if (config.*Member || std::ranges::find(kFalse, value) != kFalse.end()) return {};
            return expected("true or false", value);
        },
        .show =
            [](const Config& config) { return std::string(config.*Member ? "true" : "false"); }};
}

// One of several words, in any case; `Parse` lists them when it refuses one.
template <auto Member, auto Parse, auto Name>
Setting choice(std::string_view name, std::string_view help) {
    return {.name = name,
            .help = help,
            .set = [](Config& config, std::span<const std::string> values) -> Status {
                const auto value = Parse(small_letters(values.back()));
                if (!value) return value.error();
                config.*Member = *value;
                return {};
            },
            .show = [](const Config& config) { return in_quotes(Name(config.*Member)); }};
}

std::string_view log_format_name(LogFormat format) {
    return format == LogFormat::kJson ? "json" : "logfmt";
}

Result<LogFormat> parse_log_format(std::string_view name) {
    if (name == "logfmt") return LogFormat::kLogfmt;
    if (name == "json") return LogFormat::kJson;
    return expected("logfmt or json", name);
}

Result<LogLevel> parse_log_level(std::string_view name) {
    for (const LogLevel level :
         {LogLevel::kDebug, LogLevel::kInfo, LogLevel::kWarn, LogLevel::kError})
        if (name == log_level_name(level)) return level;
    return expected("debug, info, warn or error", name);
}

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

std::string show_peers(const Config& config) {
    std::string out;
    for (const std::string& peer : config.initial_peer)
        out += (out.empty() ? "" : ", ") + in_quotes(peer);
    return "[" + out + "]";
}

Status set_topic_defaults(Config& config, std::span<const std::string> values) {
    for (const std::string& value : values) {
        const std::size_t equals = value.find('=');
        if (equals == 0 || equals == std::string::npos)
            return expected("NAME=VALUE, such as retention.ms=604800000", value);
        std::string name = value.substr(0, equals);
        std::erase_if(config.topic_defaults, [&](const auto& entry) { return entry.name == name; });
        std::string plain = without_unit(name, value.substr(equals + 1));
        config.topic_defaults.push_back({.name = std::move(name), .value = std::move(plain)});
    }
    std::ranges::sort(config.topic_defaults, {}, &broker::ConfigEntry::name);
    return {};
}

std::string show_topic_defaults(const Config& config) {
    std::string out;
    for (const broker::ConfigEntry& entry : config.topic_defaults)
        out += fmt::format("{} {} = {}", out.empty() ? "" : ",", in_quotes(entry.name),
                           in_quotes(entry.value));
    return "{" + out + " }";
}

// --- all settings ---

constexpr std::uint64_t kMiB = 1 << 20;
constexpr std::uint64_t kDayMs = 86'400'000;

std::vector<Setting> node_settings() {
    using C = Config;
    return {
        number<&C::node_id, 1, 0x7FFF'FFFF>("node_id", "This node's number"),
        text<&C::data_dir>("data_dir", "Where data is kept, in node_<id> of it"),
        text<&C::client_host>("client_host", "Address of the text protocol"),
        port<&C::client_port>("client_port", "Port of the text protocol, 0 for any, or off"),
        text<&C::kafka_host>("kafka_host", "Address of the Kafka protocol"),
        port<&C::kafka_port>("kafka_port", "Port of the Kafka protocol, 0 for any, or off"),
        text<&C::kafka_advertise_host>("kafka_advertise_host",
                                       "Host that Kafka clients are told to use"),
        number<&C::kafka_advertise_port, 0, 65'535>(
            "kafka_advertise_port", "Port that Kafka clients are told to use, 0 for kafka_port"),
        text<&C::kafka_listeners>(
            "kafka_listeners",
            "More ports for Kafka clients: NAME=PROTOCOL://HOST:PORT[=ADVERTISED_HOST:PORT],..."),
        text<&C::admin_host>("admin_host", "Address of the admin HTTP server"),
        port<&C::admin_port>("admin_port", "Port of the admin HTTP server, 0 for any, or off"),
        text<&C::admin_token_file>(
            "admin_token_file",
            "File whose first line other machines have to know for the admin port"),
        on_off<&C::admin_tls_only>(
            "admin_tls_only", "Other machines have to use https://, but for /livez and /readyz"),
        on_off<&C::auto_create_topics>("auto_create_topics",
                                       "Make topics that Kafka clients ask for"),
        number<&C::default_partitions, 1, 10'000>("default_partitions",
                                                  "Partitions of topics that say nothing else"),
        number<&C::group_min_session_timeout_ms, 1, kDayMs>(
            "group_min_session_timeout_ms", "Least session.timeout.ms of a group's member"),
        number<&C::group_max_session_timeout_ms, 1, kDayMs>(
            "group_max_session_timeout_ms", "Largest session.timeout.ms of a group's member"),
        number<&C::max_connections, 1, 1'000'000>("max_connections",
                                                  "Connections of each protocol"),
        number<&C::max_request_bytes, 65'536, 0x7FFF'FFFF>("max_request_bytes",
                                                           "Largest Kafka request"),
        number<&C::idle_timeout_ms, 0, kDayMs>(
            "idle_timeout_ms", "Silence after which a client is closed, 0 for never"),
        number<&C::retention_check_interval_ms, 1, kDayMs>(
            "retention_check_interval_ms", "Time between two searches for expired records"),
        number<&C::shutdown_timeout_ms, 0, kDayMs>("shutdown_timeout_ms",
                                                   "How long requests in hand may take at the end"),
        choice<&C::durability, &wal::parse_durability_class, &wal::durability_class_name>(
            "durability",
            "When a topic's records are acknowledged, unless the topic says otherwise:"
            " process, os-interval or disk"),
        number<&C::sync_interval_ms, 1, kDayMs>("sync_interval_ms",
                                                "How often class os-interval syncs"),
        choice<&C::io_backend, &wal::parse_backend, &wal::backend_name>(
            "io_backend", "How log files are written: auto, uring, direct, buffered or mmap"),
        on_off<&C::disable_io_uring>("disable_io_uring", "Do not use io_uring"),
        number<&C::ring_size_bytes, kMiB, 16'384 * kMiB>("ring_size_bytes",
                                                         "Staging ring of each durability class"),
        number<&C::log_file_bytes, kMiB, 16'384 * kMiB>("log_file_bytes", "Size of one log file"),
        number<&C::sort_percent, 0, 100>(
            "sort_percent", "Time for sorting old files while records come; 0: only in pauses"),
        number<&C::workers, 1, 64>("workers", "Threads for cold reads"),
        number<&C::max_topics, 1, 1'000'000>("max_topics", "Most topics"),
        {.name = "topic_defaults",
         .help = "NAME=VALUE: what topics have that say nothing else; may be repeated",
         .is_list = true,
         .set = set_topic_defaults,
         .show = show_topic_defaults},
        text<&C::log_file>("log_file", "Log to this file instead of stderr"),
        choice<&C::log_level, &parse_log_level, &log_level_name>("log_level",
                                                                 "debug, info, warn or error"),
        choice<&C::log_format, &parse_log_format, &log_format_name>("log_format", "logfmt or json"),
    };
}

std::vector<Setting> client_tls_settings() {
    using C = Config;
    return {
        choice<&C::client_tls, &parse_client_use, &client_use_name>(
            "client_tls",
            "TLS for clients: off, allowed (those without it are served, too) or required"),
        client_tls_file<&net::TlsFiles::certificate>("client_tls_cert",
                                                     "Certificate that clients are shown (PEM)"),
        client_tls_file<&net::TlsFiles::key>("client_tls_key",
                                             "Key of that certificate (PEM, no password)"),
        client_tls_file<&net::TlsFiles::authority>(
            "client_tls_ca", "Authority that certificates of clients must have (PEM)"),
        choice<&C::client_tls_auth, &parse_client_proof, &client_proof_name>(
            "client_tls_auth",
            "Certificates of clients: none, asked (without one is fine) or required; asked when "
            "there is a client_tls_ca"),
        choice<&C::client_login, &parse_client_use, &client_use_name>(
            "client_login",
            "Names and passwords of clients: off, allowed (those without are served, too) or "
            "required"),
        text<&C::client_users>(
            "client_users", "File with those who may log in; `walrus-cli users` makes its lines"),
        text<&C::client_rules>(
            "client_rules",
            "File with what each client may do, such as 'allow alice read topic:orders'; without "
            "it they may do everything"),
    };
}

std::vector<Setting> cluster_settings() {
    using C = Config;
    return {
        on_off<&C::bootstrap>("bootstrap",
                              "Begin a new cluster with this node as its first member"),
        text<&C::join>("join", "Join the cluster of the node with this peer address, HOST:PORT"),
        {.name = "initial_peer",
         .help = "Other name of join",
         .is_list = true,
         .set = set_peers,
         .show = show_peers},
        text<&C::raft_host>("raft_host", "Address on which other nodes of the cluster are served"),
        number<&C::raft_port, 0, 65'535>("raft_port", "Port for other nodes, 0 for any"),
        text<&C::raft_advertise_host>("raft_advertise_host",
                                      "Host that other nodes are told to use"),
        number<&C::raft_advertise_port, 0, 65'535>(
            "raft_advertise_port", "Port that other nodes are told to use, 0 for raft_port"),
        text<&C::peer_tls_cert>("peer_tls_cert",
                                "Certificate that other nodes are shown (PEM); with it all nodes "
                                "of the cluster talk TLS"),
        text<&C::peer_tls_key>("peer_tls_key", "Key of that certificate (PEM, no password)"),
        text<&C::peer_tls_ca>("peer_tls_ca",
                              "Authority: whoever shows a certificate of it is a node (PEM)"),
        number<&C::first_start_wait_ms, 0, kDayMs>(
            "first_start_wait_ms",
            "How long a node with an empty disk that other machines reach listens for a cluster"
            " that misses it, before it begins"),
        number<&C::monitor_check_ms, 10, kDayMs>(
            "monitor_check_ms", "How often a cluster looks at limits, repair and retention"),
        number<&C::max_segment_entries, 1, std::uint64_t{1} << 40>(
            "max_segment_entries", "Records after which a cluster's segment has a successor"),
    };
}

std::vector<Setting> make_settings() {
    std::vector<Setting> all = node_settings();
    std::ranges::move(client_tls_settings(), std::back_inserter(all));
    std::ranges::move(cluster_settings(), std::back_inserter(all));
    return all;
}

}  // namespace

std::string Config::node_dir() const {
    return fmt::format("{}/node_{}", data_dir, node_id);
}

std::string Config::local_dir() const {
    return node_dir() + "/user_data";
}

std::string Config::cluster_dir() const {
    return node_dir() + "/cluster";
}

std::string Config::advertised_raft_host() const {
    return raft_advertise_host.empty() ? raft_host : raft_advertise_host;
}

std::string Config::advertised_kafka_host() const {
    return kafka_advertise_host.empty() ? kafka_host : kafka_advertise_host;
}

std::span<const Setting> settings() {
    static const std::vector<Setting> all = make_settings();
    return all;
}

const Setting* find_setting(std::string_view name) {
    const auto found = std::ranges::find(settings(), name, &Setting::name);
    return found == settings().end() ? nullptr : &*found;
}

std::string suggestion(std::string_view name, std::span<const std::string> known) {
    constexpr std::size_t kFar = 4;
    const std::string* nearest = nullptr;
    std::size_t distance = std::min(kFar, name.size() / 2 + 1);
    for (const std::string& candidate : known) {
        const std::size_t here = edit_distance(name, candidate);
        if (here < distance) nearest = &candidate;
        distance = std::min(distance, here);
    }
    return nearest == nullptr ? "" : ", did you mean '" + *nearest + "'?";
}

std::string flag_of(std::string_view name) {
    std::string flag = "--" + std::string(name);
    std::ranges::replace(flag, '_', '-');
    return flag;
}

std::string variable_of(std::string_view name) {
    std::string variable = "WALRUS_";
    for (const char c : name)
        variable += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    return variable;
}

std::vector<Given> read_environment(std::span<const std::string> variables,
                                    std::vector<std::string>& warnings) {
    // Of walrus-cli and of the engine's library, or read elsewhere.
    constexpr std::array<std::string_view, 9> kOfOthers = {
        "WALRUS_ADDR",  "WALRUS_ADMIN",    "WALRUS_CONFIG",  "WALRUS_KAFKA", "WALRUS_INSTANCE_KEY",
        "WALRUS_QUIET", "WALRUS_TLS_CERT", "WALRUS_TLS_KEY", "WALRUS_TLS_CA"};
    std::vector<std::string> known;
    for (const Setting& setting : settings()) known.push_back(variable_of(setting.name));
    std::vector<Given> given;
    for (const std::string& line : variables) {
        const std::string name = line.substr(0, line.find('='));
        if (!name.starts_with("WALRUS_")) continue;
        if (std::ranges::find(kOfOthers, name) != kOfOthers.end()) continue;
        const std::string value = line.substr(std::min(line.size(), name.size() + 1));
        const auto found = std::ranges::find(known, name);
        if (found != known.end()) {
            const auto index = static_cast<std::size_t>(found - known.begin());
            given.push_back({std::string(settings()[index].name), {value}, name});
        } else if (const std::string hint = suggestion(name, known); !hint.empty()) {
            warnings.push_back("environment: " + name + " is not known" + hint);
        }
    }
    return given;
}

Result<ResolvedConfig> resolve_config(std::span<const Given> given) {
    ResolvedConfig resolved;
    std::vector<std::string> problems;
    for (const Given& one : given) {
        const Setting* setting = find_setting(one.name);
        if (setting == nullptr) {
            problems.push_back(one.origin + ": " + one.name + " is not known");
            continue;
        }
        if (const Status status = setting->set(resolved.config, one.values); !status)
            problems.push_back(
                fmt::format("{}: {}: {}", one.origin, one.name, status.error().message));
        resolved.origins[one.name] = one.origin;
    }
    // An authority that nobody is asked for would say nothing.
    Config& config = resolved.config;
    if (!config.client_tls_files.authority.empty() && !resolved.origins.contains("client_tls_auth"))
        config.client_tls_auth = net::ClientProof::kAsked;
    if (problems.empty()) problems = problems_of(config);
    if (problems.empty()) return resolved;
    return Error{Errc::kInvalidArgument, fmt::format("{}", fmt::join(problems, "\n"))};
}

std::string print_config(const ResolvedConfig& resolved) {
    std::string out;
    for (const Setting& setting : settings()) {
        const auto origin = resolved.origins.find(setting.name);
        const std::string line =
            fmt::format("{} = {}", setting.name, setting.show(resolved.config));
        out += fmt::format("{:<40} # {}\n", line,
                           origin == resolved.origins.end() ? "default" : origin->second);
    }
    return out;
}

}  // namespace walrus::node
