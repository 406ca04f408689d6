#include "harness/resilience/network/object_store_proxy.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <array>
#include <asio/io_context.hpp>
#include <asio/write.hpp>
#include <deque>
#include <thread>
#include <utility>

#include "harness/resilience/network/proxy_session.h"

namespace walrus::harness {
namespace {

using asio::ip::tcp;

// Responds to the first bytes of a request, and then discards the rest until the client hangs up.
class RejectedConnection : public std::enable_shared_from_this<RejectedConnection> {
public:
    explicit RejectedConnection(tcp::socket socket) : socket_(std::move(socket)) {}

    void read() {
        socket_.async_read_some(asio::buffer(discarded_),
                                [self = shared_from_this()](const asio::error_code& error, auto) {
                                    if (error) return;
                                    if (!std::exchange(self->has_responded_, true)) self->respond();
                                    self->read();
                                });
    }

private:
    void respond() {
        constexpr std::string_view kBody =
            "<Error><Code>SlowDown</Code><Message>Injected by walrus-harness</Message></Error>";
        asio::error_code ignored;
        asio::write(socket_,
                    asio::buffer(fmt::format("HTTP/1.1 503 Slow Down\r\nConnection: close\r\n"
                                             "Content-Length: {}\r\n\r\n{}",
                                             kBody.size(), kBody)),
                    ignored);
    }

    tcp::socket socket_;
    std::array<char, 16 << 10> discarded_ = {};
    bool has_responded_ = false;
};

class LoopbackProxy final : public ObjectStoreProxy {
public:
    LoopbackProxy(std::uint32_t nodes, std::uint16_t store_port)
        : store_(nodes), target_(asio::ip::address_v4::loopback(), store_port) {}
    ~LoopbackProxy() override { loop_.stop(); }

    // Adds the next node's listener in the calling thread's namespace.
    Status listen() {
        Listener& listener = listeners_.emplace_back(Listener{tcp::acceptor(loop_)});
        tcp::acceptor& acceptor = listener.acceptor;
        asio::error_code error;
        acceptor.open(tcp::v4(), error);
        if (!error) acceptor.bind({asio::ip::address_v4::loopback(), 0}, error);
        if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
        if (!error) listener.port = acceptor.local_endpoint(error).port();
        if (error)
            return Error{Errc::kIo, "the object store's proxy cannot listen: " + error.message()};
        ::fcntl(acceptor.native_handle(), F_SETFD, FD_CLOEXEC);
        return {};
    }
    void run() {
        for (Party node = 0; node < store_; ++node) accept(node);
        thread_ = std::jthread([this] { loop_.run(); });
    }

    std::uint16_t port(std::uint32_t node) const override { return listeners_[node].port; }
    void set(std::uint32_t node, const LinkState& state) override {
        run_on_loop(loop_, [&] {
            gate_.set(std::array{Link{node, store_}},
                      {.cut = state.cut, .bytes_per_s = state.bytes_per_s});
            gate_.set(std::array{Link{store_, node}}, state);
        });
    }
    void delay_requests(std::uint32_t node, std::uint64_t delay_ns) override {
        run_on_loop(loop_, [&] {
            gate_.set(std::array{Link{node, store_}}, {.delay_ns = delay_ns});
        });
    }
    std::uint64_t activity(std::uint32_t node) override {
        const auto count = [&] {
            const auto sent = gate_.peer_bytes().find(node);
            return (sent == gate_.peer_bytes().end() ? 0 : sent->second) +
                   gate_.held({node, store_}) + listeners_[node].connections;
        };
        return run_on_loop(loop_, count);
    }

private:
    struct Listener {
        tcp::acceptor acceptor;
        std::uint16_t port = 0;
        std::uint64_t connections = 0;
    };

    void accept(Party node) {
        listeners_[node].acceptor.async_accept(
            [this, node](const asio::error_code& error, tcp::socket socket) {
                if (!error) serve(node, std::move(socket));
                accept(node);
            });
    }
    void serve(Party node, tcp::socket socket) {
        ++listeners_[node].connections;
        close_on_exec(socket);
        if (gate_.state({store_, node}).resets)
            return std::make_shared<RejectedConnection>(std::move(socket))->read();
        ProxySession::start(gate_, std::move(socket), target_, {node, store_});
    }

    const Party store_;  // The number after the last node's.
    const tcp::endpoint target_;
    asio::io_context loop_;
    std::deque<Listener> listeners_;
    ProxyGate gate_;
    std::jthread thread_;
};

}  // namespace

Result<std::unique_ptr<ObjectStoreProxy>> ObjectStoreProxy::start(Network* network,
                                                                  std::uint32_t nodes,
                                                                  std::uint16_t store_port) {
    auto proxy = std::make_unique<LoopbackProxy>(nodes, store_port);
    const auto listen = [&] { return proxy->listen(); };
    const bool has_namespaces = network != nullptr && network->kind() == NetworkKind::kNamespaces;
    for (Party node = 0; node < nodes; ++node)
        WALRUS_RETURN_IF_ERROR(has_namespaces ? network->run_inside(node, listen) : listen());
    proxy->run();
    return std::unique_ptr<ObjectStoreProxy>(std::move(proxy));
}

}  // namespace walrus::harness
