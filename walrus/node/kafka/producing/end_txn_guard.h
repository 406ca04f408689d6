// EndTxnGuard: keeps a delayed EndTxn request from ending a later transaction (KAFKA-17754).
//
// When EndTxn times out, a producer closes its connection and repeats the request on a new one.
// TCP can still deliver the first request seconds later.  Without KIP-890, nothing in the request
// says which transaction it means, but it arrives on an older connection that the client has left.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "walrus/node/kafka/requests.h"

namespace walrus::node::kafka {

// Used on the event loop.
class EndTxnGuard {
public:
    // Handles the request.  If the producer has sent EndTxn on a connection with a higher number,
    // the request waits first, because the client may only be using a pool of connections.  It is
    // dropped if the client leaves or the producer sends another EndTxn in the meantime.
    void handle_request(const Context& context, protocol::kafka::EndTxnRequest request, Call call,
                        std::uint64_t connection, std::function<bool()> has_client_left);

private:
    struct LatestRequest {
        std::int64_t producer = -1;
        std::uint64_t connection = 0;
        std::uint64_t count = 0;  // It rises with each request in this slot.
    };

    // It is indexed by producer id, and never resized once it is used.  A producer displaces the
    // one whose slot it shares.
    std::vector<LatestRequest> latest_;
};

}  // namespace walrus::node::kafka
