// DeferredRequest: a Produce request that is appended after its frame has left the receive buffer.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "walrus/net/io_loops.h"
#include "walrus/node/kafka/context.h"
#include "walrus/protocol/kafka/produce_messages.h"
#include "walrus/records/batch_check.h"

namespace walrus::node::kafka {

// Returns true if checking the batches costs more than handing them to another event loop.
// If they go to other shards anyway, only the slow codecs count.
bool is_expensive_to_check(const protocol::kafka::ProduceRequest& request, bool is_sharded);

// Returns the bytes from the start of the first batch to the end of the last.
Bytes span_of_batches(const protocol::kafka::ProduceRequest& request);

// Used on the main loop.
class DeferredRequest {
public:
    struct Batch {
        protocol::kafka::ProducePartition* partition = nullptr;
        bool is_authorized = false;
        std::shared_ptr<const void> owner = {};
        // Empty if the batch is unchecked or invalid.  The partition then checks it.
        std::optional<records::CheckedBatch> checked = {};
    };

    // Keeps the batches.  The frame of `call` must still be valid.
    DeferredRequest(protocol::kafka::ProduceRequest request, const Call& call);

    // Exactly one of these two must follow.  The first leaves the checks to the partitions.  The
    // second calls `on_ready` later, unless the request is already ready when it returns.
    void skip_checks();
    void start_checks(net::IoLoops& loops, std::function<void()> on_ready);

    bool is_ready() const { return is_ready_; }
    std::uint64_t size_bytes() const { return size_bytes_; }
    // These two require is_ready().  There is a batch for each partition, in request order.
    const protocol::kafka::ProduceRequest& request() const { return request_; }
    Batch take_batch(std::size_t index) { return std::move(batches_[index]); }

private:
    // Gives each batch its own memory, so that a small batch cannot keep a large frame alive.
    void separate_batches();
    void check_batches();

    protocol::kafka::ProduceRequest request_;
    std::vector<Batch> batches_;
    std::shared_ptr<const void> frame_;
    std::uint64_t size_bytes_ = 0;
    bool is_ready_ = false;
    net::IoJob job_;  // It is declared last, because it uses the other members.
};

}  // namespace walrus::node::kafka
