// The way of requests to a user's program (harness/docs/drivers.md).
#pragma once

#include <functional>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "walrus/base/result.h"

namespace walrus::compare {

// Every request gets exactly one outcome, at the latest when the channel is destroyed.
class RequestChannel {
public:
    // Receives a reply with "ok": true, or an error.  The code kFenced means that the system
    // rejected the request, and kIo or kTimeout that its outcome is unknown.  Handlers run one at a
    // time, and may call no method except fail().
    using ReplyHandler = std::function<void(const Result<nlohmann::json>&)>;

    virtual ~RequestChannel() = default;

    // Sends the request without blocking.  After an error, nothing was sent and the handler is not
    // called.
    virtual Status send(nlohmann::json request, ReplyHandler handler) = 0;
    // Sends the request and waits for its reply.  Fails with kClosed if the program is broken.
    virtual Result<nlohmann::json> call(nlohmann::json request) = 0;
    // Waits for all outcomes.  Fails with kTimeout if it had to abandon requests.
    virtual Status drain() = 0;
    // Reports a broken program.  `what` continues the sentence "the client program ...".
    virtual Error fail(const std::string& what) = 0;
};

}  // namespace walrus::compare
