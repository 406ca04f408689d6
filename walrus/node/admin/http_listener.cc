#include "walrus/node/admin/http_listener.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <system_error>
#include <tuple>
#include <utility>

#include "walrus/base/clock.h"
#include "walrus/base/thread_name.h"
#include "walrus/net/frame_server.h"

namespace walrus::node {
namespace {

// A client cannot forge this header, because a header name cannot contain a colon.
constexpr const char* kCertifiedHeader = ":certified";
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

// Formats a time as RFC 9110 requires, in any locale: "Sun, 06 Nov 1994 08:49:37 GMT".
std::string http_date(std::uint64_t wall_ms) {
    constexpr std::array kDays = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    constexpr std::array kMonths = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                    "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const auto seconds = static_cast<std::time_t>(wall_ms / 1000);
    std::tm at{};
    ::gmtime_r(&seconds, &at);
    return fmt::format("{}, {:02} {} {} {:02}:{:02}:{:02} GMT",
                       kDays[static_cast<std::size_t>(at.tm_wday)], at.tm_mday,
                       kMonths[static_cast<std::size_t>(at.tm_mon)], at.tm_year + 1900, at.tm_hour,
                       at.tm_min, at.tm_sec);
}

// Lets cpp-httplib read a request from memory and write its response to memory.
class ExchangeStream final : public httplib::Stream {
public:
    explicit ExchangeStream(HttpExchange& exchange)
        : exchange_(exchange), unread_(exchange.request) {}

    bool is_readable() const override { return true; }
    bool is_writable() const override { return true; }
    ssize_t read(char* to, std::size_t max_size) override {
        if (unread_.empty()) return -1;
        const std::size_t size = unread_.copy(to, max_size);
        unread_.remove_prefix(size);
        return static_cast<ssize_t>(size);
    }
    ssize_t write(const char* from, std::size_t size) override {
        exchange_.response.append(from, size);
        return static_cast<ssize_t>(size);
    }
    void get_remote_ip_and_port(std::string& ip, int&) const override {
        ip = exchange_.peer_address;
    }
    void get_local_ip_and_port(std::string&, int&) const override {}
    socket_t socket() const override { return INVALID_SOCKET; }

private:
    HttpExchange& exchange_;
    std::string_view unread_;
};

}  // namespace

HttpListener::HttpListener(std::uint32_t max_connections, std::size_t max_buffered_bytes,
                           Classify classify)
    : max_connections_(max_connections),
      max_buffered_bytes_(max_buffered_bytes),
      classify_(std::move(classify)) {
    // The library's default, SO_REUSEPORT, would let two brokers listen on one port.
    set_socket_options([](socket_t socket) {
        const int yes = 1;
        ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    });
    set_post_routing_handler([](const httplib::Request&, httplib::Response& response) {
        response.set_header("Date", http_date(system_clock().wall_ms()));
    });
    set_tcp_nodelay(true);
    set_payload_max_length(HttpFramer::kMaxBodyBytes);
    // These two only fill in the Keep-Alive header.
    set_keep_alive_max_count(1000);
    set_keep_alive_timeout(HttpConnection::kIdleTimeoutMs / 1000);
}

HttpListener::~HttpListener() {
    shut_down();
    if (svr_sock_ != INVALID_SOCKET) ::close(svr_sock_);
    if (wake_fd_ >= 0) ::close(wake_fd_);
}

Result<std::uint16_t> HttpListener::open(const std::string& host, std::uint16_t port) {
    errno = 0;
    const int bound = port == 0 ? bind_to_any_port(host) : bind_to_port(host, port) ? port : -1;
    if (bound <= 0) {
        const bool is_in_use = errno == EADDRINUSE;
        return Error{is_in_use ? Errc::kBusy : Errc::kInvalidArgument,
                     fmt::format("admin: cannot listen on {}:{}: {}", host, port,
                                 is_in_use ? "Address already in use"
                                           : "admin_host is not an address of this host, its DNS "
                                             "lookup failed, or the port is privileged")};
    }
    wake_fd_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    // Listening again raises the library's backlog of 5, at which a burst of clients delays probes.
    if (wake_fd_ < 0 || ::listen(svr_sock_, kBacklog) != 0 ||
        ::fcntl(svr_sock_, F_SETFL, O_NONBLOCK) != 0)
        return Error{Errc::kIo, fmt::format("admin: cannot listen on {}:{}: {}", host, port,
                                            std::generic_category().message(errno))};
    return static_cast<std::uint16_t>(bound);
}

void HttpListener::start() {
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

bool HttpListener::has_tls(const httplib::Request& request) {
    return request.has_header(kCertifiedHeader);
}

std::string HttpListener::certified_name(const httplib::Request& request) {
    return request.get_header_value(kCertifiedHeader);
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
    polled.push_back({accepts ? svr_sock_.load() : -1, POLLIN, 0});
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
        const int socket = ::accept4(svr_sock_, address, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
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
        connections_.push_back(
            std::make_unique<HttpConnection>(socket, peer.data(), std::move(tls), monotonic_ms()));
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
    ExchangeStream stream(exchange);
    bool is_parsed = false;
    bool client_closes = false;
    const bool is_written = process_request(
        stream, exchange.closes_connection, client_closes, [&](httplib::Request& request) {
            is_parsed = true;
            request.headers.erase("Expect");  // The connection has already responded to it.
            request.headers.erase(kCertifiedHeader);
            if (exchange.certified_name)
                request.headers.emplace(kCertifiedHeader, *exchange.certified_name);
        });
    if (!is_written || !is_parsed || client_closes) exchange.closes_connection = true;
}

}  // namespace walrus::node
