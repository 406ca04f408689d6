// Claims: a member of another cluster dials this server and takes it for a node of that cluster.
//
// Either that node has lost its disk, or it is not mounted, and this server was started in its
// place: what it acknowledges the cluster never sees.  Or the address had another owner before.
// The rules:
//
//   1. Members dial a node that is down several times a second, and every server listens at its
//      peer port, before it serves anybody.
//   2. Who has begun on an empty disk ends when it is claimed, and does not start at that address
//      again.
//   3. Who joined, was joined, was started with data or has served for ten minutes stays, and logs
//      the claim: nobody can know what it has acknowledged.
//   4. A broker that is to create a cluster on an empty disk first listens for a claim: for some
//      seconds if other hosts can reach it, and otherwise for a few dials.
//   5. Who was told of peers begins nothing without them.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "walrus/base/result.h"
#include "walrus/env/env.h"
#include "walrus/net/loop.h"
#include "walrus/net/peers/transport.h"

namespace walrus::member {

// Rules 2 and 3.  On the loop.
class Claims {
public:
    struct Options {
        bool is_new = false;       // This run has begun on an empty disk.
        std::string peer_address;  // Of this server.
        std::string directory;     // Remembers who ended; there when a claim comes.
        env::Env* env = nullptr;   // All pointers and references outlive it.
    };
    Claims(Options options, const net::Loop& loop)
        : options_(std::move(options)), loop_(loop), since_ms_(loop.now_ms()) {}

    // kAlreadyExists: this process must end, and the message says why and what to do.
    // `has_company`: another node has joined it.
    Status hear(const net::PeerClaim& claim, bool has_company);

private:
    const Options options_;
    const net::Loop& loop_;
    const std::uint64_t since_ms_;
    std::set<std::pair<std::uint64_t, net::PeerId>> told_;  // Claims that were logged.
};

// Before a start with what is in `directory`.  kAlreadyExists: it ended here after a claim.
Status check_claimed(env::Env& env, const std::string& directory, const std::string& peer_address);

// Rule 4: listens for `wait_ms`.  `done` runs once and is told whether somebody asked to join;
// kAlreadyExists: it was claimed, and must not begin.  `transport` has no handlers afterwards.
void listen_first(net::Loop& loop, net::Transport& transport, const std::string& peer_address,
                  std::uint64_t wait_ms, std::function<void(Result<bool>)> done);

}  // namespace walrus::member
