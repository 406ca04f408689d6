// One connection that goes through a proxy, and the gate that both of its ways pass.  All on the
// loop of the proxies.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "harness/resilience/network/network.h"

namespace walrus::harness {

// What may pass which link; those that may not wait here.
class ProxyGate {
public:
    const LinkState& state(Link link) const;
    // Whoever waits at a link that is open now goes on.
    void set(std::span<const Link> links, const LinkState& state);
    // Calls `resume` when the link opens.
    void hold(Link link, std::function<void()> resume);
    // How often something was held.
    std::uint64_t held(Link link) const;
    // Counts bytes that were forwarded, if the link connects two nodes.
    void count_forwarded(Link link, std::size_t bytes) {
        if (link.from != kClients && link.to != kClients && link.from != link.to)
            peer_bytes_[link.from] += bytes;
    }
    const std::map<Party, std::uint64_t>& peer_bytes() const { return peer_bytes_; }

    // These three implement Network::trap_connection() and its companions.
    void set_trap(Party node, const BytePattern& pattern);
    std::size_t trapped_bytes(Party node) const;
    void release_trap(Party node);
    // Returns true if a trap catches `data`.  Only then does it call `make_release`, for the
    // function to call when the trap is removed.
    bool catches(Link link, std::string_view data,
                 const std::function<std::function<void()>()>& make_release);

private:
    struct Trap {
        BytePattern pattern;
        std::size_t bytes = 0;
        std::function<void()> release = {};
    };

    std::map<Party, Trap> traps_;
    std::map<Link, LinkState> states_;
    std::map<Link, std::vector<std::function<void()>>> waiting_;
    std::map<Link, std::uint64_t> held_;
    std::map<Party, std::uint64_t> peer_bytes_;  // By sender.
};

// Runs `work` on the loop, and waits for its result.
template <class Work>
auto run_on_loop(asio::io_context& loop, Work work) {
    std::packaged_task<std::invoke_result_t<Work>()> task(std::move(work));
    auto done = task.get_future();
    asio::post(loop, [task = std::move(task)]() mutable { task(); });
    return done.get();
}

// Sockets that a server which is started meanwhile must not inherit: it would keep them open.
void close_on_exec(asio::ip::tcp::socket& socket);

// Lives as long as something of it is under way.  A way that is cut forwards nothing, not even the
// end of the connection; what was read before waits, and goes on when the link opens, as TCP sends
// again what was lost.  So nothing is ever lost, doubled or out of order in here.
class ProxySession : public std::enable_shared_from_this<ProxySession> {
public:
    // `near` has come from link.from; link.to listens at `target`.
    static void start(ProxyGate& gate, asio::ip::tcp::socket near,
                      const asio::ip::tcp::endpoint& target, Link link);

    ProxySession(ProxyGate& gate, asio::ip::tcp::socket near, Link link);

private:
    struct Chunk {
        std::string bytes;  // "": the sender has ended.
        std::uint64_t due_ns = 0;
    };
    struct Way {
        Way(asio::ip::tcp::socket& from, asio::ip::tcp::socket& to, Link over)
            : in(from), out(to), link(over), timer(from.get_executor()) {}

        asio::ip::tcp::socket& in;
        asio::ip::tcp::socket& out;
        const Link link;
        asio::steady_timer timer;
        std::deque<Chunk> chunks;
        std::size_t sent = 0;       // Of the first chunk.
        std::size_t queued = 0;     // Bytes in chunks.
        std::uint64_t next_ns = 0;  // Not before, for bytes_per_s.
        bool is_reading = false;    // Waits for the socket, or at the gate.
        bool is_writing = false;
        bool is_trapped = false;  // Nothing more is read until the trap is removed.
        bool has_ended = false;   // The end of `in` was read.
        bool is_done = false;     // And told to `out`.
    };

    void connect(const asio::ip::tcp::endpoint& target);
    void read(Way& way);
    void on_readable(Way& way);
    // Returns the function that forwards `data` when its trap is removed.
    std::function<void()> release_of(Way& way, std::string_view data);
    void write(Way& way);
    void advance(Way& way);
    // Whether something was written, so that more can be.
    bool write_some(Way& way);
    void finish(Way& way);
    void advance_later(Way& way, std::uint64_t after_ns);
    // Both connections; whoever is still there sees a reset.
    void abort();

    ProxyGate& gate_;
    asio::ip::tcp::socket near_;
    asio::ip::tcp::socket far_;
    Way forth_;
    Way back_;
    bool closed_ = false;
};

}  // namespace walrus::harness
