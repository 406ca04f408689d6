// A seed that is not a broker, and only tells brokers each other's peer addresses.
//
// It takes the place of a dedicated Kafka controller, because the brokers of such a deployment are
// configured with no other address.  The registry stores the address of a broker before it responds
// to that broker, so every member of the cluster is listed by some registry.
//
// Its response is a vote (seed_discovery.h) whose key 0 is "registry".  The addresses follow from
// key 1 on, in the order of their first request.  The file `brokers` has one address per line.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "walrus/cluster/member/joining/join_message.h"
#include "walrus/env/env.h"
#include "walrus/net/loop.h"
#include "walrus/net/peers/transport.h"

namespace walrus::member {

bool is_registry_response(const JoinAnswer& answer);

// Used on the loop of the transport.  It owns the handlers of the transport, which must outlive it.
class SeedRegistry {
public:
    static constexpr std::size_t kMaxAddresses = 256;

    // `process` is a random number other than 0.  The errors are those of the disk.
    static Result<std::unique_ptr<SeedRegistry>> open(env::Env& disk, const std::string& directory,
                                                      net::Transport& transport,
                                                      std::uint64_t process);
    ~SeedRegistry() { transport_.set_handlers({}); }
    SeedRegistry(const SeedRegistry&) = delete;
    SeedRegistry& operator=(const SeedRegistry&) = delete;

private:
    SeedRegistry(env::Env& disk, std::string directory, net::Transport& transport)
        : disk_(disk), directory_(std::move(directory)), transport_(transport) {}

    // Adds the sender of a request durably, unless it is listed.
    Status add(std::string_view request);

    env::Env& disk_;
    const std::string directory_;
    net::Transport& transport_;
    std::vector<std::string> addresses_;
};

// Keeps a member listed at registries that lose their disks.  Used on the loop.
class RegistryRefresh {
public:
    RegistryRefresh(net::Loop& loop, net::Transport& transport,
                    const std::vector<std::string>& seeds, const JoinQuestion& question);
    ~RegistryRefresh();
    RegistryRefresh(const RegistryRefresh&) = delete;
    RegistryRefresh& operator=(const RegistryRefresh&) = delete;

private:
    // Asks `seed` now and regularly, until it turns out to be a broker.
    void refresh(const std::string& seed);

    net::Loop& loop_;
    net::Transport& transport_;
    const std::string request_;
    std::map<std::string, net::TimerId> timers_;
    const std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
};

}  // namespace walrus::member
