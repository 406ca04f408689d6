#include "walrus/cluster/member/shards/frame_router.h"

#include <utility>

#include "walrus/cluster/member/channels.h"
#include "walrus/cluster/segments/message_codec.h"
#include "walrus/net/peers/loop_peers.h"

namespace walrus::member {

FrameRouter::FrameRouter(std::vector<net::Loop*> loops, std::vector<net::LoopPeers*> peers,
                         net::Transport& transport, const ShardMap& map, Deliver deliver)
    : mesh_(std::move(loops)), transport_(transport), map_(map), deliver_(std::move(deliver)) {
    const auto deliver_all = [this](std::uint32_t owner, const std::vector<Received>& frames) {
        for (const Received& each : frames) deliver_(owner, each.from, each.bytes);
    };
    const auto send_all = [this](std::vector<SegmentFrame>& frames) {
        for (SegmentFrame& each : frames) send(0, std::move(each));
    };
    for (std::uint32_t number = 0; number < peers.size(); ++number) {
        Endpoint& added = shards_.emplace_back();
        added.peers = peers[number];
        added.to_owner = std::make_unique<net::MeshSender<Received>>(mesh_, number, deliver_all);
        if (number > 0)
            added.to_main = std::make_unique<net::BatchSender<SegmentFrame>>(
                *mesh_.mailbox(number, 0), send_all);
    }
}

// If several shards share a loop, the last one receives for all of them.
void FrameRouter::start(std::uint32_t shard) {
    if (shards_[shard].peers == nullptr) return;
    shards_[shard].peers->set_receiver(
        [this, shard](net::PeerId from, std::uint8_t channel, const Payload& frame) {
            if (channel == kSegmentsChannel) receive(shard, from, frame);
        });
}

void FrameRouter::close(std::uint32_t shard) {
    if (shards_[shard].peers != nullptr) shards_[shard].peers->set_receiver(nullptr);
    mesh_.close(shard);
}

void FrameRouter::send(std::uint32_t shard, SegmentFrame frame) {
    if (!is_sending_) return;
    if (shard == 0) return send_frame(transport_, std::move(frame));
    const Endpoint& own = shards_[shard];
    if (own.peers != nullptr && own.peers->is_connected(frame.to))
        return send_frame(*own.peers, std::move(frame));
    own.to_main->send(std::move(frame));
}

// Only the controller needs the reply to a fence.
void FrameRouter::receive(std::uint32_t shard, net::PeerId from, const Payload& frame) {
    const auto route =
        shards_.size() > 1 ? cluster::peek_route(as_bytes(frame.text())) : std::nullopt;
    const std::uint32_t owner =
        route && !route->is_fence_reply ? map_.shard_on_any_loop(route->key.topic) : 0;
    if (owner == shard) return deliver_(owner, from, frame);
    if (!shards_[owner].is_stalled)
        shards_[shard].to_owner->send(owner, {from, frame.part(frame.text())});
}

}  // namespace walrus::member
