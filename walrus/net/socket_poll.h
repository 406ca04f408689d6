// SocketPoll: tells which of many sockets can be read or written.
//
// asio asks the system anew for each wait.  Here a socket stays watched from one wait to the next,
// and one call serves all that are ready: a fifth of what a small request costs the server.
#pragma once

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <cstdint>
#include <functional>

#include "walrus/base/ticket_table.h"

namespace walrus::net {

// On the loop.
class SocketPoll {
public:
    enum Events : std::uint32_t { kReadable = 1, kWritable = 2 };

    class Waiter {
    public:
        // What it has waited for; it waits for that no more.
        virtual void on_ready(std::uint32_t events) = 0;

    protected:
        ~Waiter() = default;
    };

    // Calls `tell`, which tells all waiters whose sockets are ready.
    using Round = std::function<void(const std::function<void()>& tell)>;
    SocketPoll(asio::io_context& context, Round round);

    // `waiter` outlives remove(), which comes before the socket is closed.
    std::uint64_t add(int socket, Waiter& waiter);
    void remove(std::uint64_t ticket);
    // Until it is so, or the socket has failed; as well as for what it waits already.  False: the
    // system watches no more sockets (fs.epoll.max_user_watches), and on_ready() will not come.
    bool wait(std::uint64_t ticket, std::uint32_t events);

private:
    struct Watched {
        int socket = -1;
        Waiter* waiter = nullptr;
        std::uint32_t wanted = 0;
        std::uint32_t watched = 0;  // By the system.
    };

    bool watch(std::uint64_t ticket, Watched& one);
    void await_any();
    void tell();
    void tell(std::uint64_t ticket, std::uint32_t events);

    asio::posix::stream_descriptor epoll_;
    const Round round_;
    TicketTable<Watched> all_;
};

}  // namespace walrus::net
