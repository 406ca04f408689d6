// FrameRouter: carries segment messages between the shards of a broker and its peer connections.
//
// A shard sends on the connections of its own loop.  A peer may divide its partitions differently,
// so the loop that receives a frame passes it to the shard that owns the partition.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "walrus/cluster/member/segment_host.h"
#include "walrus/cluster/member/shards/shard_map.h"
#include "walrus/net/loop_mesh.h"

namespace walrus::member {

// Shards are named by their numbers, and a function with the parameter `shard` is called on the
// loop of that shard.  All shards must be closed before the router is destroyed.
class FrameRouter {
public:
    // Gives a frame to a shard, on the loop of that shard.
    using Deliver =
        std::function<void(std::uint32_t shard, net::PeerId from, const Payload& frame)>;

    // `loops` and `peers` have an element for each shard, starting with the main shard.  A shard
    // without peer connections has a null pointer.  All arguments must outlive the router.
    FrameRouter(std::vector<net::Loop*> loops, std::vector<net::LoopPeers*> peers,
                net::Transport& transport, const ShardMap& map, Deliver deliver);

    // Starts receiving on the connections of the shard's loop.
    void start(std::uint32_t shard);
    void close(std::uint32_t shard);
    void send(std::uint32_t shard, SegmentFrame frame);
    // Takes a frame that has arrived on the loop of `shard`.
    void receive(std::uint32_t shard, net::PeerId from, const Payload& frame);

    // These two may be called on any loop.  Peers repeat their messages, which must not pile up
    // before a stalled shard.
    void set_stalled(std::uint32_t number, bool is_stalled) {
        shards_[number].is_stalled = is_stalled;
    }
    void stop_sending() { is_sending_ = false; }

private:
    struct Received {
        net::PeerId from = 0;
        Payload bytes = {};
    };
    struct Endpoint {
        net::LoopPeers* peers = nullptr;
        std::unique_ptr<net::MeshSender<Received>> to_owner;
        std::unique_ptr<net::BatchSender<SegmentFrame>> to_main;  // The main shard has none.
        std::atomic<bool> is_stalled = false;
    };

    const net::LoopMesh mesh_;
    net::Transport& transport_;
    const ShardMap& map_;
    const Deliver deliver_;
    std::deque<Endpoint> shards_;
    std::atomic<bool> is_sending_ = true;
};

}  // namespace walrus::member
