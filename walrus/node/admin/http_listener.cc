#include "walrus/node/admin/http_listener.h"

#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <tuple>
#include <utility>

#include "walrus/base/clock.h"
#include "walrus/base/thread_name.h"
#include "walrus/net/frame_server.h"
#include "walrus/net/socket_address.h"

namespace walrus::node {
namespace {

constexpr int kBacklog = 4096;
constexpr int kGeneralWorkers = 4;
constexpr int kAcceptsPerPoll = 64;
constexpr int kPollTimeoutMs = 250;  // The precision of all timeouts.
constexpr std::uint64_t kAcceptPauseMs = 100;
constexpr std::uint64_t kShutdownMs = 1'000;
// A buffer is large if it exceeds an equal share of the limit, within these bounds.
constexpr std::size_t kMinLargeBufferBytes = std::size_t{8} << 10;
constexpr std::size_t kMaxLargeBufferBytes = std::size_t{128} << 10;

std::uint64_t monotonic_ms() {
    return system_clock().monotonic_ns() / 1'000'000;
}

// Returns a non-blocking socket that listens on `address`, or -1 with errno set.
int listening_socket(const addrinfo& address) {
    const int socket = ::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (socket < 0) return -1;
    const int yes = 1;
    const int no = 0;
    ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);  // Connections inherit it.
    if (address.ai_family == AF_INET6)
        ::setsockopt(socket, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no);
    if (::bind(socket, address.ai_addr, address.ai_addrlen) == 0 && ::listen(socket, kBacklog) == 0)
        return socket;
    const int cause = errno;
    ::close(socket);
    errno = cause;
    return -1;
}

std::uint16_t bound_port(int socket) {
    sockaddr_in6 address{};  // An IPv4 address has its port at the same position.
    socklen_t size = sizeof address;
    ::getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size);
    return ntohs(address.sin6_port);
}

void continue_stream(HttpExchange& exchange) {
    Result<std::string> bytes = exchange.stream->next();
    if (!bytes || exchange.stream->is_finished()) exchange.stream.reset();
    if (bytes)
        exchange.response = *std::move(bytes);
    else
        exchange.closes_connection = true;
}

}  // namespace

HttpListener::HttpListener(std::uint32_t max_connections, std::size_t max_buffered_bytes,
                           Classify classify)
    : max_connections_(max_connections),
      max_buffered_bytes_(max_buffered_bytes),
      classify_(std::move(classify)) {}

HttpListener::~HttpListener() {
    shut_down();
    if (listen_fd_ >= 0) ::close(listen_fd_);
    if (wake_fd_ >= 0) ::close(wake_fd_);
}

Result<std::uint16_t> HttpListener::open(const std::string& host, std::uint16_t port) {
    const auto failure = [&](Errc code, std::string_view cause) {
        return Error{code, fmt::format("admin: cannot listen on {}:{}: {}", host, port, cause)};
    };
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* addresses = nullptr;
    bool is_in_use = false;
    if (::getaddrinfo(net::host_to_bind(host).c_str(), std::to_string(port).c_str(), &hints,
                      &addresses) == 0) {
        for (const addrinfo* each = addresses; each != nullptr; each = each->ai_next) {
            listen_fd_ = listening_socket(*each);
            is_in_use = listen_fd_ < 0 && errno == EADDRINUSE;
            if (listen_fd_ >= 0 || is_in_use) break;
        }
        ::freeaddrinfo(addresses);
    }
    if (is_in_use) return failure(Errc::kBusy, "Address already in use");
    if (listen_fd_ < 0)
        return failure(Errc::kInvalidArgument,
                       "admin_host is not an address of this host, its DNS lookup failed, or the "
                       "port is privileged");
    wake_fd_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (wake_fd_ < 0) return failure(Errc::kIo, std::generic_category().message(errno));
    return bound_port(listen_fd_);
}

std::string HttpListener::ip_address() const {
    sockaddr_storage storage{};
    auto* const address = reinterpret_cast<sockaddr*>(&storage);
    socklen_t size = sizeof storage;
    std::array<char, NI_MAXHOST> host{};
    ::getsockname(listen_fd_, address, &size);
    ::getnameinfo(address, size, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST);
    return host.data();
}

