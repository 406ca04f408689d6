#include "walrus/net/socket_poll.h"

#include <sys/epoll.h>

#include <utility>

#include "walrus/base/assert.h"

namespace walrus::net {
namespace {

constexpr int kAtOnce = 128;

std::uint32_t to_epoll(std::uint32_t events) {
    return ((events & SocketPoll::kReadable) != 0 ? std::uint32_t{EPOLLIN} : 0) |
           ((events & SocketPoll::kWritable) != 0 ? std::uint32_t{EPOLLOUT} : 0);
}

// A socket that has failed can be read and written: both say what is wrong with it.
std::uint32_t from_epoll(std::uint32_t events) {
    const bool failed = (events & (EPOLLERR | EPOLLHUP)) != 0;
    return (failed || (events & EPOLLIN) != 0 ? SocketPoll::kReadable : 0U) |
           (failed || (events & EPOLLOUT) != 0 ? SocketPoll::kWritable : 0U);
}

}  // namespace

SocketPoll::SocketPoll(asio::io_context& context, Round round)
    : epoll_(context, ::epoll_create1(EPOLL_CLOEXEC)), round_(std::move(round)) {
    await_any();
}

void SocketPoll::await_any() {
    epoll_.async_wait(asio::posix::stream_descriptor::wait_read,
                      [this](const asio::error_code& error) {
                          if (error) return;
                          round_([this] { tell(); });
                          await_any();
                      });
}

std::uint64_t SocketPoll::add(int socket, Waiter& waiter) {
    return all_.add({.socket = socket, .waiter = &waiter});
}

void SocketPoll::remove(std::uint64_t ticket) {
    const auto one = all_.take(ticket);
    if (one && one->watched != 0)
        ::epoll_ctl(epoll_.native_handle(), EPOLL_CTL_DEL, one->socket, nullptr);
}

bool SocketPoll::wait(std::uint64_t ticket, std::uint32_t events) {
    Watched* const one = all_.find(ticket);
    WALRUS_ASSERT(one != nullptr);
    one->wanted |= events;
    return (one->watched & events) == events || watch(ticket, *one);
}

// Makes the system watch for what is wanted, and for nothing else.
bool SocketPoll::watch(std::uint64_t ticket, Watched& one) {
    const std::uint32_t before = std::exchange(one.watched, one.wanted);
    const int change = before == 0       ? EPOLL_CTL_ADD
                       : one.wanted == 0 ? EPOLL_CTL_DEL
                                         : EPOLL_CTL_MOD;
    epoll_event event = {};
    event.events = to_epoll(one.wanted);
    event.data.u64 = ticket;
    if (::epoll_ctl(epoll_.native_handle(), change, one.socket, &event) == 0) return true;
    one.watched = before;
    return false;
}

// What is not taken at once makes the descriptor readable again.
void SocketPoll::tell() {
    epoll_event ready[kAtOnce];
    const int count = ::epoll_wait(epoll_.native_handle(), ready, kAtOnce, 0);
    for (int i = 0; i < count; ++i) tell(ready[i].data.u64, from_epoll(ready[i].events));
}

void SocketPoll::tell(std::uint64_t ticket, std::uint32_t events) {
    Watched* const one = all_.find(ticket);
    if (one == nullptr) return;  // Removed by one that was told before it.
    const std::uint32_t found = one->wanted & events;
    // Nobody waits for this any more, and it would be said again and again.
    if (found == 0) {
        watch(ticket, *one);
        return;
    }
    one->wanted &= ~found;
    one->waiter->on_ready(found);
}

}  // namespace walrus::net
