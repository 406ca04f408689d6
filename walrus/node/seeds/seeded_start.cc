#include "walrus/node/seeds/seeded_start.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <optional>
#include <utility>

#include "walrus/base/random.h"
#include "walrus/cluster/member/joining/seed_discovery.h"
#include "walrus/cluster/member/joining/seed_registry.h"
#include "walrus/cluster/member/member_file.h"
#include "walrus/env/posix_env.h"
#include "walrus/node/cluster/peer_options.h"
#include "walrus/node/platform/system_platform.h"
#include "walrus/node/seeds/stored_identity.h"

namespace walrus::node {
namespace {

// Finds mistakes that would otherwise remain hidden for as long as a seed is missing.
Status check_before_waiting(const ResolvedConfig& resolved) {
    SystemPlatform platform;
    return Server::check(resolved, platform);
}

// Returns what to correct if Kafka's inter-broker settings are the likely cause of `reason`.
const char* advice(const Config& config, const std::string& reason) {
    const bool follows_kafka =
        !config.imported.peer_secrets.empty() || config.imported.peer_passwords;
    if (!follows_kafka ||
        (reason.find("TLS") == std::string::npos && reason.find("secret") == std::string::npos))
        return "";
    return "; every node, including a dedicated controller, needs the same "
           "inter.broker.listener.name, "
           "listener.security.protocol.map and inter-broker login (sasl.jaas.config), and a key "
           "store if that listener has TLS";
}

// Runs the discovery on its own loop.  Fails with kClosed after a signal.
Result<member::SeedDecision> ask_seeds(const Config& config, const ServerEvents& events) {
    net::AsioLoop loop;
    SystemRandom random;
    const auto listening = transport_options(config);
    if (!listening) return listening.error();
    const auto transport = net::PeerTransport::listen(loop, random, *listening);
    if (!transport) return transport.error();
    const member::SeedOptions options{
        .seeds = config.seeds,
        .peer_address = (*transport)->address(),
        .process = random.next() | 1U,
        .quiet_ms = config.first_start_wait_ms,
        .is_restoring = config.restore_from_object_store,
        .needs_votes = !config.bootstrap,
        .preferred_id = config.imported.preferred_node_id,
        .on_waiting = [&](const std::string& reason) {
            log(LogLevel::kInfo, "waiting for the seeds: " + reason + advice(config, reason));
            events.troubled(reason);
        }};
    Result<member::SeedDecision> decision = Error{Errc::kClosed, "stopped by a signal"};
    const member::SeedDiscovery discovery(options, loop, **transport,
                                          [&](Result<member::SeedDecision> result) {
                                              decision = std::move(result);
                                              loop.stop();
                                          });
    // The first process of a container ignores signals for which it has no handler.
    loop.watch_signals({SIGTERM, SIGINT}, [&](int) { loop.stop(); });
    loop.run();
    return decision;
}

// Sets node_id, and sets join if the broker still has to join.
Status choose_identity(ResolvedConfig& resolved, const ServerEvents& events) {
    Config& config = resolved.config;
    config.join.clear();
    const auto stored = find_stored_identity(resolved, env::posix_env());
    if (!stored) return stored.error();
    const std::optional<StoredIdentity>& identity = *stored;
    if (identity) config.node_id = identity->id;
    if (identity && identity->joining_cluster == 0) return {};
    WALRUS_RETURN_IF_ERROR(check_before_waiting(resolved));
    const auto decision = ask_seeds(config, events);
    if (!decision) return decision.error();
    config.join = decision->controller;
    config.imported.first_brokers = decision->registered_brokers;
    if (identity && identity->joining_cluster == decision->cluster) return {};
    if (identity) WALRUS_RETURN_IF_ERROR(discard_join(config, env::posix_env()));
    if (!resolved.has_fixed_id()) config.node_id = static_cast<std::uint32_t>(decision->id);
    // This is the directory of a former broker, from a cluster that no seed belongs to.
    const auto former = member::read_member_file(env::posix_env(), config.cluster_dir());
    if (!former || *former)
        return Error{Errc::kAlreadyExists,
                     fmt::format("cannot start as broker {}: {} belongs to a former broker; move "
                                 "or delete that directory",
                                 config.node_id, config.node_dir())};
    log(LogLevel::kInfo,
        config.join.empty()
            ? fmt::format("no seed belongs to a cluster; creating one as broker {}", config.node_id)
            : fmt::format("the seeds have a cluster; joining it as broker {}", config.node_id));
    return {};
}

}  // namespace

Status run_seed_registry(const Config& config, const std::function<void()>& on_ready) {
    net::AsioLoop loop;
    SystemRandom random;
    const auto listening = transport_options(config);
    if (!listening) return listening.error();
    const auto transport = net::PeerTransport::listen(loop, random, *listening);
    if (!transport) return transport.error();
    const auto registry = member::SeedRegistry::open(env::posix_env(), config.data_dir, **transport,
                                                     random.next() | 1U);
    if (!registry) return registry.error();
    log(LogLevel::kInfo,
        fmt::format(
            "introducing brokers to each other at {}; the brokers store all records and metadata",
            (*transport)->address()));
    loop.watch_signals({SIGTERM, SIGINT}, [&](int) { loop.stop(); });
    on_ready();
    loop.run();
    return {};
}

Result<std::unique_ptr<Server>> start_from_seeds(ResolvedConfig& resolved, Platform& platform,
                                                 const ServerEvents& events,
                                                 const std::function<void()>& on_identity) {
    // In each lost race, another broker has joined, and a cluster has fewer brokers than this.
    constexpr int kMaxAttempts = 100;
    for (int attempt = 1;; ++attempt) {
        if (const Status chosen = choose_identity(resolved, events); !chosen) {
            if (chosen.error().code == Errc::kClosed) return std::unique_ptr<Server>();
            return chosen.error();
        }
        on_identity();
        auto server = Server::start(resolved, platform, events);
        if (server || resolved.config.join.empty() || attempt == kMaxAttempts) return server;
        const bool is_taken =
            server.error().code == Errc::kAlreadyExists && !resolved.has_fixed_id();
        if (!is_taken && server.error().code != Errc::kTimeout) return server;
        const auto stored = find_stored_identity(resolved, env::posix_env());
        if (!stored || (*stored && (*stored)->joining_cluster == 0)) return server;
        log(LogLevel::kInfo, server.error().message + "; asking the seeds again");
        if (is_taken && *stored)
            WALRUS_RETURN_IF_ERROR(discard_join(resolved.config, env::posix_env()));
    }
}

}  // namespace walrus::node
