#include "walrus/node/admin/http_door.h"

#include <fcntl.h>
#include <netdb.h>
#include <poll.h>

#include <array>
#include <optional>

#include "walrus/base/clock.h"
#include "walrus/net/tls_hello.h"
#include "walrus/net/tls_stream.h"

namespace walrus::node {
namespace {

// No client can send a header whose name has a colon in it.
constexpr const char* kCertifiedHeader = ":certified";
// For a whole handshake or request, however it trickles: there are few threads.
constexpr int kRequestMs = 5'000;
constexpr int kIdleMs = 1'000;  // The server's end waits for it.

// Owns the socket.
class HttpStream final : public httplib::Stream {
public:
    explicit HttpStream(int socket) : socket_(socket) {
        ::fcntl(socket, F_SETFL, ::fcntl(socket, F_GETFL) | O_NONBLOCK);
    }
    // Closing with unread bytes would take the answer with it.
    ~HttpStream() override {
        if (tls_ && tls_->is_open()) tls_->end_sending();
        ::shutdown(socket_, SHUT_WR);
        if (has_answered_) allow(kIdleMs);
        while (wait(POLLIN) && ::recv(socket_, room_.data(), room_.size(), 0) > 0) continue;
        ::close(socket_);
    }

    // False: nothing more can be said on this connection.
    bool greet(const net::TlsContext* context) {
        if (!next_request()) return false;
        if (net::tls_hello(unread_) == net::TlsHello::kNo) return true;
        if (context == nullptr) {
            net::TlsStream::refuse(socket_);
            return false;
        }
        tls_.emplace(*context, socket_, net::TlsSide::kListener,
                     std::string(as_text(std::exchange(unread_, {}))));
        std::error_code error;
        do tls_->shake_hands(error);
        while (may_retry(error));
        return tls_->is_open();
    }
    bool next_request() {
        has_answered_ = false;
        allow(kIdleMs);
        if (!fill()) return false;
        allow(kRequestMs);
        return true;
    }
    const std::optional<net::TlsStream>& tls() const { return tls_; }

    bool is_readable() const override { return true; }
    bool is_writable() const override { return true; }
    ssize_t read(char* to, std::size_t most) override {
        if (!fill()) return -1;
        const std::size_t size = as_text(unread_).copy(to, most);
        unread_ = unread_.subspan(size);
        return static_cast<ssize_t>(size);
    }
    ssize_t write(const char* from, std::size_t size) override {
        has_answered_ = true;
        for (Bytes left = as_bytes(std::string_view(from, size)); !left.empty();) {
            allow(kRequestMs);
            const std::size_t sent = send(left);
            if (sent == 0) return -1;
            left = left.subspan(sent);
        }
        return static_cast<ssize_t>(size);
    }
    // The host alone: nothing asks for the rest.
    void get_remote_ip_and_port(std::string& host, int&) const override {
        sockaddr_storage storage{};
        auto* const address = reinterpret_cast<sockaddr*>(&storage);
        socklen_t size = sizeof storage;
        std::array<char, NI_MAXHOST> text{};
        if (::getpeername(socket_, address, &size) == 0)
            ::getnameinfo(address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
        host = text.data();
    }
    void get_local_ip_and_port(std::string&, int&) const override {}
    socket_t socket() const override { return socket_; }

private:
    static std::int64_t now_ms() {
        return static_cast<std::int64_t>(system_clock().monotonic_ns() / 1'000'000);
    }
    void allow(int ms) { until_ms_ = now_ms() + ms; }
    bool wait(short events) const {
        pollfd watched{socket_, events, 0};
        const std::int64_t left_ms = until_ms_ - now_ms();
        return left_ms > 0 && ::poll(&watched, 1, static_cast<int>(left_ms)) > 0;
    }
    bool may_retry(const std::error_code& error) const {
        return net::TlsStream::would_block(error) && wait(tls_->wants_write() ? POLLOUT : POLLIN);
    }
    static std::size_t moved(ssize_t result) {
        return static_cast<std::size_t>(std::max<ssize_t>(result, 0));
    }

    bool fill() {
        if (!unread_.empty()) return true;
        std::size_t size = 0;
        std::error_code error;
        if (tls_ && now_ms() < until_ms_) {
            do size = tls_->read_some(room_, error);
            while (size == 0 && may_retry(error));
        } else if (wait(POLLIN)) {
            size = moved(::recv(socket_, room_.data(), room_.size(), 0));
        }
        unread_ = Bytes(room_).first(size);
        return size > 0;
    }
    std::size_t send(Bytes bytes) {
        if (!tls_)
            return wait(POLLOUT) ? moved(::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL))
                                 : 0;
        std::size_t size = 0;
        std::error_code error;
        do size = tls_->write_some({&bytes, 1}, error);
        while (size == 0 && may_retry(error));
        return size;
    }

    const int socket_;
    std::optional<net::TlsStream> tls_;
    std::array<std::byte, 16 << 10> room_{};
    Bytes unread_;  // In room_.
    std::int64_t until_ms_ = 0;
    bool has_answered_ = false;
};

}  // namespace

void HttpDoor::set_tls(std::shared_ptr<const net::TlsContext> tls) {
    const std::scoped_lock lock(mutex_);
    tls_ = std::move(tls);
}

bool HttpDoor::has_tls(const httplib::Request& request) {
    return request.has_header(kCertifiedHeader);
}

std::string HttpDoor::certified_name(const httplib::Request& request) {
    return request.get_header_value(kCertifiedHeader);
}

bool HttpDoor::process_and_close_socket(socket_t socket) {
    std::unique_lock lock(mutex_);
    const auto context = tls_;
    lock.unlock();
    HttpStream stream(socket);
    bool goes_on = stream.greet(context.get());
    while (goes_on && svr_sock_ != INVALID_SOCKET && stream.next_request()) {
        // What is left unread of a refused request must not be taken for the next one.
        bool is_whole = false;
        bool is_closed = false;
        goes_on = process_request(stream, false, is_closed, [&](httplib::Request& request) {
            const std::string length = request.get_header_value("Content-Length");
            is_whole =
                (length.empty() || length == "0") && !request.has_header("Transfer-Encoding");
            request.headers.erase(kCertifiedHeader);
            if (stream.tls())
                request.headers.emplace(kCertifiedHeader, stream.tls()->certified_name());
            if (is_whole) return;
            request.headers.erase("Connection");
            request.set_header("Connection", "close");
        });
        goes_on = goes_on && is_whole && !is_closed;
    }
    return true;
}

}  // namespace walrus::node
