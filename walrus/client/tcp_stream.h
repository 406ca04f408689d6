// TcpStream: a blocking connection, TCP or TLS, on which every operation ends in time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <system_error>

#include "walrus/base/bytes.h"
#include "walrus/base/clock.h"
#include "walrus/base/result.h"
#include "walrus/client/address.h"
#include "walrus/net/tls/tls_context.h"

namespace walrus::net {
class TlsStream;
}

namespace walrus::client {

// One thread at a time.  After an error the connection is of no use; close it.
class TcpStream {
public:
    // Tries what the host's name stands for, one address after the other.
    // kClosed: nobody listens there, or the name is not known.  kTimeout: no answer in time.
    // With `tls` the server must have a certificate of that authority for `address`, or kIo;
    // kInvalidArgument: those files cannot be used.
    static Result<TcpStream> connect(const Address& address, std::uint32_t timeout_ms,
                                     const std::optional<net::TlsFiles>& tls = {});

    TcpStream(TcpStream&& other) noexcept;
    TcpStream& operator=(TcpStream&& other) noexcept;
    ~TcpStream();

    // Performs the TLS handshake on a connection that was opened without TLS.
    Status start_tls(const Address& address, const net::TlsContext& context,
                     bool verifies_host_name, std::uint64_t deadline_ns);

    // A moment of `clock` to finish by.
    static std::uint64_t deadline_ns(std::uint32_t timeout_ms);

    // Sends all of `bytes`.  kClosed: the peer is gone.  kTimeout: it does not take them.
    Status send_all(Bytes bytes, std::uint64_t deadline_ns);
    // Receives at least one byte and at most `room`; 0: the peer has finished.
    Result<std::size_t> receive(MutableBytes room, std::uint64_t deadline_ns);

private:
    explicit TcpStream(int socket);

    // Until TLS can go on after `error`, if it can.
    Status wait_for_tls(const std::error_code& error, std::uint64_t deadline_ns);

    int socket_;
    std::unique_ptr<net::TlsStream> tls_;  // Null: without.
};

}  // namespace walrus::client
