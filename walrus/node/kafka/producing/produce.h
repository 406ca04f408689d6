// Produce: batches into partitions, answered when all of them are.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "walrus/node/kafka/context.h"
#include "walrus/node/kafka/producing/resends.h"
#include "walrus/protocol/kafka/produce_messages.h"

namespace walrus::node::kafka {

// Requests and their answers are kept and used again, so that a request allocates only its reply.
class Produces {
public:
    // `io_loops` check the batches of expensive requests, and can be null.
    Produces(const Context& context, net::IoLoops* io_loops);
    ~Produces();

    // `resends` are those of the request's connection.  kInvalidArgument: malformed; the call was
    // not used.
    Status handle(const protocol::kafka::RequestFrame& frame, Call& call, Resends& resends);
    // The connection is gone.
    void forget(const Resends& resends);

private:
    struct Pending;
    struct Append;

    void start(Pending& pending, const protocol::kafka::ProduceRequest& request);
    // A request with very many partitions is appended over several iterations of the event loop.
    // A request that is expensive to check waits for another loop.  Later requests of the same
    // connection wait behind either.
    bool must_defer(const Pending& pending) const;
    void defer(Pending& pending, const protocol::kafka::ProduceRequest& request, bool checks_early);
    bool can_append_deferred() const;
    void schedule_deferred();
    void append_deferred();
    void append(Append& append, const protocol::kafka::ProducePartition& asked,
                const protocol::kafka::ProduceRequest& request);
    // The error that an append has before the partition is asked.
    protocol::kafka::ErrorCode check(const Append& append,
                                     const protocol::kafka::ProducePartition& asked,
                                     const protocol::kafka::ProduceRequest& request) const;
    static void note_error(const Append& append, protocol::kafka::ErrorCode error);
    static void on_append(void* context, const broker::AppendResult& result);
    void done_one(Pending& pending);
    void answer(Pending& pending);
    Pending& take();
    void watch_the_clock();
    void on_clock();

    const Context context_;
    net::IoLoops* const io_loops_;
    protocol::kafka::ProduceRequest request_;  // The last one; its memory is used again.
    std::int16_t request_version_ = 0;
    bool request_in_use_ = false;
    std::vector<std::unique_ptr<Pending>> all_;
    std::vector<Pending*> free_;
    net::TimerId clock_ = 0;
    std::deque<Pending*> deferred_;
    net::TimerId deferred_timer_ = 0;
};

}  // namespace walrus::node::kafka
