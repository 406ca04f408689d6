// Resolver: resolves the host names of brokers, and remembers the last good addresses.
//
// getaddrinfo() blocks and cannot be cancelled, so each name is looked up on a thread of its own.
// A slow name therefore delays neither other names nor a shutdown.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "walrus/net/loop.h"
#include "walrus/net/peers/peer_transport.h"

namespace walrus::net {

// Used on the loop, which must outlive it.  No callback runs after the destructor.
class Resolver {
public:
    using Done = std::function<void(const Result<IpAddresses>&)>;

    Resolver(Loop& loop, DnsOptions options);
    ~Resolver();
    Resolver(const Resolver&) = delete;
    Resolver& operator=(const Resolver&) = delete;

    // Calls `done` with the addresses of `host`.  For an IP address, and for a name that was
    // resolved before, it does so before it returns, and the name is refreshed in the background.
    // Errors are always reported later.  kIo: the lookup failed.  kBusy: the lookup exceeded the
    // timeout.  It continues, and its result serves a later call.
    void resolve(const std::string& host, Done done);

private:
    struct Inbox;
    struct Waiter {
        TimerId timer = 0;
        Done done = {};
    };
    struct Name {
        IpAddresses addresses = {};  // The result of the last successful lookup.
        std::uint64_t refresh_at_ms = 0;
        bool is_looking_up = false;
        bool has_failed = false;  // The last lookup failed.
        std::map<std::uint64_t, Waiter> waiters = {};
    };

    void start_lookup(const std::string& host);
    void finish_lookup(const std::string& host, Result<IpAddresses> found);
    void time_out(const std::string& host, std::uint64_t waiter);

    Loop& loop_;
    const DnsOptions options_;
    const std::shared_ptr<Inbox> inbox_;
    std::map<std::string, Name> names_;
    std::uint64_t last_waiter_ = 0;
};

}  // namespace walrus::net