void HttpListener::start(Handle handle) {
    handle_ = std::move(handle);
    const auto add_worker = [this](HttpQueue queue) {
        workers_.emplace_back([this, queue] {
            set_thread_name("admin-worker");
            run_worker(queue_of(queue));
        });
    };
    add_worker(HttpQueue::kLiveness);
    add_worker(HttpQueue::kReadiness);
    for (int i = 0; i < kGeneralWorkers; ++i) add_worker(HttpQueue::kGeneral);
    io_thread_ = std::thread([this] {
        set_thread_name("admin-io");
        run_io();
    });
}

void HttpListener::shut_down() {
    if (!io_thread_.joinable()) return;
    is_stopping_ = true;
    finish_startup();
    wake_io();
    io_thread_.join();
    {
        const std::scoped_lock lock(mutex_);
        workers_must_exit_ = true;
        for (WorkQueue& queue : queues_) queue.changed.notify_all();
    }
    for (std::thread& worker : workers_) worker.join();
}

void HttpListener::set_tls(std::shared_ptr<const net::TlsContext> tls) {
    const std::scoped_lock lock(mutex_);
    tls_ = std::move(tls);
}

void HttpListener::finish_startup() {
    const std::scoped_lock lock(mutex_);
    is_starting_ = false;
    WorkQueue& general = queue_of(HttpQueue::kGeneral);
    for (auto& exchange : std::exchange(queue_of(HttpQueue::kAfterStartup).exchanges, {}))
        general.exchanges.push_back(std::move(exchange));
    general.changed.notify_all();
}

void HttpListener::wake_io() const {
    ::eventfd_write(wake_fd_, 1);
}

// --- the I/O thread ---

void HttpListener::run_io() {
    while (!is_stopping_) poll_once(monotonic_ms() >= accept_paused_until_ms_);
    const std::uint64_t deadline_ms = monotonic_ms() + kShutdownMs;
    while (std::ranges::any_of(connections_, &HttpConnection::owes_response) &&
           monotonic_ms() < deadline_ms)
        poll_once(false);
    connections_.clear();
}

void HttpListener::poll_once(bool accepts) {
    std::vector<pollfd> polled;
    polled.reserve(connections_.size() + 2);
    for (const auto& connection : connections_)
        polled.push_back({connection->socket(), connection->events(), 0});
    polled.push_back({wake_fd_, POLLIN, 0});
    polled.push_back({accepts ? listen_fd_ : -1, POLLIN, 0});
    ::poll(polled.data(), polled.size(), kPollTimeoutMs);
    eventfd_t ignored = 0;
    ::eventfd_read(wake_fd_, &ignored);

    const std::uint64_t now_ms = monotonic_ms();
    for (std::size_t i = 0; i < connections_.size(); ++i) {
        HttpConnection& connection = *connections_[i];
        if ((polled[i].revents & (POLLERR | POLLHUP)) != 0) {
            connection.close();
        } else if (polled[i].revents != 0 || connection.is_due(now_ms)) {
            advance(connection);
        }
    }
    remove_closed();
    if (polled.back().revents != 0) accept_connections();
    enforce_buffer_limit();
}

