// HttpListener: the transport of the admin server.  It serves HTTP and HTTPS on one port, with
// certificates that can change while it runs.
//
// One I/O thread does all reading and writing without blocking.  Worker threads see only complete
// requests in memory, so an idle or slow client never occupies a thread.
#pragma once

#include <array>
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "walrus/base/result.h"
#include "walrus/net/tls/tls_context.h"
#include "walrus/node/admin/http_connection.h"
#include "walrus/node/admin/http_message.h"

namespace walrus::node {

// Each queue has its own worker threads, so a backlog in one does not delay the others.
enum class HttpQueue : std::uint8_t {
    kLiveness,
    kReadiness,
    kGeneral,
    kAfterStartup,  // Waits for finish_startup(), and then is the same as kGeneral.
};

class HttpListener {
public:
    // Chooses the queue for a request.  Runs on the I/O thread.  `path` is not percent-decoded.
    using Classify = std::function<HttpQueue(std::string_view method, std::string_view path)>;
    // Responds to a request, which may be malformed.  Runs on worker threads.
    using Handle = std::function<HttpResponse(HttpRequest&)>;

    // `max_buffered_bytes` limits the requests and unsent responses of all connections together.
    // Above it, the connections with large buffers are closed, longest-waiting first.  The last one
    // is kept.
    HttpListener(std::uint32_t max_connections, std::size_t max_buffered_bytes, Classify classify);
    ~HttpListener();
    HttpListener(const HttpListener&) = delete;
    HttpListener& operator=(const HttpListener&) = delete;

    // Listens and returns the port.  Connections wait in the kernel until start().  kBusy: the port
    // is in use.  kInvalidArgument: `host` is not an address of this host.  kIo: no descriptor.
    Result<std::uint16_t> open(const std::string& host, std::uint16_t port);
    // Returns the IP address to which open() has bound the listener.
    std::string ip_address() const;
    // Starts the threads.
    void start(Handle handle);
    // Sends the responses in flight, for at most a second, and joins the threads.
    void shut_down();

    // --- from any thread ---
    // Sets the certificates for new connections.  Null rejects TLS.
    void set_tls(std::shared_ptr<const net::TlsContext> tls);
    void finish_startup();
    std::uint64_t open_connections() const { return open_connections_; }
    // Returns how many connections were closed to stay within the limits.
    std::uint64_t evicted_connections() const { return evicted_connections_; }

private:
    struct WorkQueue {
        std::deque<std::weak_ptr<HttpExchange>> exchanges;
        std::condition_variable changed;
    };

    // --- on the I/O thread ---
    void run_io();
    // Waits for events and advances the connections that have any.
    void poll_once(bool accepts);
    void accept_connections();
    // Advances a connection and queues its request if that is complete.
    void advance(HttpConnection& connection);
    // Closes the longest-waiting connection among those that buffer at least `min_bytes`.
    void evict(std::size_t min_bytes);
    void enforce_buffer_limit();
    void remove_closed();

    // --- on worker threads ---
    void run_worker(WorkQueue& queue);
    void process(HttpExchange& exchange);

    WorkQueue& queue_of(HttpQueue queue) { return queues_[static_cast<std::size_t>(queue)]; }
    void wake_io() const;

    const std::uint32_t max_connections_;
    const std::size_t max_buffered_bytes_;
    const Classify classify_;
    Handle handle_;
    int listen_fd_ = -1;
    int wake_fd_ = -1;  // An eventfd.
    std::thread io_thread_;
    std::vector<std::thread> workers_;
    std::atomic<bool> is_stopping_ = false;
    std::atomic<std::uint64_t> open_connections_ = 0;
    std::atomic<std::uint64_t> evicted_connections_ = 0;

    // Used only by the I/O thread.
    std::vector<std::unique_ptr<HttpConnection>> connections_;
    std::uint64_t accept_paused_until_ms_ = 0;

    std::mutex mutex_;  // Guards the members below.
    std::shared_ptr<const net::TlsContext> tls_;
    std::array<WorkQueue, 4> queues_;  // Indexed by HttpQueue.
    bool is_starting_ = true;
    bool workers_must_exit_ = false;
};

}  // namespace walrus::node
