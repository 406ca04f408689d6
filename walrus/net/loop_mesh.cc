#include "walrus/net/loop_mesh.h"

namespace walrus::net {

LoopMesh::LoopMesh(std::vector<Loop*> loops) : loops_(std::move(loops)) {
    for (std::size_t from = 0; from < loops_.size(); ++from)
        for (std::size_t to = 0; to < loops_.size(); ++to)
            mailboxes_.push_back(
                from == to ? nullptr : std::make_shared<Mailbox>(*loops_[from], *loops_[to]));
}

void LoopMesh::close(std::uint32_t loop) const {
    for (std::uint32_t other = 0; other < loops_.size(); ++other) {
        if (other == loop) continue;
        mailbox(loop, other)->close_sender();
        mailbox(other, loop)->close_receiver();
    }
}

}  // namespace walrus::net
