#include "walrus/net/frame_server.h"

#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <unordered_set>
#include <utility>
#include <vector>

#include "walrus/base/log.h"
#include "walrus/base/mutex.h"
#include "walrus/net/connection.h"
#include "walrus/net/listener.h"
#include "walrus/net/seldom.h"
#include "walrus/net/tls/tls_hello.h"

namespace walrus::net {
namespace {

using asio::ip::tcp;

constexpr std::uint64_t kMaxSweepMs = 1000;
constexpr std::uint64_t kFarewellStepMs = 2;
constexpr std::size_t kMaxRefusing = 128;
constexpr std::size_t kGuaranteedConnections = 8;
constexpr rlim_t kMaxReservedDescriptors = 256;

// A peer whose machine is gone answers none of these probes: closed after about two minutes.
constexpr int kKeepAliveIdleS = 60;
constexpr int kKeepAliveIntervalS = 10;
constexpr int kKeepAliveProbes = 6;

void set_option(tcp::socket& socket, int level, int name, int value) {
    // Of no consequence when the kernel does not know it.
    ::setsockopt(socket.native_handle(), level, name, &value, sizeof value);
}

void tune(tcp::socket& socket) {
    set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, kKeepAliveIdleS);
    set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, kKeepAliveIntervalS);
    set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, kKeepAliveProbes);
}

// The server itself; what asio has under way keeps it until the context runs it.
class Server final : public ConnectionHost, public std::enable_shared_from_this<Server> {
public:
    Server(AsioLoop& loop, ServerOptions options, HandlerFactory make_handler)
        : loop_(loop),
          options_(std::move(options)),
          make_handler_(std::move(make_handler)),
          memory_(options_.memory ? options_.memory : std::make_shared<MemoryBudget>(loop)) {}

    Status listen();
    std::uint16_t port() const { return listener_->port(); }
    Status set_tls(ServerTls tls);
    void set_accepting(bool is_accepting) { listener_->set_accepting(is_accepting); }
    void set_rejecting(bool is_rejecting);
    void interrupt_clients();
    void shake_off();
    void drain(std::uint64_t deadline_ms, std::function<void()> done);
    void shut();

    const ServerOptions& options() const override { return options_; }
    ServerStats& counters() override { return stats_; }
    BlockPool& blocks() override { return blocks_; }
    std::array<Bytes, StreamSocket::kPieces>& pieces() override { return pieces_; }
    Loop& loop() override { return loop_; }
    SocketPoll& sockets() override { return loop_.sockets(); }
    const ServerTls& tls() const override { return tls_; }
    void tell_insecure(const std::string& host, const std::string& why) override;
    const std::shared_ptr<MemoryBudget>& memory() const override { return memory_; }
    void report_stall(const std::string& host, const std::string& why) override;
    void flush_later(Connection& connection) override;
    void release_socket(int socket) override;
    void closed(Connection& connection) override;

private:
    void admit(tcp::socket socket, const std::string& from);
    void close_listener();
    void sweep_later();
    void sweep();
    void flush_all();
    void say_farewell(std::uint64_t until_ms);
    void finish_drain();

    AsioLoop& loop_;
    const ServerOptions options_;
    const HandlerFactory make_handler_;
    const std::shared_ptr<MemoryBudget> memory_;
    std::shared_ptr<Listener> listener_;
    ServerTls tls_;
    Seldom told_insecure_;
    Seldom reported_stalls_;
    ServerStats stats_;
    BlockPool blocks_;
    std::array<Bytes, StreamSocket::kPieces> pieces_ = {};
    std::vector<std::shared_ptr<Connection>> connections_;  // Those that count.
    std::vector<std::shared_ptr<Connection>> to_flush_;
    std::vector<std::shared_ptr<Connection>> flushing_;  // Keeps its memory.
    TimerId sweep_timer_ = 0;
    TimerId drain_timer_ = 0;
    TimerId farewell_timer_ = 0;
    std::function<void()> drained_;
    bool is_rejecting_ = false;
    Mutex sockets_mutex_;  // Guards the next two fields, which interrupt_clients() uses.
    std::unordered_set<int> client_sockets_;
    int listening_socket_ = -1;
};

// --- accepting ---

Status Server::listen() {
    WALRUS_RETURN_IF_ERROR(set_tls(options_.tls));
    auto listener =
        Listener::open(loop_, options_.name, options_.host, options_.port,
                       [weak = weak_from_this()](tcp::socket socket, const std::string& from) {
                           const auto self = weak.lock();
                           if (self != nullptr) self->admit(std::move(socket), from);
                       });
    if (!listener) return listener.error();
    listener_ = *std::move(listener);
    listening_socket_ = listener_->descriptor();
    return {};
}

