#include "walrus/node/cluster/open_storage.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "walrus/base/log.h"
#include "walrus/cluster/member/joining/claims.h"
#include "walrus/cluster/member/member.h"
#include "walrus/node/cluster/peer_options.h"
#include "walrus/node/config/listener_security.h"

namespace walrus::node {
namespace {

// A broker on the same host dials a port that refuses connections at least every 100 ms.
constexpr std::uint64_t kLoopbackWaitMs = 250;

bool is_reached_by_others(const Config& config) {
    return !is_loopback(config.raft_host) ||
           (config.client_port && !is_loopback(config.client_host)) ||
           (config.kafka_port && !is_loopback(config.kafka_host)) ||
           std::ranges::any_of(valid_listeners(config), [](const kafka::Listener& listener) {
               return !is_loopback(listener.host);
           });
}

// Returns how long a broker with an empty disk listens for a cluster that expects it.
std::uint64_t claim_wait_ms(const Config& config) {
    if (is_reached_by_others(config)) return config.first_start_wait_ms;
    // No cluster can expect a broker at a port that is chosen at random.
    return config.raft_port == 0 ? 0 : std::min(config.first_start_wait_ms, kLoopbackWaitMs);
}

// Whether somebody asks to join meanwhile.  On a loop of its own, as a join.
Result<bool> listen_for_claims(const StorageParts& parts) {
    const Config& config = parts.config;
    const std::uint64_t wait_ms = claim_wait_ms(config);
    if (wait_ms == 0) return false;
    const std::unique_ptr<StartupLoop> startup = parts.platform.make_startup_loop();
    net::Loop& loop = startup->loop();
    const auto options = transport_options(config);
    if (!options) return options.error();
    const auto transport = parts.platform.listen_for_peers(loop, {}, *options);
    if (!transport) return false;  // Who needs the port says so when it opens it.
    log(is_reached_by_others(config) ? LogLevel::kInfo : LogLevel::kDebug,
        fmt::format("the data directory is empty; listening at {} for {} ms in case an existing "
                    "cluster expects this broker (first_start_wait_ms)",
                    (*transport)->address(), wait_ms));
    Result<bool> is_wanted = false;
    member::listen_first(loop, **transport, (*transport)->address(), wait_ms,
                         [&](Result<bool> result) {
                             is_wanted = std::move(result);
                             startup->stop();
                         });
    startup->run();
    return is_wanted;
}

// An empty data_dir beside a used extra directory is a disk that is lost or not mounted.
Status expect_no_shards(const StorageParts& parts, const member::MemberOptions& options) {
    for (const std::string& directory : options.extra_directories) {
        const auto names = parts.disk.list(directory);
        if (!names || names->empty()) continue;
        return Error{Errc::kInvalidArgument,
                     fmt::format("{} is empty, but {} has shards of this broker; mount the disk of "
                                 "data_dir, or replace the broker if that disk is lost",
                                 parts.config.node_dir(), directory)};
    }
    return {};
}

}  // namespace

// A node is a member of a cluster, of one at first: nobody has to say so.
Result<std::unique_ptr<ClusterStorage>> open_storage(StorageParts parts) {
    const Config& config = parts.config;
    const member::MemberOptions options = member_options(parts, "");
    const auto identity = member::ClusterMember::identify(options);
    if (!identity) return identity.error();
    const bool has_lone_data = !*identity && holds_lone_data(config, parts.disk);
    if (has_lone_data && !config.join.empty())
        return Error{Errc::kAlreadyExists,
                     fmt::format("cannot join a cluster: {} is a standalone data directory with "
                                 "its own records; start this broker without --join and let the "
                                 "other brokers join it, or use an empty data_dir",
                                 config.node_dir())};
    const bool is_empty = is_unused(config, parts.disk);
    if (is_empty) WALRUS_RETURN_IF_ERROR(expect_no_shards(parts, options));
    if (!is_empty)
        WALRUS_RETURN_IF_ERROR(member::check_claimed(
            parts.disk, has_lone_data ? config.node_dir() : config.cluster_dir(),
            configured_peer_address(config)));
    const Result<bool> has_begun = member::ClusterMember::is_bootstrapping(options);
    if (!has_begun) return has_begun.error();
    // Who was cut off while it joined another cluster has to come to the end of that.
    const bool begins =
        !*identity && config.join.empty() && (is_empty || has_lone_data || *has_begun);
    // A disk with records is missed by nobody.
    if (begins && !has_lone_data && config.seeds.empty()) {
        const Result<bool> is_wanted = listen_for_claims(parts);
        if (!is_wanted) return is_wanted.error();
    }
    auto storage = std::make_unique<ClusterStorage>(std::move(parts), begins);
    WALRUS_RETURN_IF_ERROR(storage->open());
    return storage;
}

}  // namespace walrus::node