void HttpListener::accept_connections() {
    for (int i = 0; i < kAcceptsPerPoll; ++i) {
        sockaddr_storage storage{};
        auto* const address = reinterpret_cast<sockaddr*>(&storage);
        socklen_t size = sizeof storage;
        const int socket = ::accept4(listen_fd_, address, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (socket < 0) {
            if (errno == EAGAIN || errno == ECONNABORTED) return;
            // accept4() reports a lack of descriptors even if no client is waiting.  Only the first
            // attempt is known to have a client, which may be a probe.
            if (i > 0) return;
            if (errno == EMFILE && !connections_.empty()) {
                evict(0);
                continue;
            }
            accept_paused_until_ms_ = monotonic_ms() + kAcceptPauseMs;
            return;
        }
        if (connections_.size() >= max_connections_ ||
            net::uses_reserved_descriptor(socket, connections_.size()))
            evict(0);
        std::array<char, NI_MAXHOST> peer{};
        ::getnameinfo(address, size, peer.data(), peer.size(), nullptr, 0, NI_NUMERICHOST);
        std::unique_lock lock(mutex_);
        auto tls = tls_;
        lock.unlock();
        connections_.push_back(std::make_unique<HttpConnection>(
            socket, net::unmapped_address(peer.data()), std::move(tls), monotonic_ms()));
        open_connections_ = connections_.size();
        advance(*connections_.back());
        if (connections_.back()->is_closed()) remove_closed();
    }
}

void HttpListener::advance(HttpConnection& connection) {
    const std::shared_ptr<HttpExchange> exchange = connection.advance(monotonic_ms());
    if (exchange == nullptr) return;
    const std::string_view request = exchange->request;
    const std::string_view method = request.substr(0, request.find(' '));
    const std::string_view rest = request.substr(std::min(request.size(), method.size() + 1));
    HttpQueue which = classify_(method, rest.substr(0, rest.find_first_of(" ?")));
    exchange->is_health_check = which == HttpQueue::kLiveness || which == HttpQueue::kReadiness;

    const std::scoped_lock lock(mutex_);
    if (which == HttpQueue::kAfterStartup && !is_starting_) which = HttpQueue::kGeneral;
    WorkQueue& queue = queue_of(which);
    if (queue.exchanges.size() > max_connections_)
        std::erase_if(queue.exchanges, [](const auto& queued) { return queued.expired(); });
    queue.exchanges.push_back(exchange);
    queue.changed.notify_one();
}

void HttpListener::evict(std::size_t min_bytes) {
    const auto victim = std::ranges::min_element(connections_, {}, [min_bytes](const auto& each) {
        return std::tuple(each->buffered_bytes() < min_bytes, each->owes_health_check(),
                          each->waiting_since_ms());
    });
    if (victim == connections_.end()) return;
    (*victim)->close();
    ++evicted_connections_;
    remove_closed();
}

void HttpListener::enforce_buffer_limit() {
    const std::size_t large_bytes = std::clamp(max_buffered_bytes_ / max_connections_,
                                               kMinLargeBufferBytes, kMaxLargeBufferBytes);
    for (;;) {
        std::size_t total_bytes = 0;
        std::size_t large_buffers = 0;
        for (const auto& connection : connections_) {
            total_bytes += connection->buffered_bytes();
            if (connection->buffered_bytes() >= large_bytes) ++large_buffers;
        }
        if (total_bytes <= max_buffered_bytes_ || large_buffers < 2) return;
        evict(large_bytes);
    }
}

void HttpListener::remove_closed() {
    std::erase_if(connections_, [](const auto& connection) { return connection->is_closed(); });
    open_connections_ = connections_.size();
}

// --- worker threads ---

void HttpListener::run_worker(WorkQueue& queue) {
    std::unique_lock lock(mutex_);
    for (;;) {
        queue.changed.wait(lock, [&] { return workers_must_exit_ || !queue.exchanges.empty(); });
        if (workers_must_exit_) return;
        const std::shared_ptr<HttpExchange> exchange = queue.exchanges.front().lock();
        queue.exchanges.pop_front();
        if (exchange == nullptr) continue;
        lock.unlock();
        process(*exchange);
        exchange->is_done = true;
        wake_io();
        lock.lock();
    }
}

void HttpListener::process(HttpExchange& exchange) {
    if (exchange.stream != nullptr) return continue_stream(exchange);
    HttpRequest request = parse_http_request(exchange.request);
    request.peer_address = exchange.peer_address;
    request.certified_name = exchange.certified_name;
    HttpResponse response = handle_(request);
    if (!request.wants_keep_alive || (response.next_part && !request.accepts_chunks))
        exchange.closes_connection = true;
    response.headers.emplace_back("Connection",
                                  exchange.closes_connection ? "close" : "keep-alive");
    if (!exchange.closes_connection)
        response.headers.emplace_back(
            "Keep-Alive", fmt::format("timeout={}", HttpConnection::kIdleTimeoutMs / 1000));
    const std::uint64_t wall_ms = system_clock().wall_ms();
    if (response.next_part) {
        exchange.stream = std::make_unique<HttpBodyStream>(request, std::move(response), wall_ms);
        return continue_stream(exchange);
    }
    exchange.response = encode_http_response(request, std::move(response), wall_ms);
}

}  // namespace walrus::node