Status Server::set_tls(ServerTls tls) {
    const std::uint32_t like_tls = shortest_like_tls(options_.length_order);
    if (tls.context != nullptr && !tls.is_required && options_.max_frame_bytes >= like_tls)
        return Error{Errc::kInvalidArgument,
                     options_.name + ": requests of " + std::to_string(like_tls) +
                         " bytes begin like TLS; take shorter ones, or TLS alone"};
    tls_ = std::move(tls);
    return {};
}

void Server::tell_insecure(const std::string& host, const std::string& why) {
    if (told_insecure_.is_due(host + " " + why, loop_.now_ms()))
        log(LogLevel::kWarn, options_.name + ": rejected a connection from " + host + ": " + why);
}

void Server::report_stall(const std::string& host, const std::string& why) {
    if (reported_stalls_.is_due(host, loop_.now_ms()))
        log(LogLevel::kWarn,
            options_.name + ": closed a stalled connection from " + host + ": " + why);
}

void Server::admit(tcp::socket socket, const std::string& from) {
    asio::error_code error;
    socket.non_blocking(true, error);
    if (error || is_rejecting_) return;
    const bool is_short_of_files =
        uses_reserved_descriptor(socket.native_handle(), stats_.connections);
    // Those that are refused take a descriptor until they have been told why.
    if (connections_.size() >= std::size_t{options_.max_connections} + kMaxRefusing ||
        (is_short_of_files && connections_.size() >= stats_.connections + kGuaranteedConnections)) {
        ++stats_.refused;
        return;
    }
    tune(socket);
    const int taken = socket.release(error);
    if (error) return;
    {
        const MutexLock lock(sockets_mutex_);
        client_sockets_.insert(taken);
    }
    auto connection = std::make_shared<Connection>(*this, StreamSocket(taken));
    const bool is_refused = is_short_of_files || stats_.connections >= options_.max_connections;
    connection->index = connections_.size();
    connections_.push_back(connection);
    if (is_refused) {
        ++stats_.refused;
        connection->is_refused = true;
        return connection->refuse(tls_.is_required ? std::string_view() : options_.refusal);
    }
    ++stats_.accepted;
    ++stats_.connections;
    connection->start(make_handler_(from));
    sweep_later();
}

// --- connections ---

void Server::flush_later(Connection& connection) {
    if (std::exchange(connection.flush_is_due, true)) return;
    to_flush_.push_back(connection.shared_from_this());
    if (to_flush_.size() > 1) return;
    loop_.post([weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->flush_all();
    });
}

void Server::flush_all() {
    std::swap(to_flush_, flushing_);
    IoLoops* const loops = options_.io_loops;
    if (loops != nullptr && loops->is_worth_grouping(flushing_.size())) loops->begin_grouping();
    for (const auto& connection : flushing_) {
        connection->flush_is_due = false;
        connection->flush();
    }
    if (loops != nullptr) loops->end_grouping();
    flushing_.clear();
}

void Server::closed(Connection& connection) {
    if (!connection.is_refused) --stats_.connections;
    const std::size_t index = connection.index;
    connections_.back()->index = index;
    std::swap(connections_[index], connections_.back());
    connections_.pop_back();
    if (drained_ && connections_.empty()) finish_drain();
}

void Server::sweep_later() {
    if (sweep_timer_ != 0) return;
    std::uint64_t shortest_ms =
        options_.idle_timeout_ms == 0 ? 4 * kMaxSweepMs : options_.idle_timeout_ms;
    if (tls_.context != nullptr) shortest_ms = std::min(shortest_ms, options_.handshake_timeout_ms);
    shortest_ms = std::min(shortest_ms, options_.stalled_request_ms);
    const std::uint64_t interval_ms = std::clamp<std::uint64_t>(shortest_ms / 4, 1, kMaxSweepMs);
    sweep_timer_ = loop_.after_ms(interval_ms, [this] { sweep(); });
}

void Server::sweep() {
    sweep_timer_ = 0;
    const std::uint64_t now_ms = loop_.now_ms();
    // From the end: one that closes is replaced by the last, which was seen already.
    for (std::size_t i = connections_.size(); i-- > 0;) connections_[i]->sweep(now_ms);
    if (!connections_.empty()) sweep_later();
}

// --- the end ---

void Server::set_rejecting(bool is_rejecting) {
    is_rejecting_ = is_rejecting;
    while (is_rejecting && !connections_.empty()) connections_.back()->close();
}

