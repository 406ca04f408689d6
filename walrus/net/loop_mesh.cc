#include "walrus/net/loop_mesh.h"

#include <future>

namespace walrus::net {

void run_and_wait(Loop& loop, const std::function<void()>& work) {
    const auto task = std::make_shared<std::packaged_task<void()>>(work);
    std::future<void> done = task->get_future();
    loop.post([task] { (*task)(); });
    done.get();
}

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
