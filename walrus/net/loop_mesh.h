// LoopMesh: mailboxes between all pairs of a broker's event loops.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "walrus/net/mailbox.h"

namespace walrus::net {

// The loops are numbered, and loop 0 is the main loop.  A message to the sender's own loop is a
// direct call, so a broker with one loop runs the same code without any mailbox.
class LoopMesh {
public:
    // The loops must outlive the mesh.
    explicit LoopMesh(std::vector<Loop*> loops);

    const std::vector<Loop*>& loops() const { return loops_; }
    // `from` and `to` must differ.
    const std::shared_ptr<Mailbox>& mailbox(std::uint32_t from, std::uint32_t to) const {
        return mailboxes_[from * loops_.size() + to];
    }
    // It is called on loop `from`.
    template <class Message>
    void send(std::uint32_t from, std::uint32_t to, Message message) const {
        if (from == to) return message();
        mailbox(from, to)->send(std::move(message));
    }
    // Discards all messages from and to a loop, from now on.  It is called on that loop.
    void close(std::uint32_t loop) const;

private:
    const std::vector<Loop*> loops_;
    std::vector<std::shared_ptr<Mailbox>> mailboxes_;
};

// A BatchSender from one loop of a mesh to each of the others.
template <class Item>
class MeshSender {
public:
    // `handler` runs on the receiving loop, whose number is its first argument.
    using Handler = std::function<void(std::uint32_t, std::vector<Item>&)>;

    MeshSender(const LoopMesh& mesh, std::uint32_t from, const Handler& handler)
        : senders_(mesh.loops().size()) {
        for (std::uint32_t to = 0; to < senders_.size(); ++to)
            if (to != from)
                senders_[to] = std::make_unique<BatchSender<Item>>(
                    *mesh.mailbox(from, to),
                    [handler, to](std::vector<Item>& items) { handler(to, items); });
    }

    // `to` must be another loop.
    void send(std::uint32_t to, Item item) { senders_[to]->send(std::move(item)); }

private:
    std::vector<std::unique_ptr<BatchSender<Item>>> senders_;
};

}  // namespace walrus::net