void Server::interrupt_clients() {
    const MutexLock lock(sockets_mutex_);
    for (const int client : std::exchange(client_sockets_, {})) ::shutdown(client, SHUT_RDWR);
    for (int i = 0; i < SOMAXCONN && listening_socket_ >= 0; ++i) {
        const int waiting = ::accept4(listening_socket_, nullptr, nullptr, SOCK_CLOEXEC);
        if (waiting < 0) break;
        ::close(waiting);
    }
}

void Server::release_socket(int socket) {
    const MutexLock lock(sockets_mutex_);
    client_sockets_.erase(socket);
}

void Server::close_listener() {
    const MutexLock lock(sockets_mutex_);
    listening_socket_ = -1;
    listener_->close();
}

void Server::shake_off() {
    for (const auto& connection : connections_)
        if (connection->clings()) connection->take_leave();
    say_farewell(loop_.now_ms() + options_.farewell_ms);
}

void Server::drain(std::uint64_t deadline_ms, std::function<void()> done) {
    close_listener();
    drained_ = std::move(done);
    if (options_.farewell_ms > 0)
        for (const auto& connection : connections_) connection->take_leave();
    say_farewell(loop_.now_ms() + options_.farewell_ms);
    if (!drained_) return;
    if (connections_.empty()) return finish_drain();
    drain_timer_ = loop_.after_ms(deadline_ms, [this] {
        drain_timer_ = 0;
        log(LogLevel::kWarn, options_.name + ": the deadline cuts off " +
                                 std::to_string(connections_.size()) + " connections");
        while (!connections_.empty()) connections_.back()->close();
    });
}

void Server::say_farewell(std::uint64_t until_ms) {
    loop_.cancel(farewell_timer_);
    const std::uint64_t now_ms = loop_.now_ms();
    std::vector<std::shared_ptr<Connection>> leaving = connections_;
    if (!drained_) std::erase_if(leaving, [](const auto& one) { return !one->is_taking_leave(); });
    for (const auto& connection : leaving)
        if (now_ms >= until_ms || connection->may_leave(now_ms)) connection->drain();
    if (now_ms >= until_ms || leaving.empty() || connections_.empty()) return;
    farewell_timer_ = loop_.after_ms(kFarewellStepMs, [this, until_ms] { say_farewell(until_ms); });
}

void Server::finish_drain() {
    loop_.cancel(drain_timer_);
    loop_.cancel(farewell_timer_);
    // Not from inside of a connection's call.
    loop_.post(std::exchange(drained_, nullptr));
}

void Server::shut() {
    close_listener();
    loop_.cancel(sweep_timer_);
    loop_.cancel(drain_timer_);
    loop_.cancel(farewell_timer_);
    drained_ = nullptr;
    while (!connections_.empty()) connections_.back()->close();
}

class ServerOwner final : public FrameServer {
public:
    explicit ServerOwner(std::shared_ptr<Server> server) : server_(std::move(server)) {}
    ~ServerOwner() override { server_->shut(); }

    std::uint16_t port() const override { return server_->port(); }
    const ServerStats& stats() const override { return server_->counters(); }
    Status set_tls(ServerTls tls) override { return server_->set_tls(std::move(tls)); }
    void set_accepting(bool is_accepting) override { server_->set_accepting(is_accepting); }
    void set_rejecting(bool is_rejecting) override { server_->set_rejecting(is_rejecting); }
    void interrupt_clients() override { server_->interrupt_clients(); }
    void shake_off() override { server_->shake_off(); }
    void drain(std::uint64_t deadline_ms, std::function<void()> done) override {
        server_->drain(deadline_ms, std::move(done));
    }

private:
    const std::shared_ptr<Server> server_;
};

}  // namespace

// The kernel hands out the lowest free descriptor, so all descriptors below `socket` are in use.
bool uses_reserved_descriptor(int socket, std::size_t open_connections) {
    rlimit limit{};
    if (open_connections < kGuaranteedConnections || ::getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return false;
    return static_cast<rlim_t>(socket) >=
           limit.rlim_cur - std::min(kMaxReservedDescriptors, limit.rlim_cur / 4);
}

Result<std::unique_ptr<FrameServer>> FrameServer::listen(AsioLoop& loop, ServerOptions options,
                                                         HandlerFactory make_handler) {
    auto server = std::make_shared<Server>(loop, std::move(options), std::move(make_handler));
    WALRUS_RETURN_IF_ERROR(server->listen());
    return std::unique_ptr<FrameServer>(std::make_unique<ServerOwner>(std::move(server)));
}

}  // namespace walrus::net
