// How a broker's partitions are divided into shards, and how the layer above reaches a shard.
//
// A shard has its own partitions and a copy of their metadata, and runs on one event loop.  All
// shards share the WALs of each data directory.  The main shard is number 0 and runs on the main
// loop, beside Raft and the controller.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "walrus/cluster/member/partition_host.h"
#include "walrus/net/mailbox.h"

namespace walrus::net {
class LoopPeers;
}  // namespace walrus::net

namespace walrus::member {

struct ShardOptions {
    // The partitions are spread over this many shards.  With fewer than two, the main shard owns
    // them all.
    std::uint32_t count = 0;
    // The loops that run the shards, in turn.  If there are none, the main loop runs them.
    std::vector<net::Loop*> loops = {};
    // The peer connections of each of `loops`.  Without them, all frames pass the main loop.
    std::vector<net::LoopPeers*> peers = {};
};

// The references are valid for as long as the member exists.
struct ShardLink {
    net::Loop& loop;
    PartitionHost& host;  // It may be used only on `loop`.
    // A message reaches the shard after all metadata that the main loop had applied when sending.
    net::Mailbox& to_shard;
    net::Mailbox& to_main;
    // On `loop`: the shard notifies the watcher from now on, and destroys it on `loop`.
    std::function<void(std::unique_ptr<MemberWatcher>)> set_watcher = {};
    // On the main loop: delivers the messages to the shard, runs a function on `loop`, and delivers
    // the shard's messages.  It blocks, so it is only for starting and stopping.
    std::function<void(const std::function<void()>&)> run_and_wait = {};
};

}  // namespace walrus::member
