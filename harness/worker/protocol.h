// The protocol between a benchmark and its workers: HTTP POST requests with JSON bodies.
//
// The token is the pre-shared key of the TLS connection (worker_tls.h).  A request to "/open"
// starts a session, and all later ones carry its id.  Failures have a status other than 200 and a
// plain-text message.  The other routes are named after the methods of LoadGenerator.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/base/result.h"

namespace walrus::harness {

// Raise the number when a route or a JSON type changes.
inline constexpr const char* kWorkerRoutePrefix = "/walrus-worker/v1";
inline constexpr const char* kSessionHeader = "walrus-session";
inline constexpr int kDefaultWorkerPort = 7070;
// A worker stops the load of a benchmark from which it has heard nothing for so long.
inline constexpr std::uint64_t kSessionTimeoutNs = 10'000'000'000;

struct WorkerAddress {
    std::string host;
    int port = kDefaultWorkerPort;
};

// Parses "HOST", "HOST:PORT" or "[IPV6]:PORT".  Fails with kInvalidArgument.
Result<WorkerAddress> parse_worker_address(const std::string& text);

}  // namespace walrus::harness
