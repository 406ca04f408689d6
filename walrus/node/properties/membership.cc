#include "walrus/node/properties/membership.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "walrus/base/printable.h"
#include "walrus/base/text.h"
#include "walrus/node/cluster/peer_options.h"
#include "walrus/node/properties/security.h"
#include "walrus/protocol/properties_text.h"

namespace walrus::node::properties {
namespace {

struct Voter {
    std::optional<std::uint32_t> id;
    Address address;
};

std::vector<Voter> parse_voters(Translation& translation, const Property& list) {
    std::vector<Voter> voters;
    for (const std::string& entry : protocol::split_property_list(list.value)) {
        auto address = parse_address(entry.substr(entry.find_last_of("@/") + 1));
        if (!address) {
            translation.reject(
                list, fmt::format("'{}' must be ID@HOST:PORT or HOST:PORT", printable(entry)));
            continue;
        }
        if (address->is_wildcard()) address->host = "localhost";
        voters.push_back({parse_number<std::uint32_t>(entry.substr(0, entry.find('@'))), *address});
    }
    return voters;
}

// Returns the address at which the other brokers reach this process.
Address peer_address_of(const Translation& translation, const Endpoints& endpoints,
                        const std::vector<Voter>& voters, std::uint32_t id) {
    for (const Voter& voter : voters)
        if (voter.id == id) return voter.address;
    Address address = endpoints.controller.advertised;
    // The id keeps the ports of several brokers on one host apart.
    if (address.port == 0)
        address.port = static_cast<std::uint16_t>(Config().raft_port + id % 1000);
    if (voters.size() == 1 && voters[0].address.port == address.port &&
        is_loopback(voters[0].address.host))
        return voters[0].address;
    if (address.is_wildcard())
        address.host = endpoints.clients.empty() ? translation.host().name()
                                                 : endpoints.clients.front().advertised.host;
    return address;
}

// Returns true if the properties give every host full access, through the controller listener and
// through a listener of clients.  A peer listener on loopback would then protect nothing.
bool is_open_to_all(const Translation& translation, const Endpoints& endpoints) {
    const auto is_open = [](const Endpoint& each) {
        return each.bound.host == kAllAddresses && each.protocol == "plaintext";
    };
    return is_open(endpoints.controller) && std::ranges::any_of(endpoints.clients, is_open) &&
           !asks_for_security(translation, endpoints) && !translation.has_native("client_rules") &&
           !translation.has_native("super_users");
}

void translate_seeds(Translation& translation, const Endpoints& endpoints, const Property& source,
                     const std::vector<Voter>& voters, std::uint32_t id) {
    Address advertised = peer_address_of(translation, endpoints, voters, id);
    Address bound = endpoints.controller.bound;
    if (bound.port == 0) bound = {endpoints.clients.front().bound.host, advertised.port};
    std::vector<std::string> seeds(voters.size());
    std::ranges::transform(voters, seeds.begin(),
                           [](const Voter& voter) { return voter.address.text(); });
    if (std::ranges::count(seeds, advertised.text()) == 0 && endpoints.controller.bound.port == 0)
        translation.imported.first_brokers = 1;
    const bool is_only_voter =
        seeds == std::vector{advertised.text()} && !endpoints.is_controller_only;
    if (!secure_peers(translation, endpoints, is_only_voter)) {
        if (!is_only_voter)
            return translation.reject(
                source,
                "the brokers cannot authenticate each other with these settings of the controller "
                "listener and the inter-broker listener; "
                "give SSL a key store and a truststore, and give SASL a PLAIN or SCRAM login "
                "(sasl.mechanism.controller.protocol, "
                "sasl.mechanism.inter.broker.protocol) or set WALRUS_CLUSTER_SECRET_FILE on every "
                "node");
        advertised = bound = {"127.0.0.1", bound.port};
        seeds = {advertised.text()};
    }
    const bool is_local = std::ranges::all_of(
        voters, [](const Voter& voter) { return is_loopback(voter.address.host); });
    if (is_local && is_loopback(advertised.host) && !is_open_to_all(translation, endpoints))
        bound.host = advertised.host;
    translation.set("seeds", fmt::format("{}", fmt::join(seeds, ",")), source);
    translation.set("raft_host", bound.host, endpoints.source);
    translation.set("raft_port", std::to_string(bound.port), endpoints.source);
    translation.set("raft_advertise_host", advertised.host, source);
    if (!translation.has_native("raft_port") || endpoints.controller.bound.port != 0)
        translation.set("raft_advertise_port", std::to_string(advertised.port), source);
    translation.imported.is_seed_registry = endpoints.is_controller_only;
}

// Returns the directory in a volume that is mounted where one of Kafka's images stores data.
std::optional<Property> mounted_volume(const Host& host) {
    const std::string mounts = host.read("/proc/self/mounts").value_or("");
    for (const std::string directory : {"/var/lib/kafka/data", "/bitnami/kafka/data",
                                        "/tmp/kraft-combined-logs", "/tmp/kafka-logs"})
        for (std::string mount = directory;
             !mount.empty() && mount != "/tmp" && mount != "/var/lib";
             mount.erase(mount.rfind('/')))
            if (mounts.find(fmt::format(" {} ", mount)) != std::string::npos)
                return Property{directory, "the volume " + mount, "log.dirs"};
    return std::nullopt;
}

}  // namespace

void translate_quorum(Translation& translation, const std::optional<Endpoints>& endpoints) {
    const Property* const id_property = translation.take({"node.id", "broker.id"});
    const Property* const quorum =
        translation.take({"controller.quorum.voters", "controller.quorum.bootstrap.servers"});
    const bool has_own_cluster = translation.has_native("seeds") || translation.has_native("join");
    if (quorum == nullptr && !has_own_cluster)
        if (const Property* const zookeeper = translation.take({"zookeeper.connect"});
            zookeeper != nullptr)
            return translation.reject(
                *zookeeper,
                "Walrus does not use ZooKeeper; for one broker, remove the property, and for "
                "several, replace it with "
                "controller.quorum.voters=1@HOST1:6000,2@HOST2:6000,3@HOST3:6000");
    const auto id = parse_number<std::uint32_t>(id_property == nullptr ? "1" : id_property->value);
    if (!id || *id >= INT32_MAX)
        return translation.reject(*id_property, "must be an integer from 0 to 2147483646");
    const std::vector<Voter> voters =
        quorum == nullptr ? std::vector<Voter>() : parse_voters(translation, *quorum);
    const bool counts_from_zero =
        *id == 0 || std::ranges::count(voters, std::optional(0U), &Voter::id) > 0;
    const std::uint32_t own_id = counts_from_zero ? *id + 1 : *id;
    if (id_property != nullptr) translation.imported.preferred_node_id = own_id;
    if (counts_from_zero)
        translation.warnings.push_back(
            fmt::format("broker ids start at 1 in Walrus, so node.id {} becomes {}", *id, own_id));
    if (quorum != nullptr && id_property == nullptr && voters.size() > 1)
        return translation.reject(*quorum, "requires node.id");
    if (!voters.empty() && endpoints && !translation.has_native("join"))
        return translate_seeds(translation, *endpoints, *quorum, voters, *id);
    if (translation.has_native("seeds")) return;
    const Property* const roles = translation.take({"process.roles"});
    const bool needs_others =
        voters.size() > 1 || (roles != nullptr && roles->value.find(',') == std::string::npos);
    if (needs_others && !has_own_cluster && translation.problems.empty())
        return translation.reject(roles != nullptr ? *roles : *quorum,
                                  "a cluster requires listeners and controller.quorum.voters");
    if (id_property != nullptr) translation.set("node_id", std::to_string(own_id), *id_property);
}

void translate_directories(Translation& translation) {
    std::optional<Property> source;
    if (const Property* const listed = translation.take({"log.dirs", "log.dir"}); listed != nullptr)
        source = *listed;
    else if (translation.imported.uses_variables)
        source = mounted_volume(translation.host());
    if (!source) return;
    const std::vector<std::string> directories = protocol::split_property_list(source->value);
    if (directories.empty()) return translation.reject(*source, "must name a directory");
    for (const std::string& directory : directories)
        if (translation.host().list(directory).contains("meta.properties"))
            translation.reject(
                *source,
                fmt::format("{} has Kafka's data, which Walrus cannot read; use an empty directory "
                            "or volume, and copy the records with `walrus-cli migrate`",
                            directory));
    translation.set("data_dir", directories.front(), *source);
    if (directories.size() > 1)
        translation.given.push_back(
            {"extra_data_dirs", {directories.begin() + 1, directories.end()}, source->origin});
}

}  // namespace walrus::node::properties
