// HttpConnection: one connection of the admin listener, as a state machine that never blocks.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "walrus/net/tls/tls_context.h"
#include "walrus/net/tls/tls_stream.h"
#include "walrus/node/admin/http_body_stream.h"
#include "walrus/node/admin/http_framer.h"

namespace walrus::node {

// One request and its response.  A worker thread fills in the response and then sets `is_done`.
// Each further part of a streamed response has an exchange of its own, without a request.
struct HttpExchange {
    std::string request;  // Complete, as received.
    std::string peer_address;
    // With TLS, the subject of the client certificate, or "".  Nothing without TLS.
    std::optional<std::string> certified_name;
    bool is_health_check = false;

    std::string response;
    std::unique_ptr<HttpBodyStream> stream;  // It is set while further parts follow.
    bool closes_connection = false;
    std::atomic<bool> is_done = false;
};

// Used by one thread.  Owns the socket, which must be non-blocking.
class HttpConnection {
public:
    static constexpr std::uint64_t kIdleTimeoutMs = 30'000;  // Between requests.
    // For a whole request, including a TLS handshake, and for any progress with a response.
    static constexpr std::uint64_t kTransferTimeoutMs = 10'000;

    // Accepts both plain HTTP and, if `tls` is not null, HTTPS.
    HttpConnection(int socket, std::string peer_address, std::shared_ptr<const net::TlsContext> tls,
                   std::uint64_t now_ms);
    ~HttpConnection() { close(); }
    HttpConnection(const HttpConnection&) = delete;
    HttpConnection& operator=(const HttpConnection&) = delete;

    // Reads and writes as far as the socket allows.  Returns an exchange that needs a worker, or
    // null.  The connection then reads nothing until that exchange is done and its response is
    // sent.
    std::shared_ptr<HttpExchange> advance(std::uint64_t now_ms);
    void close();

    int socket() const { return socket_; }
    // Returns the poll(2) events that the connection waits for.
    short events() const;
    // Returns true if advance() has work although the socket reported no event.
    bool is_due(std::uint64_t now_ms) const;
    bool is_closed() const { return socket_ < 0; }
    // Returns true from the end of a request until its response is sent.
    bool owes_response() const { return state_ == State::kProcessing || state_ == State::kWriting; }
    bool owes_health_check() const { return exchange_ != nullptr && exchange_->is_health_check; }
    // Returns when the current wait began.
    std::uint64_t waiting_since_ms() const { return since_ms_; }
    std::size_t buffered_bytes() const;

private:
    enum class State : std::uint8_t {
        kDetectingTls,
        kHandshake,
        kReading,
        kProcessing,
        kWriting,
        kLingering
    };

    // Each of these does one step in its state.  It returns false if the connection has to wait.
    bool detect_tls(std::uint64_t now_ms);
    bool shake_hands(std::uint64_t now_ms);
    bool read_request(std::uint64_t now_ms);
    bool take_response(std::uint64_t now_ms);
    bool write_response(std::uint64_t now_ms);
    bool linger();

    // Appends to input_.  Returns false if nothing was read, and closes the connection if it ended.
    bool receive(std::uint64_t now_ms);
    void begin_lingering(std::uint64_t now_ms);
    void enter(State state, std::uint64_t now_ms, std::uint64_t timeout_ms);

    int socket_;
    const std::string peer_address_;
    const std::shared_ptr<const net::TlsContext> tls_context_;
    std::optional<net::TlsStream> tls_;
    State state_ = State::kDetectingTls;
    std::uint64_t since_ms_;
    std::uint64_t deadline_ms_;  // Does not apply in kProcessing.

    std::string input_;
    HttpFramer framer_;
    bool sent_continue_ = false;
    std::shared_ptr<HttpExchange> exchange_;  // Not null exactly in kProcessing.
    std::string output_;
    std::size_t sent_bytes_ = 0;  // Of output_.
    bool closes_after_output_ = false;
    std::unique_ptr<HttpBodyStream> stream_;  // It has the parts that follow output_.
    std::size_t stream_bytes_ = 0;  // The memory of the stream, also while a worker has it.
};

}  // namespace walrus::node
