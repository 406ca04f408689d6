// The connection to a library adapter: one program that is both node and client
// (harness/docs/libraries.md).
#pragma once

#include <future>
#include <memory>
#include <mutex>

#include "compare/command/client_process.h"
#include "harness/launch/node_group.h"

namespace walrus::compare {

// Follows the adapter across its restarts.  An adapter that exits or is silent is a failed node.
// Only a violation of the protocol makes it a broken client.  Thread-safe, except that one thread
// uses the result of node_streams().
class LibraryLink {
public:
    // A channel abandons its requests when the adapter has been silent for `timeout_ms`.
    explicit LibraryLink(std::uint64_t timeout_ms) : timeout_ms_(timeout_ms) {}

    // Returns the callbacks for the node's launch.  They refer to this object.
    harness::NodeStreams node_streams();
    // Returns a channel for one thread.  All channels share the adapter's process, and reject
    // requests with kFenced while that process is down.  This object must outlive the channel.
    std::unique_ptr<RequestChannel> open_channel();
    // Returns the first violation of the protocol.
    Status check() const;

private:
    class Channel;

    // Replaces the connection, and sends the ping whose reply means that the library is open.
    Result<harness::StandardStreams> connect(const std::string& log);
    Status await_ready(std::uint64_t timeout_ms) const;
    std::shared_ptr<ClientProcess> connection() const;
    // Records a violation of the protocol, and returns the first one.
    Error note_failure(const Error& error);

    const std::uint64_t timeout_ms_;
    std::shared_future<Status> first_ping_;
    mutable std::mutex mutex_;
    Status failure_;
    std::shared_ptr<ClientProcess> connection_;  // The last member: its thread uses the others.
};

}  // namespace walrus::compare
