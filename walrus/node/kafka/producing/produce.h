// Produce: appends the batches of a request, and responds when all of them have an outcome.
//
// The connection's loop decodes the request and authorizes it.  Each batch then goes to the loop of
// its partition, in one message with all other batches for that loop.  The connection's loop also
// validates the batches that it sends away, which takes that work off the loops of busy shards.
#pragma once

#include <memory>
#include <vector>

#include "walrus/broker/turns.h"
#include "walrus/node/kafka/connections/loop_service.h"
#include "walrus/node/kafka/producing/pending_produce.h"

namespace walrus::node::kafka {

// Each event loop has one.  It reuses its request objects, so a request allocates only its
// response.
class Produces {
public:
    explicit Produces(LoopService& service);
    ~Produces();

    // kInvalidArgument: the request is malformed, and `call` has not been used.
    Status handle(const protocol::kafka::RequestFrame& frame, Call& call,
                  const std::shared_ptr<ProduceSource>& source);

private:
    // --- on the connection's loop (produce.cc) ---
    PendingProduce& acquire_request();
    void prepare(PendingProduce& pending, const protocol::kafka::RequestFrame& frame);
    // Dispatches batches until `end_ms` or the limit of one slice.  Returns true if none is left.
    bool dispatch_slice(PendingProduce& pending, std::uint64_t end_ms);
    // Continues the connection's queued requests in a later iteration of the loop.
    void schedule(const std::shared_ptr<ProduceSource>& source);
    void dispatch(PendingAppend& append);
    void finish(PendingAppend& append);
    // Counts one piece of a request's work as done, and responds after the last one.
    void count_down(PendingProduce& pending);
    void expire_requests_later();
    void expire_requests();

    // --- on the partition's loop (shard_appends.cc) ---
    void store(PendingAppend& append);
    static void on_stored(void* context, const broker::AppendResult& result);
    // Sends the append's outcome to the connection's loop.
    void report(PendingAppend& append);

    LoopService& service_;
    net::MeshSender<PendingAppend*> appends_;
    net::MeshSender<PendingAppend*> outcomes_;
    broker::Turns turns_;
    std::vector<std::unique_ptr<PendingProduce>> all_;
    std::vector<PendingProduce*> free_;
    net::TimerId expiry_timer_ = 0;
};

// Makes `pending.frame` own the request's batches, without copying them if possible.  Without
// `may_copy`, it can leave the frame null.  The receive buffer must still hold the request.
void keep_frame(PendingProduce& pending, bool may_copy);

}  // namespace walrus::node::kafka
