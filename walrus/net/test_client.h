// TestClient: a blocking client of a server under test, with TLS or without.
#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/net/tls/tls_context.h"
#include "walrus/testing/socket_client.h"

namespace walrus::net {

// With its little-endian length.
std::string frame_of(std::string_view text);

struct TestClientOptions {
    bool speaks_tls = true;
    int version = TLS1_3_VERSION;  // The newest that it knows.
    TlsFiles files = {};  // No authority: it believes everybody; no certificate: shows none.
    int receive_buffer_bytes = 0;  // Of the kernel's; 0: its default.
};

// As testing::SocketClient, which it stands on.  A failed handshake is no failed test: all that
// follows is as if the server had closed, and why() has TLS's own words.
class TestClient {
public:
    explicit TestClient(std::uint16_t port, const TestClientOptions& options = {});

    bool send(std::string_view bytes);
    std::string receive(std::size_t bytes);
    std::string receive_until_closed();
    std::optional<std::string> receive_frame();
    void end_sending();
    void close();
    void reset() { socket_.reset(); }

    // The name in the server's certificate.
    std::string server_name() const;
    const std::string& why() const { return why_; }

private:
    void note_failure();

    testing::SocketClient socket_;
    std::unique_ptr<SSL, void (*)(SSL*)> ssl_{nullptr, &SSL_free};
    std::string why_;
};

}  // namespace walrus::net
