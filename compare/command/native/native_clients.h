// Clients that are linked into the harness.  Benchmarks use them so that every compared system has
// its own C client, and no pipe or interpreter limits it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "compare/command/system_client.h"

namespace walrus::compare {

struct NativeTarget {
    std::vector<std::string> addresses;  // "host:port" of each node.
    std::uint64_t timeout_ms = 0;
};

// Fails with kInvalidArgument for an unknown name, and with kUnsupported if this build lacks the
// client's library.  The other functions take only names that pass this check.
Status check_native_client(const std::string& name);
// Returns the library and its version, such as "hiredis 0.14.1".
std::string native_client_library(const std::string& name);
std::unique_ptr<SystemClient> make_native_client(const std::string& name, NativeTarget target);

// These are defined only if their libraries are installed.
std::string nats_library();
std::unique_ptr<SystemClient> make_nats_client(NativeTarget target);
std::string redis_library();
std::unique_ptr<SystemClient> make_redis_client(NativeTarget target);

}  // namespace walrus::compare
